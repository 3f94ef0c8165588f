/** Wallets and token libraries by others log in: those for Python, which the test installs. */
import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { startCluster } from '../../../src/testing/index.ts'
import { startGateway } from '../../cluster/gateway.ts'

const run = promisify(execFile)
const PACKAGES = ['eth-account==0.14.0', 'solders==0.29.0', 'pyjwt[crypto]==2.15.1']

test('gateway conformance - eth-account, solders and PyJWT agree with it', { timeout: 300_000 }, async () => {
  const directory = await mkdtemp(join(tmpdir(), 'debros-python-'))
  onTestFinished(() => rm(directory, { recursive: true, force: true }))
  await run('python3', ['-m', 'venv', directory])
  const python = join(directory, 'bin', 'python')
  await run(python, ['-m', 'pip', 'install', '--quiet', '--disable-pip-version-check', ...PACKAGES])

  const cluster = await startCluster({ nodes: 1, openToWallets: true })
  onTestFinished(() => cluster.close())
  const { url } = await startGateway(() => cluster.nodes[0]!.node)
  const script = fileURLToPath(new URL('login.py', import.meta.url))
  const { stdout } = await run(python, [script, url])
  expect(stdout.trim().split('\n')).toEqual([
    'ETH nonce: ok',
    'ETH message: ok',
    'SOL nonce: ok',
    'SOL message: ok',
  ])
})
