/**
 * Runs the samples in the documents, as a reader would: on the cluster of `make run`, page after page, and with ALL_RUNS=1
 * all of them again. `node test/samples/main.ts docs/gateway.md` runs those of one page. Uses the ports of `make run`.
 * With `--app`, all nodes host an app.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { rmSync, symlinkSync, writeFileSync } from 'node:fs'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { format, parseArgs } from 'node:util'
import { runs } from '../runs.ts'
import { documentPages } from '../tidy/sources.ts'
import { ethereumWallet } from '../wallets.ts'
import { appEnvironment, deployApp, writeApp } from './app.ts'
import { ended, printed, runNodes } from './nodes.ts'
import { programOf, ROOT, samplesOf, scriptOf } from './pages.ts'
import { newProject } from './project.ts'

/** How long the process may take to end once all samples have. */
const END_MS = 15_000

const ROUNDS = [1, 2].slice(0, runs(2, 1))

const { values: flags, positionals: given } = parseArgs({
  options: { app: { type: 'boolean' } },
  allowPositionals: true,
})
const pages = given.length > 0 ? given : documentPages
const project = newProject()
process.once('exit', () => rmSync(project, { recursive: true, force: true }))
symlinkSync(join(ROOT, 'bin'), join(project, 'bin'))
process.chdir(project)

// Pages have the wallet of their user.
const wallet = ethereumWallet(new Uint8Array(32).fill(7))
const sign = ([text]: readonly string[]) => wallet.sign(text)
Object.assign(globalThis, {
  ethereum: {
    request: async ({ method, params = [] }: { method: string; params?: readonly string[] }) =>
      method === 'personal_sign' ? sign(params) : [wallet.address],
  },
})

// They take the ports of the cluster, so they go first.
const nodes = pages.flatMap(samplesOf).filter(({ mark }) => mark === 'nodes')
for (const sample of ROUNDS.flatMap(() => nodes))
  await runNodes(sample, flags.app ? appEnvironment : undefined)

if (flags.app) writeApp()
const dev = flags.app ? ['dev', '--app'] : ['dev']
const cluster = spawn(join(ROOT, 'bin/debros'), dev, { stdio: ['ignore', 'pipe', 'inherit'] })
process.once('SIGTERM', () => void stop().then(() => process.exit(1)))
try {
  await printed(cluster, 'The cluster is ready')
  if (flags.app) await deployApp()
  for (const round of ROUNDS) {
    for (const page of pages) await runPage(page, round)
  }
} catch (error) {
  await stop()
  throw error
}
// A program must end by itself after its last line, while the cluster is still there.
cluster.unref()
const output = cluster.stdout as Socket
output.unref()
process.once('beforeExit', stop)
setTimeout(async () => {
  console.error('A sample keeps its program running:', process.getActiveResourcesInfo().join(', '))
  await stop()
  process.exit(1)
}, END_MS).unref()

async function stop(): Promise<void> {
  cluster.ref()
  await ended(cluster)
}

async function runPage(page: string, round: number): Promise<void> {
  const started = performance.now()
  const script = scriptOf(page)
  if (script !== undefined) await runScript(script)
  const program = programOf(page)
  if (program !== undefined) {
    const file = join(project, `${page.replaceAll('/', '-')}-${round}.ts`)
    writeFileSync(file, program.text)
    const lines = await printedBy(() => import(pathToFileURL(file).href))
    let next = 0
    for (const line of lines) if (line === program.prints[next]) next++
    if (next < program.prints.length)
      throw new Error(`${page} should print "${program.prints[next]}", but prints:\n${lines.join('\n')}`)
  }
  if (script !== undefined || program !== undefined)
    console.log(`${page}, round ${round}: ${Math.round(performance.now() - started)} ms`)
}

/** The first command that fails ends the script. */
async function runScript(script: string): Promise<void> {
  const shell = spawn('bash', ['-euo', 'pipefail', '-c', script], {
    env: { ...process.env, PATH: `${join(ROOT, 'bin/commands')}:${process.env.PATH}` },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  let output = ''
  for (const stream of [shell.stdout, shell.stderr])
    stream.setEncoding('utf8').on('data', (text) => (output += text))
  const [code] = await once(shell, 'close')
  // The HTTP API answers 200 if a statement fails.
  if (code !== 0 || /"error":/.test(output)) throw new Error(`exit code ${code}:\n${output}`)
}

async function printedBy(run: () => Promise<unknown>): Promise<readonly string[]> {
  const { log } = console
  const lines: string[] = []
  console.log = (...values) => void lines.push(...format(...values).split('\n'))
  try {
    await run()
  } finally {
    console.log = log
  }
  return lines
}
