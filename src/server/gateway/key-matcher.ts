/**
 * Matches keys against a caller's regular expression. To contain catastrophic backtracking, matching runs in a
 * dedicated thread, with a time limit. For fairness, each namespace has only one job in that thread at a time.
 */
import { once } from 'node:events'
import { MessageChannel, Worker } from 'node:worker_threads'
import { GatewayError, invalidRequest } from './errors.ts'
import { CACHE_LIMITS } from './limits.ts'

const PROGRAM = `
const script = new (require('node:vm').Script)('filter()')
require('node:worker_threads').parentPort.on('message', ({ source, flags, keys, port }) => {
  try {
    const pattern = new RegExp(source, flags)
    globalThis.filter = () => keys.filter((key) => pattern.test(key))
    port.postMessage(script.runInThisContext({ timeout: ${CACHE_LIMITS.matchMs} }))
  } catch (error) {
    port.postMessage(error.code ? 'it takes too long; avoid nested repetition' : error.message)
  }
})`

let worker: Worker | undefined
const queues = new Map<string, Promise<unknown>[]>()

export async function matchKeys(pattern: string, keys: string[], namespace: string): Promise<string[]> {
  const queue = queues.get(namespace) ?? []
  const isFull = queue.length === 0 && queues.size >= CACHE_LIMITS.matchingNamespacesMax
  if (isFull || queue.length >= CACHE_LIMITS.matchesWaitingMax)
    throw new GatewayError('GATEWAY_LIMIT_REACHED', 429, 'too many scans with match; try again later')
  const job = Promise.allSettled(queue.slice(-1)).then(() => run(pattern, keys))
  queue.push(job)
  queues.set(namespace, queue)
  return await job.finally(() => {
    void queue.shift()
    if (queue.length === 0) queues.delete(namespace)
  })
}

async function run(pattern: string, keys: string[]): Promise<string[]> {
  worker ??= new Worker(PROGRAM, { eval: true, execArgv: ['--input-type=commonjs'] }).on('error', () => {
    worker = undefined
  })
  worker.unref()
  // Translate the pattern from Go's regexp syntax, which SDK users write, to JavaScript's. Go allows leading flags such
  // as `(?i)`, and a backslash before any punctuation character.
  const [start = '', flags = ''] = /^\(\?([ims]+)\)/.exec(pattern) ?? []
  const escaped = (pair: string): string => `\\u{${pair.charCodeAt(1).toString(16)}}`
  const source = pattern.slice(start.length).replace(/\\[^a-z\d]/gi, escaped)
  const { port1, port2: port } = new MessageChannel()
  worker.postMessage({ source, flags: `${flags}u`, keys, port }, [port])
  const [result] = await Promise.race([once(port1, 'message'), once(port1, 'close')])
  port1.close()
  if (Array.isArray(result)) return result
  throw typeof result === 'string'
    ? invalidRequest(`invalid 'match': ${result}`)
    : new Error('the matcher died')
}
