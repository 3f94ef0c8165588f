/**
 * Interactive transactions, over the client protocol and over Hrana. They have their own namespace, because their lease
 * would throttle the writes of other workloads.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import {
  INITIAL_BALANCES,
  InteractiveBank,
  InteractiveLists,
  type Stream,
  StreamFailure,
  streamOver,
} from '../../../transaction-workloads.ts'
import type { RecordedHistory } from '../judge.ts'
import type { HostNode } from '../node.ts'
import { NetworkClients } from './network-clients.ts'
import { SETUP_MS, type Turn, UnexpectedAnswer, type Workload, type WorkloadKind } from './workload.ts'

const NAMESPACE = 'transactions'
const REQUEST_MS = 10_000
/** A pause blocks all writes of the namespace for a second. */
const PAUSES = 0.02

export const interactiveLists: WorkloadKind = {
  name: 'tx-append',
  what: 'transactions that span requests append to lists and read them; strictly serializable',
  create(now) {
    const lists = new InteractiveLists(now)
    return workloadOf(lists, InteractiveLists.SETUP, { name: 'tx-append', checker: 'list-append' })
  },
}

export const interactiveBank: WorkloadKind = {
  name: 'tx-bank',
  what: 'transactions that span requests read balances and write new ones; no money is lost or made',
  create(now) {
    const options = { initial: INITIAL_BALANCES }
    return workloadOf(new InteractiveBank(now), InteractiveBank.SETUP, {
      name: 'tx-bank',
      checker: 'bank',
      options,
    })
  },
}

function workloadOf(
  script: InteractiveLists | InteractiveBank,
  tables: readonly string[],
  history: Omit<RecordedHistory, 'operations'>,
): Workload {
  const clients = new NetworkClients(NAMESPACE)
  const turnOf = ({ client, clientNumber, node, cluster, prng }: Turn) => {
    const pick = (): HostNode => (prng.chance(0.2) ? prng.pick(cluster.nodes) : node)
    const stream =
      clientNumber === 0
        ? streamOver(clients.for(client).services().batches)
        : hranaStream(clients.apiKey, pick)
    return { client, prng, stream, sleep, pauses: PAUSES }
  }
  return {
    name: history.name,
    clients: 2,
    async setup(cluster) {
      await clients.setup(cluster)
      const { database } = clients.for('setup').services()
      await database.execute(tables, { transaction: true, timeoutMs: SETUP_MS })
    },
    step: (turn) => script.step(turnOf(turn)),
    finish: (turn) =>
      script.finish({ ...turnOf(turn), stream: hranaStream(clients.apiKey, () => turn.node) }),
    histories: () => [{ ...history, operations: script.recorder.history() }],
    close: () => clients.close(),
  }
}

interface HranaError {
  readonly code: string
  readonly message: string
}

interface Pipeline extends Partial<HranaError> {
  readonly baton: string | null
  readonly results: readonly {
    readonly error?: HranaError
    readonly response?: { readonly result?: { readonly rows: { readonly value: unknown }[][] } }
  }[]
}

/** `pick`: the gateway for the next request, as behind a load balancer. */
function hranaStream(apiKey: string, pick: () => HostNode): Stream {
  const headers = { authorization: `Bearer ${apiKey}` }
  let baton: string | null = null
  const failure = ({ code = 'OUTCOME_UNKNOWN', message = '' }: Partial<HranaError>): StreamFailure =>
    new StreamFailure(code, message, code === 'OUTCOME_UNKNOWN' ? 'unknown' : 'not-applied')
  const post = async (request: object): Promise<Pipeline['results'][number] | undefined> => {
    const body = JSON.stringify({ baton, requests: [request] })
    const signal = AbortSignal.timeout(REQUEST_MS)
    const { status, text } = await fetch(`${pick().gatewayUrl}/v3/pipeline`, {
      method: 'POST',
      headers,
      body,
      signal,
    })
      .then(async (response) => ({ status: response.status, text: await response.text() }))
      .catch((error) => {
        const outcome = error.cause?.code === 'ECONNREFUSED' ? 'not-applied' : 'unknown'
        throw new StreamFailure('NO_RESPONSE', String(error), outcome)
      })
    if (status >= 500) throw failure(text.startsWith('{') ? JSON.parse(text) : { message: text })
    const pipeline: Pipeline = JSON.parse(text)
    if (pipeline.code === 'STREAM_EXPIRED') throw failure(pipeline)
    if (status !== 200) throw new UnexpectedAnswer(`the gateway responds with ${status}: ${text}`)
    baton = pipeline.baton
    return pipeline.results[0]
  }
  return {
    async send(sql) {
      const result = await post({ type: 'execute', stmt: { sql } })
      if (result?.response?.result === undefined) throw failure(result?.error ?? {})
      return result.response.result.rows.map((row) => row.map(({ value }) => value))
    },
    async close() {
      if (baton !== null) await post({ type: 'close' }).catch(() => {})
      baton = null
    },
  }
}
