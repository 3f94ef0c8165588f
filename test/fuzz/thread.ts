/** Runs scripts in a thread, which has the stack of a node's SQL thread, and can be ended if a statement hangs. */
import { setImmediate as turn } from 'node:timers/promises'
import { parentPort } from 'node:worker_threads'
import { readFunctions } from './catalog.ts'
import { Generator } from './generator.ts'
import { Finding } from './oracles/finding.ts'
import { type Counts, Judge } from './oracles/judge.ts'
import { newEngine, rowsIn } from './oracles/replica.ts'
import type { Request, Script } from './script.ts'
import { shrink } from './shrink.ts'

export type Job =
  | { readonly seed: number; readonly isAlone?: boolean | undefined }
  | { readonly script: Script; readonly shrinkMs?: number }

/** Sent before each generated request, so that the script is known if that request never ends. */
export interface Begun {
  readonly setup: Script['setup']
  readonly request: Request
}

export interface Report {
  /** Up to the request that failed. */
  readonly script: Script
  readonly counts: Counts
  /** Whether the thread was ended. Such a script is not shrunk. */
  readonly isCutOff?: boolean
  readonly finding: { readonly title: string; readonly message: string } | undefined
}

const functions = readFunctions(rowsIn(newEngine({ paths: [] })))

const isChecked = String(rowsIn(newEngine({ paths: [] }))('PRAGMA compile_options')).includes('MEMDEBUG')
if (process.execArgv.includes('--require') && !isChecked) throw new Error('the checked build was not loaded')

async function judge(
  setup: Script['setup'],
  all: (judge: Judge) => Iterable<Request>,
  isNew = false,
): Promise<Report> {
  await turn() // releases the instances of the previous script
  const [requests, counts]: [Request[], Counts] = [[], {}]
  using judge = new Judge(setup, counts)
  try {
    for (const request of all(judge)) {
      requests.push(request)
      if (isNew) parentPort?.postMessage({ setup, request } satisfies Begun)
      await judge.run(request)
    }
    judge.finish()
    return { script: { setup, requests }, counts, finding: undefined }
  } catch (thrown) {
    const error = thrown as Error
    if (error instanceof Finding)
      return { script: { setup, requests }, counts, finding: { title: error.title, message: error.message } }
    const title = `crash: ${error.message.replace(/entry \d+/, 'entry').slice(0, 300)}`
    const stack = (error.cause instanceof Error ? error.cause : error).stack
    return { script: { setup, requests }, counts, finding: { title, message: `${title}\n${stack}` } }
  }
}

const replay = ({ setup, requests }: Script): Promise<Report> => judge(setup, () => requests)

async function run(job: Job): Promise<Report> {
  if ('seed' in job) {
    const generator = new Generator(job.seed, functions)
    const setup = job.isAlone ? { ...generator.setup, paths: [] } : generator.setup
    return await judge(setup, (judge) => generator.requests(() => judge.catalog), true)
  }
  const report = await replay(job.script)
  if (report.finding === undefined || !job.shrinkMs) return report
  const endMs = performance.now() + job.shrinkMs
  const fails = async (script: Script): Promise<boolean> =>
    (await replay(script)).finding?.title === report.finding?.title
  return await replay(await shrink(report.script, fails, () => performance.now() > endMs))
}

parentPort?.on('message', async (job: Job) => parentPort?.postMessage(await run(job)))
