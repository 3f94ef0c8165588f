/** Brings namespaces back as they were, on one node. Under load and with faults: test/operations/moments.test.ts. */
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough, Readable } from 'node:stream'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { Replay } from '../../src/backup/index.ts'
import { run } from '../../src/cli/program.ts'
import { newClient } from '../../src/client/index.ts'
import { createNode, type DebrosNode } from '../../src/index.ts'
import { debros, debrosWith, fakeIo } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'
import { responseOf } from './for-servers.ts'

let node: DebrosNode
let dataDir: string
const bytes = (text: string): Uint8Array => Buffer.from(text)

beforeAll(async () => {
  dataDir = mkdtempSync(join(tmpdir(), 'debros-moments-'))
  node = await createNode({ dataDir, http: { port: 0 } })
})

afterAll(async () => {
  await node?.stop()
  rmSync(dataDir, { recursive: true, force: true })
})

const d = (args: string) => debros([...args.split(' '), '--api', node.apiUrl!])
const names = async (namespace: string): Promise<unknown> => {
  const { results } = await node.database.query(['SELECT name FROM items ORDER BY id'], { namespace })
  return results[0]?.kind === 'rows' ? results[0].values.flat() : results[0]
}
const textOf = async (key: string, namespace: string) => {
  const entry = await node.storage.get(bytes(key), { namespace })
  return entry && Buffer.from(entry.value).toString()
}

test('a moment - comes back in place, is undone, or stands next to the present', { tags: 'ci' }, async () => {
  const namespace = 'shop'
  await node.database.execute(['CREATE TABLE items (id INTEGER PRIMARY KEY, name)'], { namespace })
  await node.database.execute(["INSERT INTO items (name) VALUES ('tea'), ('cup')"], { namespace })
  await node.storage.put(bytes('open'), bytes('yes'), { namespace })
  await node.storage.put(bytes('other'), bytes('1'), { namespace: 'blog' })
  const { raftIndex } = await node.database.execute(['DELETE FROM items'], { namespace })
  await node.storage.put(bytes('open'), bytes('no'), { namespace })
  await node.storage.put(bytes('other'), bytes('2'), { namespace: 'blog' })

  const { out } = await d('history items --namespace shop --json -n 1')
  const [last] = JSON.parse(out)
  expect(last).toMatchObject({ before: raftIndex, rows: 2, statements: ['DELETE FROM items'] })

  expect(await d(`restore --before ${last.before} --namespace shop --as shop-old`)).toMatchObject({
    code: 0,
    out: expect.stringContaining('Restored shop-old from shop as of log entry'),
  })
  expect([await names('shop-old'), await names('shop')]).toEqual([['tea', 'cup'], []])
  expect([await textOf('open', 'shop-old'), await textOf('open', 'shop')]).toEqual(['yes', 'no'])

  // Nothing is replaced without a question, and nobody can answer one here.
  const asked = await debrosWith('', [
    'restore',
    '--before',
    String(raftIndex),
    '--namespace',
    namespace,
    '--api',
    node.apiUrl!,
  ])
  expect(asked).toMatchObject({ code: 1, error: expect.stringContaining('--yes') })
  expect(await names(namespace)).toEqual([])

  const restored = await d(`restore --before ${raftIndex} --namespace shop --yes`)
  expect(restored).toMatchObject({ code: 0, error: '' })
  expect([await names(namespace), await textOf('open', namespace)]).toEqual([['tea', 'cup'], 'yes'])
  expect(await textOf('other', 'blog')).toBe('2')

  // Before anything was there, it was empty.
  expect(await d('restore --at 1 --namespace shop --yes')).toMatchObject({
    code: 0,
    error: expect.stringContaining('so this restore empties it'),
  })
  expect(await names(namespace)).toMatchObject({ kind: 'error' })
  expect(await textOf('open', namespace)).toBeUndefined()

  const [, undo = ''] = /To undo this: debros (.*)/.exec(restored.out) ?? []
  expect(await d(`${undo} --yes`)).toMatchObject({ code: 0 })
  expect([await names(namespace), await textOf('open', namespace)]).toEqual([[], 'no'])
})

test('a moment - of the whole cluster goes into a file', { tags: 'ci' }, async () => {
  const namespace = 'files'
  await node.database.execute(['CREATE TABLE items (id INTEGER PRIMARY KEY, name)'], { namespace })
  const { raftIndex } = await node.database.execute(["INSERT INTO items (name) VALUES ('x')"], { namespace })
  await node.database.execute(['DROP TABLE items'], { namespace })
  const file = join(temporaryDirectory(), 'past.tar.gz')
  expect(await d(`backup --all --at ${raftIndex} ${file}`)).toMatchObject({ code: 0 })
  expect((await d(`restore --replace --namespace files ${file}`)).code).toBe(0)
  expect(await names(namespace)).toEqual(['x'])
})

test('a repeated request is applied once in the past, too', { tags: 'ci' }, async () => {
  const namespace = 'once'
  await node.database.execute(['CREATE TABLE items (id INTEGER PRIMARY KEY, name)'], { namespace })
  const insert = () =>
    node.database.execute(["INSERT INTO items (name) VALUES ('x')"], { namespace, requestId: 'key' })
  await insert()
  await insert()
  await node.database.execute(["INSERT INTO items (name) VALUES ('y')"], { namespace })
  const named = JSON.parse((await d('history items --namespace once --request key --json')).out)
  expect(named).toMatchObject([{ rows: 1, statements: ["INSERT INTO items (name) VALUES ('x')"] }])
  await d(`restore --at ${new Date().toISOString()} --namespace once --as once-more`)
  expect(await names('once-more')).toEqual(['x', 'y'])
})

test('history - counts rows that triggers change, and shows what is gone', { tags: 'ci' }, async () => {
  const namespace = 'traces'
  await node.database.execute(
    [
      'CREATE TABLE Orders (id INTEGER PRIMARY KEY)',
      'CREATE TABLE trace (id)',
      'CREATE TRIGGER t AFTER DELETE ON Orders BEGIN INSERT INTO trace VALUES (old.id); END',
    ],
    { namespace },
  )
  await node.database.execute(['INSERT INTO orders VALUES (1), (2), (3)'], { namespace })
  await node.database.execute(['DELETE FROM orders WHERE id > 1'], { namespace })
  await responseOf(
    node.database.execute(['DELETE FROM orders WHERE id > 10', 'SELECT * FROM nothing'], { namespace }),
  )
  await node.database.execute(['DROP TABLE trace'], { namespace })
  const rowsOf = async (table: string) => {
    const changes = JSON.parse((await d(`history ${table} --namespace traces --json`)).out)
    return changes.map(({ rows, statements }) => [rows, statements[0]])
  }
  expect(await rowsOf('trace')).toEqual([
    [null, 'DROP TABLE trace'],
    [2, 'DELETE FROM orders WHERE id > 1'],
    [null, 'CREATE TABLE trace (id)'],
  ])
  expect(await rowsOf('orders')).toMatchObject([
    [2, 'DELETE FROM orders WHERE id > 1'],
    [3, expect.anything()],
    [null, expect.anything()],
  ])
  const { out } = await d('history orders --namespace traces -n 2')
  expect(out).toMatch(
    /^BEFORE +TIME \(\S+\) +ROWS +STATEMENT\n\d+ +\d{4}-.* 2 +DELETE FROM orders WHERE id > 1\n/,
  )
  expect((await d('history nothing')).out).toContain('Nothing has changed a table nothing')
})

test('a moment - that cannot be had is refused, and nothing changes', async () => {
  for (const [args, error] of [
    ['--at 99999999', 'does not have log entry 99999999'],
    ['--at 2001-01-01', 'does not have that time'],
  ] as const)
    expect(await d(`restore ${args} --yes`), args).toMatchObject({
      code: 1,
      error: expect.stringContaining(error),
    })
  for (const args of [
    '',
    '--at 5 file.tar',
    '--at 5 --before 5',
    '--before none',
    '--at soon',
    '--as x file.tar',
  ])
    expect((await d(`restore ${args}`.trim())).code, args).toBe(2)
})

test('a time in the future or an index beyond the log is rejected, but a clock may be a little ahead', async () => {
  const namespace = 'soon'
  const { raftIndex } = await node.database.execute(['CREATE TABLE items (id, name)'], { namespace })
  const after = (ms: number) => new Date(Date.now() + ms).toISOString()
  const file = join(temporaryDirectory(), 'future.tar')
  for (const args of ['restore --yes --namespace soon', `backup --all ${file}`])
    expect(await d(`${args} --at ${after(3_600_000)}`), args).toMatchObject({
      code: 2,
      error: expect.stringContaining('is in the future'),
    })
  expect(existsSync(file)).toBe(false)
  expect(await d(`restore --yes --namespace soon --before ${raftIndex! + 1}`)).toMatchObject({
    code: 1,
    error: expect.stringContaining(`the last write is log entry ${raftIndex}`),
  })
  const statusAt = async (at: string) => (await fetch(`${node.apiUrl}/archive?at=${at}`)).status
  for (const at of [after(3_600_000), '2026-02-30T09:41:00Z', '12']) expect(await statusAt(at), at).toBe(400)
  // The second is how `history` asks for the newest entry.
  for (const at of [after(3_000), '9999-12-31T00:00:00.000Z']) expect(await statusAt(at), at).toBe(200)
})

test('a misspelt namespace is rejected, and replaces nothing', { tags: 'ci' }, async () => {
  const namespace = 'store'
  const { raftIndex } = await node.database.execute(
    ['CREATE TABLE items (id, name)', "INSERT INTO items VALUES (1, 'tea')"],
    { namespace },
  )
  const file = join(temporaryDirectory(), 'typo')
  for (const [args, error] of [
    [`restore --at ${raftIndex} --namespace stroe --as store --replace`, 'Did you mean store?'],
    [`restore --at ${raftIndex} --namespace stroe --yes`, 'stroe had no data'],
    [`restore --at ${raftIndex} --as store --replace`, 'default had no data'],
    [`backup --namespace stroe ${file}`, 'no such namespace: stroe'],
    [`backup --sql --namespace stroe ${file}`, 'no such namespace: stroe'],
    [`backup --all --namespace stroe ${file}`, 'no such namespace: stroe'],
    [`backup --all --at ${raftIndex} --namespace stroe ${file}`, 'no such namespace: stroe'],
  ] as const)
    expect(await d(args), args).toMatchObject({ code: 1, error: expect.stringContaining(error) })
  expect([await names(namespace), existsSync(file)]).toEqual([['tea'], false])

  await d(`backup --all --namespace store ${file}`)
  expect(await d(`restore --replace --namespace stroe ${file}`)).toMatchObject({
    code: 1,
    error: expect.stringMatching(/has nothing of the namespace stroe\s*$/),
  })
  // An unset variable in a script must not turn into "all namespaces".
  expect((await debros(['restore', '--replace', '--namespace', '', file, '--api', node.apiUrl!])).code).toBe(
    2,
  )
  await d(`backup --namespace store ${file}`)
  expect(await d(`restore --replace --namespace stor ${file}`)).toMatchObject({
    code: 0,
    error: expect.stringContaining('there is no namespace stor to replace'),
  })
})

test('a namespace without tables can be backed up if anything else is in it', async () => {
  await node.storage.put(bytes('a'), bytes('1'), { namespace: 'only-keys' })
  await node.pubsub.keep('news', { count: 1 }, { namespace: 'only-topics' })
  await node.identity.issue({}, { namespace: 'only-access' })
  for (const path of ['db/backup', 'backup'])
    for (const namespace of ['default', 'only-keys', 'only-topics', 'only-access', 'only-typo', '']) {
      const response = await fetch(`${node.apiUrl}/${path}?namespace=${namespace}`)
      await response.arrayBuffer()
      expect(response.status, `${path} ${namespace}`).toBe({ 'only-typo': 404, '': 400 }[namespace] ?? 200)
    }
})

test('a temporary directory that is full or missing is named, with the remedy', async () => {
  const { raftIndex } = await node.database.execute(['CREATE TABLE items (id)'], { namespace: 'full' })
  const directory = temporaryDirectory()
  const commands = [
    `restore --at ${raftIndex} --namespace full --yes`,
    `backup --all --at ${raftIndex} ${join(directory, 'full.tar')}`,
    'history items --namespace full',
  ]
  if (existsSync('/dev/full'))
    expect((await d(`backup --all --at ${raftIndex} /dev/full`)).error).toContain(
      'cannot write /dev/full: ENOSPC',
    )
  const cause = new Error('IO error: 000003.log: No space left on device')
  const run = vi.spyOn(Replay.prototype, 'run').mockRejectedValue(new Error('the store failed', { cause }))
  onTestFinished(() => {
    run.mockRestore()
    vi.unstubAllEnvs()
  })
  for (const [path, problem] of [
    [directory, 'is full. Set TMPDIR'],
    [join(directory, 'missing'), 'cannot be used'],
  ] as const) {
    vi.stubEnv('TMPDIR', path)
    for (const args of commands)
      expect(await d(args), args).toMatchObject({
        code: 1,
        error: expect.stringContaining(`the temporary directory ${path} ${problem}`),
      })
  }
})

test('restore --at - names what it revives, and the holder of a lock learns of its loss', async () => {
  const namespace = 'locked'
  const client = newClient({ appName: namespace, bootstrapPeers: node.multiaddrs })
  onTestFinished(() => client.disconnect())
  const { raftIndex } = await node.database.execute(['CREATE TABLE items (name)'], { namespace })
  const lock = await client.locks().acquire('job', { ttlMs: 90 * 86_400_000 })

  const input = Object.assign(Readable.from(['y\n']), { isTTY: true })
  const streams = { input, output: new PassThrough(), error: new PassThrough() }
  const args = ['restore', '--at', String(raftIndex), '--namespace', namespace, '--api', node.apiUrl!]
  expect(await run(args, { ...fakeIo(), streams })).toBe(0)
  await expect.poll(() => lock.signal.reason).toMatchObject({ code: 'LOCK_LOST' })
  expect(String(streams.error.read())).toContain(
    'revives the ended sessions, deleted accounts and old passwords',
  )
})
