/**
 * Writes that a node queues and combines, over the HTTP API. If a client waits for the last one, it knows the outcome
 * of all.
 */

import { HistoryRecorder, type OpenOperation } from '../../../checkers/history.ts'
import type { SetInput, SetOutput } from '../../../checkers/models.ts'
import type { HostNode } from '../node.ts'
import {
  createTables,
  rowsOf,
  settle,
  UnexpectedAnswer,
  type Workload,
  type WorkloadKind,
} from './workload.ts'

const BURST_MAX = 5
const ASK_MS = 5_000
const DISK_FULL = 507

type Answer = 'accepted' | 'refused' | 'unknown'

async function enqueue(node: HostNode, element: string, parameters: string): Promise<Answer> {
  const url = `${node.url}/db/execute?queue&timeout=4s${parameters}`
  const body = JSON.stringify([['INSERT INTO queued VALUES (?)', element]])
  const headers = { 'Content-Type': 'application/json' }
  const signal = AbortSignal.timeout(ASK_MS)
  try {
    const response = await fetch(url, { method: 'POST', body, headers, signal })
    const text = await response.text()
    if (response.ok && !text.includes('"error"')) return 'accepted'
    if (response.ok && !(await isDropped(node, text))) throw new UnexpectedAnswer(`queueing gave ${text}`)
    if (response.ok) return 'unknown'
    return response.status === DISK_FULL || text.includes('leader not found') ? 'refused' : 'unknown'
  } catch (error) {
    if (error instanceof UnexpectedAnswer) throw error
    return (error as { cause?: { code?: string } }).cause?.code === 'ECONNREFUSED' ? 'refused' : 'unknown'
  }
}

/** A write is dropped with an unknown outcome if its node stops, or a full disk rejects the retry of an unanswered attempt. */
async function isDropped(node: HostNode, text: string): Promise<boolean> {
  if (text.includes('will not be retried')) return text.includes('the node stopped')
  const response = await fetch(`${node.url}/debug/vars`, { signal: AbortSignal.timeout(ASK_MS) })
  const { queue } = (await response.json()) as { queue: { requests_dropped: number } }
  return queue.requests_dropped > 0
}

export const queued: WorkloadKind = {
  name: 'queued',
  what: 'queued writes, the last of which is waited for; then none is lost',
  create(now): Workload {
    const recorder = new HistoryRecorder<SetInput, SetOutput>({ now })
    let elements = 0
    const read = async (node: HostNode, level: 'linearizable' | 'strong'): Promise<string[]> => {
      const [rows] = rowsOf(await node.client.query(['SELECT element FROM queued'], { level }))
      return (rows ?? []).map(([element]) => String(element))
    }
    return {
      name: 'queued',
      clients: 2,
      setup: (cluster) => createTables(cluster, ['CREATE TABLE queued (element TEXT PRIMARY KEY)']),
      async step({ client, node, prng }) {
        if (prng.chance(0.3)) {
          await settle(recorder.invoke(client, { type: 'read' }), 'reads', () => read(node, 'linearizable'))
          return
        }
        if (!node.running) return
        const life = node.pid
        const count = prng.between(1, BURST_MAX + 1)
        const waiting: OpenOperation<SetOutput>[] = []
        for (let i = 1; i <= count; i++) {
          const element = `${client}.${++elements}`
          const open = recorder.invoke(`${client}, write ${i}`, { type: 'add', element })
          const isLast = i === count
          const answer = await enqueue(node, element, isLast ? '&wait' : '').catch((error: unknown) => {
            // Open operations would make the history malformed, and so hide this error.
            for (const one of [...waiting, open]) one.unknown()
            throw error
          })
          if (answer === 'refused') open.fail()
          else if (answer === 'unknown') open.unknown()
          else if (!isLast) waiting.push(open)
          else {
            open.ok(null)
            // A new process does not have the previous one's queue.
            if (node.running && node.pid === life) for (const earlier of waiting.splice(0)) earlier.ok(null)
          }
        }
        for (const open of waiting) open.unknown()
      },
      async finish({ client, node }) {
        await settle(recorder.invoke(client, { type: 'read' }), 'reads', () => read(node, 'strong'))
      },
      histories: () => [{ name: 'queued', checker: 'set', operations: recorder.history() }],
    }
  },
}
