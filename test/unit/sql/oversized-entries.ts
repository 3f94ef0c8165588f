/** Entries of feature level 7 with large messages and rows. This file imports nothing, so that 0.4.0 can run it too. */

/** What `replay` returns with the engine of 0.4.0. */
export const OLD_ENTRIES = { digest: '2ce341592dbc30eca10851cfb67af4a654960b11deaf1b9c98d514a596a8a5c6' }

export function replay(db, batchRequest, state): string {
  const shout = (length) => `INSERT INTO loud VALUES (${length})`
  const requests = [
    [
      'CREATE TABLE loud (length)',
      'CREATE TABLE t (v)',
      "CREATE TRIGGER shout AFTER INSERT ON loud BEGIN SELECT RAISE(FAIL, printf('%.*c', new.length, 'é')); END",
    ],
    ...[300, 5_000, 8_100, 8_200, 70_000, 3e6].map((length) => [shout(length), 'INSERT INTO t VALUES (1)']),
    Array(20).fill(shout(400)),
    Array(300).fill(shout(400)),
    [shout(1e6), shout(5_000)],
    ['BEGIN', shout(1e6), shout(5_000)],
    [shout(1e6), "INSERT INTO debros_rules VALUES ('t', 'read', 'missing')"],
    ['INSERT INTO t SELECT 2 FROM loud LIMIT 140 RETURNING zeroblob(1e6)', 'SELECT count(*) FROM t'],
    ['SELECT zeroblob(1e6) FROM loud', 'SELECT 1', 'INSERT INTO t VALUES (3) RETURNING v'],
  ]
  let index = 0
  for (const texts of requests) {
    const statements = texts.map((sql) => ({ sql, positional: [], named: {} }))
    const batches = [5, 7].map((level) => batchRequest({ steps: statements, state }, level))
    for (const body of [{ statements }, { statements, transaction: true }, ...batches]) {
      const command = {
        namespace: 'default',
        mode: 'request',
        transaction: false,
        timeMs: 1,
        seed: 1,
        ...body,
      }
      const request = { id: `${++index}`.padEnd(16, '.'), since: 0, timeMs: 1 }
      db.engine.apply([
        { index, request, command: { ...command, featureLevel: 7 }, wantResults: index % 3 === 0 },
      ])
    }
  }
  return db.digest()
}
