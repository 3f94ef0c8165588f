/** Restores when a node's own files are corrupt. */
import { readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { diagnose } from '../../src/cluster/doctor/index.ts'
import { createNode, type DebrosNode } from '../../src/index.ts'
import { startCluster } from '../../src/testing/index.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

const run = (node: DebrosNode, args: string) => debros([...args.split(' '), '--api', node.apiUrl!])

async function valuesOf(node: DebrosNode, namespace = 'default') {
  const [result] = (await node.database.query(['SELECT v FROM t'], { namespace })).results
  return result?.kind === 'rows' ? result.values.flat() : result
}

/** `at`: from the end. */
function flip(path: string, at: number): void {
  const bytes = readFileSync(path)
  bytes[bytes.length - at] = (bytes.at(-at) as number) ^ 1
  writeFileSync(path, bytes)
}

async function start(dataDir: string): Promise<DebrosNode> {
  const node = await createNode({ dataDir, http: { port: 0 } })
  onTestFinished(() => node.stop())
  return node
}

/** A stopped node with two rows, whose archive ends with the second. */
async function stoppedNode() {
  const dataDir = temporaryDirectory()
  const node = await start(dataDir)
  const first = await node.database.execute(['CREATE TABLE t (v)', "INSERT INTO t VALUES ('first')"])
  await node.storage.put(Buffer.from('key'), Buffer.from('value'))
  await node.cluster.snapshot({})
  await node.cluster.archive?.momentAt(Date.now()) // ends the frame
  const archive = join(dataDir, 'archive')
  const log = join(archive, readdirSync(archive).at(-1)!)
  const { size } = statSync(log)
  await node.database.execute(["INSERT INTO t VALUES ('second')"])
  await node.stop()
  /** As after kill -9: the second row is only in the Raft log. */
  const unarchive = () => truncateSync(log, size)
  return { dataDir, archive, log, first: first.raftIndex, unarchive }
}

function filesIn(directory: string) {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' }).map((name) => {
    const { size, mtimeMs } = statSync(join(directory, name))
    return { name, size, mtimeMs }
  })
}

test.each(['dataDir', 'archive'] as const)(
  'restore --from the %s of a killed node - has the writes that were not archived, and changes no file',
  async (from) => {
    const old = await stoppedNode()
    old.unarchive()
    writeFileSync(join(old.dataDir, 'applied'), '') // it is never synced
    const before = filesIn(old.dataDir)
    const node = await start(temporaryDirectory())
    expect(await run(node, `restore --from ${old[from]}`)).toMatchObject({ code: 0 })
    expect(await valuesOf(node)).toEqual(['first', 'second'])
    const at = new Date().toISOString()
    expect(await run(node, `restore --from ${old[from]} --at ${at} --as old`)).toMatchObject({ code: 0 })
    expect(await valuesOf(node, 'old')).toEqual(['first', 'second'])
    expect(filesIn(old.dataDir)).toEqual(before)
  },
)

test('restore --from a node with a corrupt Raft log - is suggested at its start, and needs --at', async () => {
  const old = await stoppedNode()
  old.unarchive()
  const raft = join(old.dataDir, 'raft')
  for (const name of readdirSync(raft).filter((name) => name.endsWith('.segment'))) {
    const text = readFileSync(join(raft, name), 'latin1')
    writeFileSync(join(raft, name), text.replace('second', 'sXcond'), 'latin1')
  }
  await expect(createNode({ dataDir: old.dataDir })).rejects.toThrow(/Raft log.*debros restore --from/)
  const node = await start(temporaryDirectory())
  for (const at of ['', ` --at ${new Date().toISOString()}`]) {
    const failed = await run(node, `restore --from ${old.dataDir}${at}`)
    expect([failed.code, failed.error]).toEqual([1, expect.stringMatching(/restores log entries 0 to \d+/)])
  }
  expect(await run(node, `restore --from ${old.dataDir} --at ${old.first}`)).toMatchObject({ code: 0 })
})

test('restore --from one of several voters - asks about writes that it did not know to be committed', async () => {
  const directory = temporaryDirectory()
  await using cluster = await startCluster({ directory })
  const { node: member } = cluster.nodes[0]!
  await member.database.execute(['CREATE TABLE t (v)'])
  await valuesOf(member)
  await member.cluster.archive?.momentAt(Date.now())
  const old = join(directory, 'node1')
  const log = join(old, 'archive', 'log-000000000001')
  const { size } = statSync(log)
  const { raftIndex } = await member.database.execute(["INSERT INTO t VALUES ('last')"])
  await expect
    .poll(async () => (await member.cluster.status()).raft.appliedIndex)
    .toBeGreaterThanOrEqual(raftIndex!)
  await cluster.kill(0)
  truncateSync(log, size)
  const node = await start(temporaryDirectory())
  expect(await run(node, `restore --from ${old}`)).toMatchObject({ code: 0 })
  expect(await valuesOf(node)).toEqual(['last'])
  rmSync(join(old, 'applied'))
  const { error } = await run(node, `restore --from ${old} --as old`)
  const [, at] = /(--at \d+) includes them/.exec(error) ?? []
  expect(await run(node, `restore --from ${old} ${at} --as old`)).toMatchObject({ code: 0 })
  expect(await valuesOf(node, 'old')).toEqual(['last'])
})

test.each(['dataDir', 'archive'] as const)(
  'restore --from the %s of a node with lost pages',
  async (from) => {
    const old = await stoppedNode()
    writeFileSync(join(old.dataDir, 'pages'), '')
    await expect(createNode({ dataDir: old.dataDir })).rejects.toThrow('debros restore --from')
    const node = await start(temporaryDirectory())
    expect(await run(node, `restore --from ${old[from]}`)).toMatchObject({
      code: 0,
      out: expect.stringMatching(/Restored all namespaces.*save the cluster.secret/s),
    })
    expect(await valuesOf(node)).toEqual(['first', 'second'])
    expect(Buffer.from((await node.storage.get(Buffer.from('key')))!.value).toString()).toBe('value')
  },
)

test('restore --from a corrupt archive - does not pass less for everything, and changes no file', async () => {
  const old = await stoppedNode()
  flip(old.log, 3)
  const before = readFileSync(old.log)
  const node = await start(temporaryDirectory())
  expect(await run(node, `restore --from ${old.archive} --as old`)).toMatchObject({ code: 0 })
  expect(await valuesOf(node, 'old')).toEqual(['first', 'second'])
  for (const name of ['raft', 'applied']) rmSync(join(old.dataDir, name), { recursive: true })
  for (const at of ['', ` --at ${new Date().toISOString()}`]) {
    const failed = await run(node, `restore --from ${old.archive}${at}`)
    expect([failed.code, failed.error]).toEqual([1, expect.stringMatching(/restores log entries 0 to \d+/)])
  }
  expect(await run(node, `restore --from ${old.archive} --at ${old.first} --replace`)).toMatchObject({
    code: 0,
  })
  expect(await valuesOf(node)).toEqual(['first'])
  expect(readFileSync(old.log).equals(before)).toBe(true)
})

test('a flipped bit in the archive of one node - another one serves the restore, and the doctor says so', async () => {
  const directory = temporaryDirectory()
  await using cluster = await startCluster({ directory, http: true })
  const { node } = cluster.nodes[0]!
  const { raftIndex } = await node.database.execute(['CREATE TABLE t (v)', "INSERT INTO t VALUES ('first')"])
  await node.cluster.archive?.momentAt(Date.now())
  flip(join(directory, 'node1', 'archive', 'log-000000000001'), 3)
  await node.database.execute(['DELETE FROM t'])
  expect(await run(node, `restore --at ${raftIndex} --as old`)).toMatchObject({ code: 0 })
  expect(await valuesOf(node, 'old')).toEqual(['first'])
  const findings = diagnose(await node.cluster.checkups()).filter(({ kind }) => kind === 'archive')
  expect(findings).toMatchObject([
    { problem: expect.stringMatching(/archive of node1 is incomplete: .* was corrupt/) },
  ])
})
