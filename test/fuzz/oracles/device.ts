/** A sync client: runs each write on its own copy first, and sends the effects along, for the cluster to compare. */
import { NEWEST_LEVEL } from '../../../src/base/index.ts'
import { tagOf, WriteRun } from '../../../src/sql/conflicts/write-run.ts'
import type { SqlCommand, SqlEngine } from '../../../src/sql/index.ts'
import { NAMESPACE, restoreInto, snapshotOf, TIME_MS } from '../../unit/sql/support.ts'
import { AMPLE_STEPS, type Request, type Setup, statementsOf } from '../script.ts'
import { newEngine } from './replica.ts'

type Body = Pick<SqlCommand, 'statements' | 'device' | 'mode' | 'transaction'>

export class Device {
  readonly #copy: SqlEngine
  readonly #origins = new Map<number, string>()
  #writes = 0

  constructor(setup: Setup) {
    this.#copy = newEngine(setup)
  }

  /** Each write comes from a new client, so that rejections do not pile up. Its registration must be an entry of its own. */
  entriesFor(request: Request, cluster: SqlEngine): [registration: Body, write: Body] {
    if (!request.isStale || this.#writes === 0) restoreInto(this.#copy, snapshotOf(cluster))
    const seed = new Uint8Array(16).fill(++this.#writes)
    const statements = statementsOf(request)
    const client = { id: Buffer.from(seed).toString('hex'), owner: request.caller?.id ?? 'owner', known: 0 }
    const first = { number: 1, after: 0, timeMs: TIME_MS, seed, count: 0 }
    const effects = JSON.stringify({ ...this.#runLocally(request, seed), parts: request.parts })
    const second = { ...first, number: 2, after: 1, count: statements.length, effects }
    const common = { mode: 'execute', transaction: true } as const
    return [
      { ...common, statements: [], device: { ...client, writes: [first] } },
      { ...common, statements, device: { ...client, writes: [second] } },
    ]
  }

  #runLocally(request: Request, seed: Uint8Array) {
    const write = new WriteRun({ origins: this.#origins })
    const command: SqlCommand = {
      ...{ namespace: NAMESPACE, mode: 'execute', transaction: true, featureLevel: NEWEST_LEVEL },
      ...{ timeMs: TIME_MS, seed: 0, deviceSeed: { bytes: seed }, stepsMax: AMPLE_STEPS },
      statements: statementsOf(request),
      scope: { parts: request.parts ?? [], caller: request.caller, write },
    }
    this.#copy.apply([{ index: 1_000 + this.#writes, command, wantResults: false }])
    for (const key of write.keys) this.#origins.set(key, tagOf(seed))
    return write.effects
  }
}
