/**
 * A job that must only run on one machine at a time, started on three with `debros lock`. Its own log shows whether it
 * did.
 */
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { newClient } from '../../src/client/index.ts'
import { startCluster } from '../../src/testing/index.ts'
import { removeDirectory, spawnTracked, temporaryDirectory } from '../processes/children.ts'
import { ProcessCluster } from '../processes/cluster.ts'
import { runs } from '../runs.ts'

const PROGRAM = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url))

/** Writes its token repeatedly, and ignores requests to end. */
const JOB = `trap '' TERM; while :; do echo "$DEBROS_LOCK_TOKEN" >> "$0"; sleep 0.02; done`

test('lock command - its holder is killed, paused, and loses its guard: the job never runs twice at once', async () => {
  await using cluster = await ProcessCluster.start()
  const directory = await temporaryDirectory('lock')
  onTestFinished(() => removeDirectory(directory))
  const log = join(directory, 'log')
  writeFileSync(log, '')
  const tokens = () => readFileSync(log, 'utf8').split('\n').slice(0, -1).map(Number)

  const peers = cluster.nodes.map(({ clientAddress }) => clientAddress)
  const start = async (i: number): Promise<ChildProcess> => {
    const args = [
      'lock',
      'job',
      '--ttl',
      '8s',
      '--peers',
      [...peers.slice(i), ...peers.slice(0, i)].join(','),
    ]
    const child = spawnTracked(process.execPath, [PROGRAM, ...args, '--', 'sh', '-c', JOB, log], {
      stdio: 'pipe',
    })
    // They start in this order, so that the next holder is known.
    await cluster.until(60_000, 'it to be in the queue', async () => {
      const listed = spawnTracked(
        process.execPath,
        [PROGRAM, 'storage', 'list', 'lock/job/', '--peers', peers.join(',')],
        { stdio: 'pipe' },
      )
      let out = ''
      listed.stdout?.on('data', (text) => {
        out += text
      })
      await once(listed, 'close')
      return out.split('\n').length - 1 === i + 1
    })
    return child
  }
  const others = (seen: number) =>
    cluster.until(60_000, `holder ${seen}`, async () => new Set(tokens()).size === seen)

  const [first, second, third] = [await start(0), await start(1), await start(2)]
  await others(1)
  first.kill('SIGKILL')
  await others(2)
  second.kill('SIGSTOP')
  await others(3)
  second.kill('SIGCONT')
  const [code] = await once(second, 'exit')
  expect(code).not.toBe(0)

  const [guard = ''] = readFileSync(`/proc/${third.pid}/task/${third.pid}/children`, 'utf8').split(' ')
  process.kill(Number(guard), 'SIGKILL')
  await once(third, 'exit')
  const count = tokens().length
  await sleep(200)
  expect(tokens().length).toBe(count)

  // Once a holder has written, no earlier holder writes again.
  expect(tokens()).toEqual(tokens().sort((a, b) => a - b))
}, 240_000)

test("lock command - its holder's node is paused: the job keeps running", async () => {
  await using cluster = await ProcessCluster.start()
  const [first] = cluster.nodes
  const holder = spawnTracked(
    process.execPath,
    [
      PROGRAM,
      'lock',
      'steady',
      '--ttl',
      '20s',
      '--peers',
      cluster.nodes.map((n) => n.clientAddress).join(','),
    ].concat(['--', 'sh', '-c', 'while :; do echo; sleep 0.1; done']),
    { stdio: 'pipe' },
  )
  let written = 0
  holder.stdout?.on('data', () => {
    written += 1
  })
  await cluster.until(60_000, 'the job to run', async () => written > 0)
  first?.pause()
  const bootstrapPeers = [`/ip4/${cluster.nodes[1].clientAddress.replace(':', '/tcp/')}`]
  await using client = newClient({ appName: 'default', bootstrapPeers })
  // After three renewals, the job has also outlived the TTL with which it started.
  let [renewals, leftMs] = [0, Number.POSITIVE_INFINITY]
  await cluster.until(90_000, 'the lock to be renewed through another node', async () => {
    const [ticket] = await Array.fromAsync(client.storage().entries({ prefix: 'lock/steady/' }))
    if (ticket.ttlMs > leftMs + 3_000) renewals++
    leftMs = ticket.ttlMs
    return renewals === runs(3, 1)
  })
  const before = written
  await cluster.until(60_000, 'the job to go on', async () => written > before)
  first?.resume()
}, 240_000)

test.each(['2160h', '87600h'])('lock command - a job runs to its end under a TTL of %s', async (ttl) => {
  await using cluster = await startCluster({ nodes: 1 })
  const peers = cluster.nodes[0].node.multiaddrs.join(',')
  const args = ['lock', 'job', '--ttl', ttl, '--peers', peers, '--', 'sh', '-c', 'sleep 0.3']
  const child = spawnTracked(process.execPath, [PROGRAM, ...args], { stdio: 'pipe' })
  const [errors, [code]] = await Promise.all([text(child.stderr), once(child, 'close')])
  expect({ code, errors }).toEqual({ code: 0, errors: '' })
})

test('lock command - a restore ends the job, long before the next renewal', async () => {
  await using cluster = await startCluster({ nodes: 1 })
  const { node } = cluster.nodes[0]
  await node.storage.put(Buffer.from('a'), Buffer.of(1))
  const backup = await Array.fromAsync((await node.cluster.backup()).chunks)
  const args = ['lock', 'job', '--ttl', '24h', '--peers', node.multiaddrs.join(',')]
  const job = ['sh', '-c', 'echo started; sleep 3600']
  const child = spawnTracked(process.execPath, [PROGRAM, ...args, '--', ...job], { stdio: 'pipe' })
  onTestFinished(() => void child.kill('SIGKILL'))
  const ended = Promise.all([text(child.stderr), once(child, 'exit')])
  await once(child.stdout, 'data')
  await node.cluster.restore(Readable.from(backup), { replace: true })
  const [errors, [code]] = await ended
  expect(errors).toContain('revoked by a restore; the command was terminated')
  expect(code).not.toBe(0)
})
