/**
 * Several namespaces, whose reads only wait for their own scope while the SQL machine is slow. Each has a register in SQL
 * and one in the key-value store. Writes exceed limits, branches replace databases, keys expire, namespaces are deleted,
 * and they share a register in `_system`. All of them must be linearizable.
 */
import { type Prng, SYSTEM_NAMESPACE } from '../../../src/base/index.ts'
import { keysScope, sqlScope } from '../../../src/cluster/index.ts'
import type { ReadScope } from '../../../src/raft/index.ts'
import { HistoryRecorder } from '../../checkers/history.ts'
import { checkLinearizability } from '../../checkers/linearizability.ts'
import { type KvInput, type KvOutput, kvMap } from '../../checkers/models.ts'
import type { RealMachines } from './machine.ts'
import type { WriteBody } from './requests.ts'
import { sqlBody, statement } from './sql-body.ts'
import { Violation } from './violation.ts'
import {
  type ClientOperation,
  judged,
  type ReadOperation,
  unexpected,
  type Workload,
  type WriteOperation,
} from './workload.ts'

const KEPT = 'a'
const NAMESPACES = [KEPT, 'b']
/** After this many operations, another namespace is the one to be deleted. */
const DOOMED_OPERATIONS = 60
/** The origin of all branches. Its name is also its value. */
const TEMPLATE = 'template'
const KEY = 'register'
const FOLLOW_UP_READS = 6
const SHARED = `sql ${SYSTEM_NAMESPACE}`
const STEPS_MAX = 2_000_000

export class TenantWorkload implements Workload {
  readonly setup = sqlPut(TEMPLATE, TEMPLATE)
  readonly #recorder: HistoryRecorder<KvInput, KvOutput>
  readonly #happened: (what: string) => void
  /** The newest key with a TTL. */
  #expiringKey = 'none yet'
  /** Registers of namespaces whose deletion was acknowledged. */
  readonly #deleted = new Set<string>()
  /** The index of each register's last acknowledged write. */
  readonly #written = new Map<string, number>()
  /** Deletions and branches are rare, so the next operations read their namespace, while some nodes still lag. */
  readonly #toRead: string[] = []
  #values = 0

  constructor(now: () => number, happened: (what: string) => void) {
    this.#happened = happened
    this.#recorder = new HistoryRecorder({ now })
  }

  draw(client: string, prng: Prng): ClientOperation {
    const replaced = this.#toRead.pop()
    if (replaced !== undefined) return this.#select(client, replaced)
    const namespace = prng.chance(0.6) ? prng.pick(NAMESPACES) : this.#doomed
    const value = `${client}.${++this.#values}`
    const kind = prng.between(0, 40)
    if (kind < 10) return this.#select(client, namespace)
    if (kind < 16) return this.#get(client, namespace, KEY)
    if (kind < 19) return this.#get(client, KEPT, this.#expiringKey)
    if (kind < 21) {
      const scope = prng.pick([sqlScope, keysScope])(namespace)
      return this.#select(client, SYSTEM_NAMESPACE, scope)
    }
    const register = `sql ${namespace}`
    if (kind < 24) return this.#write(client, register, value, sqlPut(namespace, value))
    if (kind < 27) return this.#write(client, register, value, limited(namespace, value, prng))
    if (kind < 29) return this.#write(client, register, value, withMessage(namespace, value))
    if (kind < 33) return this.#write(client, `kv ${namespace} ${KEY}`, value, kvPut(namespace, KEY, value))
    if (kind < 34) return this.#putExpiring(client, value, prng.between(50, 500))
    if (kind < 36) return this.#write(client, SHARED, value, sqlPut(SYSTEM_NAMESPACE, value))
    if (kind < 38) return this.#deleteDoomed(client)
    const branch = { from: TEMPLATE, replace: true }
    return this.#write(client, register, TEMPLATE, { kind: 'branch', namespace, branch })
  }

  /** Clients keep using it for a while after its deletion. */
  get #doomed(): string {
    return `doomed-${Math.floor(this.#values / DOOMED_OPERATIONS)}`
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

  /** A read that comes too early does not always return a stale value, so the applied index is checked, too. */
  #read(
    client: string,
    key: string,
    scope: ReadScope,
    read: (machines: RealMachines) => Promise<unknown>,
  ): ReadOperation {
    const open = this.#recorder.invoke(client, { type: 'get', key })
    const [own = 0, shared = 0] = [this.#written.get(key), this.#written.get(SHARED)]
    return {
      type: 'read',
      scope,
      read: (machines, applied) => {
        const ownApplied = key.startsWith('kv') ? Math.max(applied, machines.kv.appliedIndex) : applied
        if (ownApplied >= own && applied >= shared) return read(machines)
        const message = `${key} is read at ${ownApplied}; it was written at ${own}, and _system at ${shared}`
        throw new Violation('linearizable read', message)
      },
      ok: (value) => open.ok(value as KvOutput),
      fail: () => open.fail(),
    }
  }

  /** Expiry counts as a deletion that may happen at any later time, but only once. */
  #putExpiring(client: string, key: string, ttlMs: number): WriteOperation {
    this.#expiringKey = key
    const name = `kv ${KEPT} ${key}`
    this.#recorder.invoke(`expiry of ${key}`, { type: 'delete', key: name }).unknown()
    return this.#write(client, name, key, kvPut(KEPT, key, key, ttlMs))
  }

  #acknowledged(key: string, index: number): void {
    this.#written.set(key, Math.max(index, this.#written.get(key) ?? 0))
  }

  #deleteDoomed(client: string): WriteOperation {
    const namespace = this.#doomed
    const registers = [`sql ${namespace}`, `kv ${namespace} ${KEY}`]
    const opens = registers.map((key) => this.#recorder.invoke(`${client} ${key}`, { type: 'delete', key }))
    return {
      type: 'write',
      body: { kind: 'delete-namespace', namespace },
      // Whether this attempt left the tombstone or met it, the namespace is empty now.
      ok: (answer) => {
        this.#happened('namespace deleted')
        if (answer.kind === 'sql') {
          for (const key of registers) this.#acknowledged(key, answer.index)
          this.#toRead.push(...Array(FOLLOW_UP_READS).fill(namespace))
        }
        for (const key of registers) this.#deleted.add(key)
        for (const open of opens) open.ok(null)
      },
      fail: () => {
        for (const open of opens) open.fail()
      },
      unknown: () => {
        for (const open of opens) open.unknown()
      },
    }
  }

  #write(client: string, key: string, value: string, body: WriteBody): WriteOperation {
    const open = this.#recorder.invoke(client, { type: 'put', key, value })
    const wasDeleted = this.#deleted.has(key)
    const isLimited = body.kind === 'sql' && body.sql.countsWork === true
    return {
      type: 'write',
      body,
      ok: (answer) => {
        if (answer.kind === 'deleted') this.#happened('write met a tombstone')
        if (wasDeleted) return answer.kind === 'deleted' ? open.fail() : unexpected(answer)
        // An earlier attempt may have been applied.
        if (answer.kind === 'forgotten' || answer.kind === 'deleted') return open.unknown()
        const isApplied =
          answer.kind === 'sql'
            ? answer.results.every(({ kind }) => kind !== 'error')
            : answer.kind === 'kv' && answer.result.kind === 'applied'
        if (isLimited) this.#happened(isApplied ? 'write within its limits' : 'write exceeded a limit')
        if (!isApplied) return isLimited ? open.fail() : unexpected(answer)
        this.#acknowledged(key, answer.index)
        if (body.kind === 'branch') this.#toRead.push(...Array(FOLLOW_UP_READS).fill(body.namespace))
        return open.ok(null)
      },
      fail: () => open.fail(),
      unknown: () => open.unknown(),
    }
  }
}

/** Its work, values and growth are random, and near its limits. A replica that decides differently shows another value. */
function limited(namespace: string, value: string, prng: Prng): WriteBody {
  const { sql } = sqlPut(namespace, value)
  const statements = [
    ...sql.statements,
    statement('CREATE TABLE IF NOT EXISTS ballast (data)'),
    statement('INSERT INTO ballast VALUES (hex(randomblob(abs(random() % 6000))))'),
    statement("SELECT sum(instr(data, 'ABCD')) FROM (SELECT data FROM ballast ORDER BY data)"),
  ]
  const limits = prng.pick([
    { stepsMax: prng.between(100, 10_000) },
    { valueBytesMax: 6_000 },
    { databaseBytesMax: prng.between(0, 40_000) },
  ])
  return { kind: 'sql', sql: { ...sql, statements, countsWork: true, ...limits } }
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
