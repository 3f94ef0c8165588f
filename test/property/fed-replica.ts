/** The state of a local replica that is fed by a real engine and feed, one step at a time. */
import { setImmediate as turn } from 'node:timers/promises'
import {
  type ReplicaEvent,
  replicaEventFromWire,
  replicaMessageToWire,
  replicaRequestFromWire,
  replicaRequestToWire,
} from '../../src/api/index.ts'
import { NEWEST_LEVEL } from '../../src/base/index.ts'
import { ReplicaState } from '../../src/client/replica/host/replica-state.ts'
import { FeedHistory } from '../../src/feeds/core/history.ts'
import { RowSource } from '../../src/feeds/rows/row-source.ts'
import { SchemaCache } from '../../src/feeds/rows/schema-cache.ts'
import { ReplicaFeed } from '../../src/feeds/sync/replica-feed.ts'
import { compileSqlite, SqlEngine, syncedEvents } from '../../src/sql/index.ts'
import { CrashingStorage } from '../sim/devices/crashing-storage.ts'
import { stmt } from './random-changes.ts'

const sqlite = compileSqlite()
const LOG = '0123abcd'

function valuesOf([result]) {
  if (result.kind !== 'rows') throw new Error(result.message)
  return result.values
}

export function startSource(definitions: readonly string[], { foreignKeys = false } = {}) {
  const engine = new SqlEngine({ binary: sqlite, elapsedMs: () => 0 })
  engine.useFeatureLevel(NEWEST_LEVEL, foreignKeys)
  let index = 0
  const applied = () => index
  const apply = (...texts: string[]) => {
    const statements = texts.map((sql) => stmt(sql))
    const command = { namespace: 'n', mode: 'execute', transaction: true, timeMs: 0, seed: 1 } as const
    const [outcome] = engine.apply([
      { index: ++index, command: { ...command, featureLevel: NEWEST_LEVEL, statements }, wantResults: true },
    ])
    return JSON.stringify(outcome, (_, value) => (typeof value === 'bigint' ? `${value}` : value))
  }
  const created = apply(...definitions)
  if (created.includes('"error"')) throw new Error(created)
  engine.followRows('n', index, 0)
  const sql = {
    queryAt: async (...args) => engine.queryAt(...args),
    rowHistory: async (...args) => engine.rowHistory(...args),
    async *readForReplica(namespace, read) {
      const pieces = []
      engine.readForReplica(namespace, read, (piece) => void pieces.push(piece))
      yield* pieces
    },
  }
  const schema = new SchemaCache({ sql, applied }, 'n')
  const source = new RowSource({ sql, applied, onEnded: () => {} }, 'n', syncedEvents)
  const history = new FeedHistory({ source, log: LOG })
  return {
    apply,
    query: (text: string) => valuesOf(engine.query('n', [stmt(text)])),
    async follow(request, caller) {
      history.applyThrough(index)
      await turn()
      await schema.refresh()
      return new ReplicaFeed({
        ...{ request, namespace: 'n', caller, sql, schema, applied, log: LOG },
        ...{ owner: '', check: () => {} },
        changes: async (watch) => history.subscribe({ since: index, ...watch }),
      })
    },
  }
}

export function startReplica(source, { tables, schema = [], caller = undefined }) {
  const storage = new CrashingStorage()
  const open = (what) => new ReplicaState({ storage: storage.open(), sqlite, owner: 'ann', ...what })
  let writes = 0
  const replica = {
    storage,
    state: open({ tables, schema }),
    query: (text: string) => valuesOf(replica.state.read([stmt(text)])),
    write: (text: string, id = `${++writes}`) => replica.state.write({ id, statements: [stmt(text)] }).stored,
    /** Crashes, and starts as another version of the app. */
    restart(what = {}) {
      storage.crash()
      replica.state = open({ tables, schema, ...what })
    },
    /** Subscribes until the replica is current, or `isLast`. Returns the events. */
    async subscribe(how = {}, isLast = ({ type }: ReplicaEvent) => type === 'live'): Promise<ReplicaEvent[]> {
      const events: ReplicaEvent[] = []
      const request = replicaRequestFromWire(replicaRequestToWire(replica.state.request(how)))
      for await (const message of await source.follow(request, caller)) {
        const event = replicaEventFromWire(replicaMessageToWire(message))
        if (event.type === 'reset') return [...events, ...(await replica.subscribe({ isCompared: true }))]
        events.push(event)
        replica.state.receive(event)
        if (isLast(event)) break
      }
      return events
    },
    /** Also loads missing tables. */
    async sync(how = {}, isLast = undefined): Promise<ReplicaEvent[]> {
      const events = await replica.subscribe(how, isLast)
      if (replica.state.hasAllTables || events.at(-1)?.type !== 'live') return events
      const side = await replica.loadSide(isLast)
      const isCut = side.length > 0 && side.at(-1)?.type !== 'live'
      return [...events, ...side, ...(isCut ? [] : await replica.sync())]
    },
    async loadSide(isLast = (_: ReplicaEvent) => false): Promise<ReplicaEvent[]> {
      const events: ReplicaEvent[] = []
      const request = replica.state.sideRequest()
      for await (const message of request ? await source.follow(request, caller) : []) {
        const event = replicaEventFromWire(replicaMessageToWire(message))
        events.push(event)
        replica.state.receiveSide(event)
        if (event.type === 'live' || isLast(event)) break
      }
      return events
    },
  }
  return replica
}

/** All rows in these events. */
export function rowsIn(events: readonly ReplicaEvent[]) {
  return events
    .flatMap((event) => (event.type === 'changes' ? event.changes : event.type === 'rows' ? [event] : []))
    .flatMap(({ rows }) => rows)
}
