/**
 * Clients lose the response to a write, retry it under their own request id, and believe the outcome of the retry.
 * Meanwhile, an operator changes their limits and revokes their keys.
 */
import { execFile } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import type { NetworkClient } from '../../../../src/client/index.ts'
import { HistoryRecorder } from '../../../checkers/history.ts'
import type { SetInput, SetOutput } from '../../../checkers/models.ts'
import type { HostNode } from '../node.ts'
import { NetworkClients } from './network-clients.ts'
import {
  createTables,
  rowsOf,
  SETUP_MS,
  settle,
  type Turn,
  UnexpectedAnswer,
  type Workload,
  type WorkloadKind,
} from './workload.ts'

/** The HTTP API has only the default namespace, where only the disk rejects writes. */
const NAMESPACE = 'retries'
const SCHEMA = 'CREATE TABLE retried (element TEXT, padding BLOB)'
const SELECT = 'SELECT element FROM retried'
/** As many as one page lists. */
const KEYS_MAX = 10_000
const CALL_MS = 3_000
const LIMITS = [
  ['--storage', '1'],
  ['--rate', '1'],
  ['--value-size', '8'],
]
const NO_LIMITS = LIMITS.flatMap(([flag = '']) => [flag, 'default'])

interface Caller {
  readonly id: string
  readonly text: string
  readonly client: NetworkClient
}

interface Attempt {
  /** Also the element that is added. */
  readonly requestId: string
  readonly sql: string
  readonly node: HostNode
  readonly caller: Caller
}

async function post(url: string, body: unknown, requestId: string, caller?: Caller): Promise<void> {
  const failure = (message: string, outcome: string) => Object.assign(new Error(message), { outcome })
  const headers = {
    'content-type': 'application/json',
    'idempotency-key': requestId,
    ...(caller && { authorization: `Bearer ${caller.text}` }),
  }
  const { response, text } = await fetch(url, {
    method: 'POST',
    headers,
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(CALL_MS),
  })
    .then(async (response) => ({ response, text: await response.text() }))
    .catch((error) => Promise.reject(failure(String(error), 'unknown')))
  if (!response.ok || text.includes('"error"'))
    // Stricter than the manual, which says to assume `unknown`, so that a missing header is found.
    throw failure(`${response.status} ${text}`, response.headers.get('x-debros-outcome') ?? 'not-applied')
}

const PROTOCOLS: Readonly<Record<string, (attempt: Attempt) => Promise<unknown>>> = {
  rqlite: ({ node, sql, requestId }) => post(`${node.url}/db/execute`, [sql], requestId),
  httpClient: async ({ node, sql, requestId }) => rowsOf(await node.client.execute([sql], { requestId })),
  gateway: ({ node, sql, requestId, caller }) =>
    post(`${node.gatewayUrl}/v1/db/query`, { sql }, requestId, caller),
  gatewayKey: ({ node, sql, requestId, caller }) =>
    post(`${node.gatewayUrl}/v1/storage/put?key=${requestId}`, sql, requestId, caller),
  hrana: ({ node, sql, requestId, caller }) =>
    post(
      `${node.gatewayUrl}/v2/pipeline`,
      { requests: [{ type: 'execute', stmt: { sql } }] },
      requestId,
      caller,
    ),
  library: ({ sql, requestId, caller }) =>
    caller.client.database().query(sql, [], { requestId, timeoutMs: CALL_MS }),
  libraryKey: ({ sql, requestId, caller }) =>
    caller.client.storage().put(requestId, sql, { requestId, timeoutMs: CALL_MS }),
}

/** Another fault may make this fail, which only changes what the clients meet. */
async function setLimits(node: HostNode, flags: readonly string[]): Promise<void> {
  const [command = '', ...rest] = node.commandLine('namespace', 'limit', NAMESPACE, ...flags)
  await promisify(execFile)(command, rest, { timeout: 15_000 }).catch(() => {})
}

export const retries: WorkloadKind = {
  name: 'retries',
  what: 'writes are retried under their own ids through every protocol, while limits and rights change',
  create(now): Workload {
    const recorder = new HistoryRecorder<SetInput, SetOutput>({ now })
    const clients = new NetworkClients(NAMESPACE)
    /** The newest first. */
    const callers: Caller[] = []
    /** The error of each element's retry. The history keeps it, to explain a wrong outcome. */
    const errors = new Map<string, string>()
    let elements = 0

    const rotateKey = async (): Promise<void> => {
      const keys = clients.for('owner').keys()
      const { id, text } = await keys.issue({ rights: ['read', 'write'] })
      callers.unshift({ id, text, client: clients.with(text) })
      if (callers[1] !== undefined) await keys.revoke(callers[1].id)
      for (const { client } of callers.splice(3)) await client.disconnect()
    }
    const operate = async ({ node, prng }: Turn): Promise<void> => {
      await sleep(1_500)
      await setLimits(node, prng.pick(LIMITS))
      await setLimits(node, NO_LIMITS)
      await rotateKey().catch(() => {})
    }

    return {
      name: 'retries',
      clients: 12,
      async setup(cluster) {
        await clients.setup(cluster)
        await createTables(cluster, [SCHEMA])
        await clients.for('owner').database().query(SCHEMA, [], { timeoutMs: SETUP_MS })
        await rotateKey()
      },
      async step(turn) {
        const { client, clientNumber, cluster, prng } = turn
        if (elements >= KEYS_MAX) return await sleep(CALL_MS)
        if (clientNumber === 1) return await operate(turn)
        const [protocol, send] = prng.pick(Object.entries(PROTOCOLS))
        const element = `${protocol}-${++elements}`
        const sql = `INSERT INTO retried VALUES ('${element}', zeroblob(5000))`
        const request = { requestId: element, sql, caller: callers[0] as Caller }
        await settle(recorder.invoke(client, { type: 'add', element }), 'writes', async () => {
          await send({ ...request, node: turn.node }).catch(() => {})
          await sleep(prng.between(0, 1_500))
          await send({ ...request, node: prng.pick(cluster.nodes) }).catch((error) => {
            errors.set(element, String(error))
            throw error
          })
          return null
        })
      },
      async finish({ client, node }) {
        await setLimits(node, NO_LIMITS)
        await settle(recorder.invoke(client, { type: 'read' }), 'reads', async () => {
          const [owner, options] = [clients.for('owner'), { level: 'linearizable' } as const]
          const found = [
            rowsOf(await node.client.query([SELECT], options)),
            (await owner.database().query(SELECT, [], options)).values,
            await owner.storage().list('', KEYS_MAX, options),
          ]
            .flat(3)
            .map(String)
          if (new Set(found).size < found.length) throw new UnexpectedAnswer('a write was applied twice')
          return found
        })
      },
      histories() {
        const operations = recorder.history().map((operation) => {
          const { input } = operation
          return { ...operation, error: input.type === 'add' ? errors.get(input.element) : undefined }
        })
        return [{ name: 'retries', checker: 'set', operations }]
      },
      async close() {
        await Promise.all([clients.close(), ...callers.map(({ client }) => client.disconnect())])
      },
    }
  },
}
