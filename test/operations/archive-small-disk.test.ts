/** The off-site archive of a node whose data is too large for a base snapshot in its local archive. */
import { spawn, spawnSync } from 'node:child_process'
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { appendFileSync, readdirSync, rmSync, statfsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../src/testing/free-ports.ts'
import { need } from '../needs.ts'
import { ProcessCluster } from '../processes/cluster.ts'
import { ProcessNode } from '../processes/node.ts'
import { bucket, opened } from '../unit/backup/pitr/fake-off-site.ts'
import { s3Error } from '../unit/backup/stores/fake-s3.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

const MIB = 2 ** 20
const MOUNT = ['-rm', 'sh', '-c', 'mount -t tmpfs -o size=500m none /mnt && echo && cat']
const SECRET = 'the secret of this test cluster'
const NEXT = 'the next secret of this test cluster'
/** Far less than the backoff of local base snapshots. */
const SOON = { timeout: 45_000, interval: 500 }

const digestOf = (text: string) => createHash('sha256').update(text).digest('hex')

async function nodeOnSmallDisk() {
  const holder = spawn('unshare', MOUNT)
  onTestFinished(() => void holder.kill())
  await once(holder.stdout, 'data')
  const disk = `/proc/${holder.pid}/root/mnt`
  const s3 = await bucket()
  const secretFile = join(temporaryDirectory(), 'cluster.secret')
  writeFileSync(secretFile, SECRET, { mode: 0o600 })
  const [http, raft, p2p, ws] = await freePorts(4)
  const node = new ProcessNode({
    ...{ id: 'n1', dataDir: `${disk}/data`, ports: { http, raft, p2p, ws } },
    ...{ secretFile, secret: SECRET, flags: ['--auto-backup', s3.source] },
  })
  onTestFinished(() => node.kill())
  node.start()
  await expect.poll(() => node.ready(), SOON).toBe(true)

  /** The model: the digests of the acknowledged rows. */
  const rows: string[] = []
  let lastIndex = 0
  const execute = async (...statement: string[]) => {
    const init = { method: 'POST', body: JSON.stringify([statement]) }
    const response = await fetch(`${node.url}/db/execute?raft_index&timeout=30s`, init)
    const body = (await response.json()) as { results?: [{ error?: string }]; raft_index: number }
    expect(body.results?.[0], JSON.stringify(body)).not.toHaveProperty('error')
    lastIndex = body.raft_index
  }
  /** The rows hardly compress. */
  const insert = async (count: number, bytes: number) => {
    for (let i = 0; i < count; i++) {
      const text = randomBytes(bytes).toString('base64')
      await execute('INSERT INTO t VALUES (?)', text)
      rows.push(digestOf(text))
    }
  }
  const metrics = async () => await (await fetch(`${node.url}/metrics`)).text()
  const uploaded = async () => {
    const newest = async () => (await opened(s3.source)).newestIndex
    await expect.poll(newest, SOON).toBeGreaterThanOrEqual(lastIndex)
    await expect.poll(metrics, SOON).toContain('debros_archive_off_site_failing 0')
  }
  const leave = (bytes: number) => {
    const { bavail, bsize } = statfsSync(disk)
    appendFileSync(`${disk}/filler`, Buffer.alloc(Math.max(0, bavail * bsize - bytes)))
  }
  const localFiles = () => readdirSync(`${disk}/data/archive`).sort()
  /** Loses the node, and restores into a new cluster. */
  const expectAllRestored = async (secret: string) => {
    expect(localFiles().filter((name) => /^base-\d+$/.test(name))).toEqual([])
    await node.kill()
    writeFileSync(secretFile, secret)
    await using cluster = await ProcessCluster.start({ nodes: 1 })
    const { url } = cluster.nodes[0]!
    const args = ['--from', s3.source, '--key-file', secretFile, '--api', url]
    expect(await debros(['restore', ...args])).toMatchObject({ code: 0, error: '' })
    const restored: string[] = []
    for (let offset = 0; offset <= rows.length; offset += 8) {
      const response = await fetch(
        `${url}/db/query?q=SELECT v FROM t ORDER BY rowid LIMIT 8 OFFSET ${offset}`,
      )
      const { results } = (await response.json()) as { results: [{ values?: string[][] }] }
      restored.push(...(results[0].values ?? []).flat().map(digestOf))
    }
    expect(restored).toEqual(rows)
  }
  await execute('CREATE TABLE t (v)')
  await execute('CREATE TABLE scratch (v)')
  const actions = { execute, insert, uploaded, leave, localFiles, expectAllRestored }
  return { node, disk, s3, secretFile, ...actions }
}

describe('off-site archive, with data above 5% of the disk', { timeout: 240_000 }, () => {
  beforeEach(() => need(spawnSync('unshare', MOUNT).status === 0, 'unshare, and the right to mount'))

  test('a new timeline starts after the secret is rotated', async () => {
    const { node, s3, secretFile, insert, uploaded, expectAllRestored } = await nodeOnSmallDisk()
    await insert(64, MIB / 2)
    await uploaded()
    appendFileSync(secretFile, ` next:${NEXT}`)
    expect(await debros(['cluster', 'rotate-secret', '--api', node.url])).toMatchObject({
      code: 0,
      error: '',
    })
    // Writes continue before, during and after the upload of the base snapshot.
    const timelines = async () => {
      await insert(1, 100)
      return (await opened(s3.source)).timelines
    }
    await expect.poll(timelines, SOON).toHaveLength(2)
    await insert(3, 100)
    await uploaded()
    expect((await timelines())[1]!.spans).toHaveLength(1)
    await uploaded()
    await expectAllRestored(NEXT)
  })

  test('uploads resume after a full disk during an outage of the bucket', async () => {
    const { disk, s3, execute, insert, uploaded, leave, localFiles, expectAllRestored } =
      await nodeOnSmallDisk()
    await uploaded()
    s3.rules.intercept = () => s3Error(503, 'ServiceUnavailable')
    await insert(64, MIB / 2)
    // The full disk makes the local archive drop entries that were never uploaded.
    const [first] = localFiles()
    const files = async () => {
      leave(20 * MIB)
      await execute('DELETE FROM scratch')
      return localFiles()
    }
    await expect.poll(files, SOON).not.toContain(first)
    rmSync(`${disk}/filler`)
    // Less room remains than the data takes, so the base snapshot cannot be staged outside the reserve.
    leave(75 * MIB)
    s3.rules.intercept = undefined
    await uploaded()
    await insert(3, 100)
    await uploaded()
    await expectAllRestored(SECRET)
  })
})
