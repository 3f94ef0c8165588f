/**
 * Several namespaces, whose reads only wait for their own scope while the SQL machine is slow. Each has a register in SQL
 * and one in the key-value store. Branches overwrite the former, keys expire, and all namespaces share a register in
 * `_system`. All of them must be linearizable.
 */
import { type Prng, SYSTEM_NAMESPACE } from '../../../src/base/index.ts'
import { keysScope, sqlScope } from '../../../src/cluster/index.ts'
import type { ReadScope } from '../../../src/raft/index.ts'
import { HistoryRecorder } from '../../../src/testing/checkers/history.ts'
import { checkLinearizability } from '../../../src/testing/checkers/linearizability.ts'
import { type KvInput, type KvOutput, kvMap } from '../../../src/testing/checkers/models.ts'
import type { WriteBody } from './requests.ts'
import { sqlBody, statement } from './sql-body.ts'
import {
  type ClientOperation,
  judged,
  type ReadOperation,
  unexpected,
  type Workload,
  type WriteOperation,
} from './workload.ts'

const NAMESPACES = ['a', 'b', 'c']
/** The origin of all branches. Its name is also its value. */
const TEMPLATE = 'template'
const KEY = 'register'
const STEPS_MAX = 2_000_000

export class TenantWorkload implements Workload {
  readonly setup = sqlPut(TEMPLATE, TEMPLATE)
  readonly #recorder: HistoryRecorder<KvInput, KvOutput>
  /** The newest key with a TTL. */
  #expiring = { namespace: 'a', key: 'none yet' }
  #values = 0

  constructor(now: () => number) {
    this.#recorder = new HistoryRecorder({ now })
  }

  draw(client: string, prng: Prng): ClientOperation {
    const namespace = prng.pick(NAMESPACES)
    const value = `${client}.${++this.#values}`
    const kind = prng.between(0, 32)
    if (kind < 8) return this.#select(client, namespace)
    if (kind < 13) return this.#get(client, namespace, KEY)
    if (kind < 17) return this.#get(client, this.#expiring.namespace, this.#expiring.key)
    if (kind < 20) {
      const scope = prng.pick([sqlScope, keysScope])(namespace)
      return this.#select(client, SYSTEM_NAMESPACE, scope)
    }
    if (kind < 23) return this.#write(client, `sql ${namespace}`, value, sqlPut(namespace, value))
    if (kind < 25) return this.#write(client, `sql ${namespace}`, value, withMessage(namespace, value))
    if (kind < 28) return this.#write(client, `kv ${namespace} ${KEY}`, value, kvPut(namespace, KEY, value))
    if (kind < 29) return this.#putExpiring(client, namespace, value, prng.between(50, 500))
    if (kind < 30)
      return this.#write(client, `sql ${SYSTEM_NAMESPACE}`, value, sqlPut(SYSTEM_NAMESPACE, value))
    const branch = { from: TEMPLATE, replace: true }
    return this.#write(client, `sql ${namespace}`, TEMPLATE, { kind: 'branch', namespace, branch })
  }

  drawLast(client: string): readonly ReadOperation[] {
    return NAMESPACES.flatMap((namespace) => [
      this.#select(`${client} sql ${namespace}`, namespace),
      this.#get(`${client} kv ${namespace}`, namespace, KEY),
    ])
  }

  judge(): number {
    const history = this.#recorder.history()
    return judged('history of tenants', checkLinearizability(kvMap, history, { stepsMax: STEPS_MAX }))
  }

  #select(client: string, namespace: string, scope = sqlScope(namespace)): ReadOperation {
    return this.#read(client, `sql ${namespace}`, scope, async ({ sql }) => {
      const [result] = await sql.query(namespace, [statement('SELECT value FROM register')])
      if (result?.kind === 'rows') return result.values[0]?.[0] ?? null
      return result?.kind === 'error' && result.message.includes('no such table') ? null : unexpected(result)
    })
  }

  #get(client: string, namespace: string, key: string): ReadOperation {
    return this.#read(client, `kv ${namespace} ${key}`, keysScope(namespace), async ({ kv }) => {
      const entry = await kv.get(namespace, bytes(key))
      return entry === undefined ? null : Buffer.from(entry.value).toString()
    })
  }

  #read(client: string, key: string, scope: ReadScope, read: ReadOperation['read']): ReadOperation {
    const open = this.#recorder.invoke(client, { type: 'get', key })
    return { type: 'read', scope, read, ok: (value) => open.ok(value as KvOutput), fail: () => open.fail() }
  }

  /** Expiry counts as a deletion that may happen at any later time, but only once. */
  #putExpiring(client: string, namespace: string, key: string, ttlMs: number): WriteOperation {
    this.#expiring = { namespace, key }
    const name = `kv ${namespace} ${key}`
    this.#recorder.invoke(`expiry of ${key}`, { type: 'delete', key: name }).unknown()
    return this.#write(client, name, key, kvPut(namespace, key, key, ttlMs))
  }

  #write(client: string, key: string, value: string, body: WriteBody): WriteOperation {
    const open = this.#recorder.invoke(client, { type: 'put', key, value })
    return {
      type: 'write',
      body,
      ok: (answer) => {
        if (answer.kind === 'forgotten') return open.unknown()
        const isApplied =
          answer.kind === 'sql'
            ? answer.results.every(({ kind }) => kind !== 'error')
            : answer.kind === 'kv' && answer.result.kind === 'applied'
        return isApplied ? open.ok(null) : unexpected(answer)
      },
      fail: () => open.fail(),
      unknown: () => open.unknown(),
    }
  }
}

function sqlPut(namespace: string, value: string): Extract<WriteBody, { kind: 'sql' }> {
  return sqlBody(namespace, [
    statement('CREATE TABLE IF NOT EXISTS register (id INTEGER PRIMARY KEY, value)'),
    statement('REPLACE INTO register VALUES (1, ?)', value),
  ])
}

function withMessage(namespace: string, value: string): WriteBody {
  const orKeep = { count: 4, ageMs: undefined, bytes: 1_000 }
  const append = { kind: 'append', stream: 'outbox', data: bytes(value), orKeep } as const
  return { ...sqlPut(namespace, value), messages: { namespace, operations: [append] } }
}

function kvPut(namespace: string, key: string, value: string, ttlMs?: number): WriteBody {
  const put = { kind: 'put', key: bytes(key), value: bytes(value), ttlMs } as const
  return { kind: 'kv', kv: { namespace, operations: [put] } }
}

function bytes(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text))
}
