import { expect, test } from 'vitest'
import { checkpointOf, restoreInto, snapshotOf, TestEngine } from '../support.ts'
import { corruptUnnoticed, TestDisk } from '../test-disk.ts'

const FILL = `INSERT INTO t (x) WITH RECURSIVE r (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM r LIMIT 600)
  SELECT hex(randomblob(1900)) FROM r`
const VALUE = 'a value that is easy to find'

const engineOn = (disk: TestDisk, cacheBytes = 64 * 1024 * 1024) =>
  new TestEngine({}, { disk: { file: disk, cacheBytes } })

async function stored() {
  const disk = new TestDisk()
  const running = engineOn(disk)
  running.execute('CREATE TABLE t (id INTEGER PRIMARY KEY, x)', FILL, `INSERT INTO t (x) VALUES ('${VALUE}')`)
  running.apply(['CREATE TABLE intact (x)'], { namespace: 'other' })
  const digest = running.digest()
  const checkpoint = await checkpointOf(running.engine)
  const restarted = () => {
    disk.crash(() => true)
    const next = engineOn(disk)
    restoreInto(next.engine, checkpoint)
    return next
  }
  return { disk, running, digest, restarted }
}

function pass({ engine }: TestEngine, betweenSteps = () => {}) {
  let rewritten = 0
  for (;;) {
    const step = engine.scrub()
    rewritten += step.rewritten
    if (step.isLast) return { rewritten, corrupt: step.corrupt }
    betweenSteps()
  }
}

test('scrub - finds a page that matches its checksum but not its hash, which a digest misses', async () => {
  const { disk, running, digest, restarted } = await stored()
  const intact = snapshotOf(running.engine)
  const pages = Buffer.alloc(disk.size)
  disk.read(pages, 0)
  corruptUnnoticed(pages, VALUE)
  disk.write(pages, 0)
  const engine = restarted()
  expect(engine.digest()).toBe(digest)
  expect(pass(engine).corrupt).toEqual(['default'])
  engine.execute('UPDATE t SET x = x || 1')
  expect(pass(engine).corrupt).toEqual(['default'])
  restoreInto(engine.engine, intact)
  expect(pass(engine).corrupt).toEqual([])
})

test('scrub - finds a cold page with a flipped bit, and the engine keeps running', async () => {
  const { disk, restarted } = await stored()
  disk.spoil(4096)
  const engine = restarted()
  expect(pass(engine).corrupt).toEqual(['default'])
  engine.engine.warmCache()
  expect(engine.engine.failure).toBeUndefined()
})

test('scrub - rewrites corrupt pages that are intact in memory', async () => {
  const { disk, running, restarted } = await stored()
  disk.spoil(disk.size)
  const { rewritten, corrupt } = pass(running)
  expect(rewritten).toBeGreaterThan(600)
  expect(corrupt).toEqual([])
  expect(pass(restarted())).toEqual({ rewritten: 0, corrupt: [] })
})

test('scrub - a rewrite that finds the disk full is no corruption, and the next pass retries it', {
  tags: 'ci',
}, async () => {
  const { disk, running, restarted } = await stored()
  disk.spoil(disk.size)
  disk.faults = ['full']
  expect(pass(running).corrupt).toEqual([])
  expect(pass(running)).toEqual({ rewritten: 1, corrupt: [] })
  expect(pass(restarted())).toEqual({ rewritten: 0, corrupt: [] })
})

test('scrub - raises no false alarm while databases change, shrink and are replaced between its steps', {
  tags: 'ci',
}, async () => {
  const engine = engineOn(new TestDisk(), 1024 * 1024)
  engine.execute('CREATE TABLE t (id INTEGER PRIMARY KEY, x)', FILL)
  const changes = [
    () => engine.execute('UPDATE t SET x = hex(randomblob(1900)) WHERE id % 7 = 0'),
    () => engine.execute('DELETE FROM t WHERE id % 4 > 0'),
    () => engine.engine.reclaimSpace(),
    () => engine.execute(FILL, 'INSERT INTO missing VALUES (1)'),
    () => engine.execute('VACUUM'),
    () => restoreInto(engine.engine, snapshotOf(engine.engine)),
  ]
  let steps = 0
  for (let i = 0; i < 3; i++) {
    const found = pass(engine, () => {
      if (steps >= 8 * (i + 1)) return
      engine.digest()
      changes[steps++ % changes.length]?.()
    })
    expect(found).toEqual({ rewritten: 0, corrupt: [] })
    await checkpointOf(engine.engine)
  }
})
