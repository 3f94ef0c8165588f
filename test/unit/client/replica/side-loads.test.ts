/** Tables that are added later, or get another filter, load beside the others. */
import { expect, test } from 'vitest'
import { rowsIn, startReplica, startSource } from '../../../property/fed-replica.ts'

const SCHEMA = [
  ...['a', 'b'].map(
    (name) => `CREATE TABLE ${name} (id INTEGER PRIMARY KEY, n); INSERT INTO ${name} VALUES (1, 0), (2, 0)`,
  ),
  "INSERT INTO debros_rules VALUES ('a', 'read', '1'), ('b', 'read', 'id <= claim(''most'')')",
]
const BOTH = 'UPDATE a SET n = n + 1; UPDATE b SET n = n + 1'
const only = (id) => ({ name: 'b', where: [{ column: 'id', is: '=', value: id }] })

async function start(tables, caller = undefined) {
  const source = startSource(SCHEMA)
  const replica = startReplica(source, { tables, caller })
  await replica.subscribe()
  return { source, replica, state: replica.state }
}

test('side loads - a changed filter compares only its table, and removing a table compares none', async () => {
  const { replica, state } = await start([{ name: 'a' }, only(1)])
  state.want([{ name: 'a' }, only(2)])
  expect(state.request().have).toBeUndefined()
  expect(state.sideRequest().have.tables).toMatchObject([{ name: 'b' }])
  expect(rowsIn(await replica.sync())).toEqual([[2, 0]])
  state.want([only(2)])
  expect(state.request()).not.toHaveProperty('have')
  await replica.sync()
  expect(replica.query('SELECT name, id FROM sqlite_schema, b')).toEqual([['b', 2]])
})

test('side loads - the other tables stay live, and no transaction is torn, even by an interruption', async () => {
  const { source, replica, state } = await start([{ name: 'a' }, only(1)])
  const shown = () => replica.query('SELECT a.n, b.n, b.id FROM a, b WHERE a.id = 1').flat()
  state.want([{ name: 'a' }, only(2)])
  await replica.loadSide(({ type }) => type === 'rows')
  source.apply(BOTH)
  await replica.subscribe()
  expect(shown()).toEqual([1, 1, 1])
  source.apply(BOTH)
  await replica.loadSide()
  source.apply(BOTH)
  const [first] = await replica.subscribe({}, ({ type }) => type === 'changes')
  expect([first.changes.map(({ table }) => table), shown()]).toEqual([['a'], [1, 1, 1]])
  await replica.sync()
  expect(shown()).toEqual([3, 3, 2])
})

test('side loads - the replica is usable before its background tables', async () => {
  const { replica, state } = await start([{ name: 'b', background: true }, { name: 'a' }])
  expect([replica.query('SELECT count(*) FROM a'), state.status.missingTables]).toEqual([[[2]], ['b']])
  expect(() => replica.query('SELECT * FROM b')).toThrow('have not arrived')
  await replica.sync()
  expect([replica.query('SELECT count(*) FROM b'), state.status]).toEqual([[[2]], {}])
})

test.each(['claims', 'rule'])('side loads - rows are not joined after a change of the %s', async (what) => {
  const caller = { id: 'ann', claims: { most: 2 } }
  const { source, replica } = await start([{ name: 'a' }, { name: 'b', background: true }], caller)
  await replica.loadSide()
  if (what === 'claims') caller.claims.most = 1
  else source.apply("UPDATE debros_rules SET allow = 'id = 1'")
  await replica.sync()
  expect(replica.query('SELECT id FROM b')).toEqual([[1]])
})

test('side loads - a table that the app waits for overtakes a background table', async () => {
  const background = { name: 'a', background: true }
  const { replica, state } = await start([background, only(1)])
  await replica.loadSide(({ type }) => type === 'rows')
  state.want([background, only(2)])
  await replica.subscribe()
  expect(state.sideRequest().tables).toMatchObject([{ name: 'b' }])
  await replica.sync()
  state.want([{ name: 'a', where: [] }, only(2)])
  expect([state.status, rowsIn(await replica.sync()), state.hasAllTables]).toEqual([{}, [], true])
})
