/** Runs the generator as a process, and returns its results. */
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { endProcess, spawnTracked } from '../../test/processes/children.ts'
import type { ClientsPlan } from './clients-plan.ts'
import type { FollowPlan } from './follow-plan.ts'
import type { TopicsPlan } from './topics-plan.ts'
import type { TransactionsPlan } from './transactions-plan.ts'
import type { LoadPlan, LoadResult } from './types.ts'

const GENERATOR = fileURLToPath(new URL('./generator.ts', import.meta.url))
const CLIENTS = fileURLToPath(new URL('./clients.ts', import.meta.url))
const FOLLOW = fileURLToPath(new URL('./follow.ts', import.meta.url))
const TOPICS = fileURLToPath(new URL('./topics.ts', import.meta.url))
const TRANSACTIONS = fileURLToPath(new URL('./transactions.ts', import.meta.url))

/** @param enough Ends the load early. The results so far count. */
export function runLoad(plan: LoadPlan, signal: AbortSignal, enough?: AbortSignal): Promise<LoadResult> {
  return run(GENERATOR, plan, signal, enough)
}

/** The same with the client library, over the client protocol. */
export function runClients(plan: ClientsPlan, signal: AbortSignal): Promise<LoadResult> {
  return run(CLIENTS, plan, signal)
}

/** The same with topics, for the client library or NATS clients. */
export function runTopics(plan: TopicsPlan, signal: AbortSignal): Promise<LoadResult> {
  return run(TOPICS, plan, signal)
}

/** The same with writers and followers of keys. */
export function runFollowers(plan: FollowPlan, signal: AbortSignal): Promise<LoadResult> {
  return run(FOLLOW, plan, signal)
}

/** The same with interactive transactions. */
export function runTransactions(plan: TransactionsPlan, signal: AbortSignal): Promise<LoadResult> {
  return run(TRANSACTIONS, plan, signal)
}

async function run(
  program: string,
  plan: LoadPlan | ClientsPlan | FollowPlan | TopicsPlan | TransactionsPlan,
  signal: AbortSignal,
  enough?: AbortSignal,
): Promise<LoadResult> {
  signal.throwIfAborted()
  const args = ['--disable-warning=ExperimentalWarning', program]
  const child = spawnTracked(process.execPath, args, { stdio: ['pipe', 'pipe', 'pipe'] })
  const end = (): void => void endProcess(child, 'SIGKILL')
  signal.addEventListener('abort', end)
  const finish = (): void => void endProcess(child, 'SIGTERM')
  enough?.addEventListener('abort', finish)
  try {
    let [output, problems] = ['', '']
    child.stdout?.on('data', (chunk: Buffer) => (output += chunk))
    child.stderr?.on('data', (chunk: Buffer) => (problems += chunk))
    child.stdin?.end(JSON.stringify(plan))
    const [code] = await once(child, 'close')
    signal.throwIfAborted()
    if (code !== 0) throw new Error(`the load generator ended with ${code}: ${problems}`)
    return parseResult(output)
  } finally {
    signal.removeEventListener('abort', end)
    enough?.removeEventListener('abort', finish)
  }
}

/** Without any answers, latencies are NaN, which JSON turns into null. */
export function parseResult(json: string): LoadResult {
  return JSON.parse(json, (_, value: unknown) => (value === null ? Number.NaN : value)) as LoadResult
}
