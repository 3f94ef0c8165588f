/** A device and a cluster, without a network between them. */
import { expect } from 'vitest'
import { deviceRequestOf } from '../../../../src/api/index.ts'
import { NEWEST_LEVEL } from '../../../../src/base/index.ts'
import { MemoryFile } from '../../../../src/client/replica/device-storage.ts'
import { OptimisticView, type ViewContext } from '../../../../src/client/replica/host/optimistic-view.ts'
import { DeviceDisk } from '../../../../src/client/replica/host/replica-store.ts'
import type { ReplicaWrite } from '../../../../src/client/replica/host/write-queue.ts'
import { LocalDatabases } from '../../../../src/sql/embedded.ts'
import { deviceRowOf, type SqlResult } from '../../../../src/sql/index.ts'
import { binary, NAMESPACE, resultsOf, statementsOf, TestEngine, TIME_MS } from '../support.ts'

const DEVICE = 'a'.repeat(32)
export const databases = new LocalDatabases({
  binary,
  disk: new DeviceDisk(new MemoryFile()),
  cacheBytes: 2 ** 24,
})

export const rules = (table: string, given: Record<string, string> = {}): string =>
  `INSERT INTO debros_rules VALUES ${['read', 'insert', 'update', 'delete']
    .map((action) => `('${table}', '${action}', '${(given[action] ?? '1').replaceAll("'", "''")}')`)
    .join()}`

function valuesOf(result: SqlResult | undefined) {
  if (result?.kind !== 'rows') throw new Error(result?.kind === 'error' ? result.message : 'no rows')
  return result.values
}

/** A device and a cluster that start with the same rows. */
export class Pair {
  readonly cluster: TestEngine
  readonly view = new OptimisticView()
  readonly confirmed = databases.create()
  readonly context: ViewContext
  pending: ReplicaWrite[] = []
  #number = 1
  #index = 1_000
  /** Sent in place of the effects. */
  effectsJson: string | undefined
  limits = { featureLevel: NEWEST_LEVEL, stepsMax: 1e8 }

  constructor(setup: string[], context: ViewContext = {}, cluster = new TestEngine()) {
    this.cluster = cluster
    this.context = context
    this.others(...setup)
    this.arrive(...setup)
    this.#send([{ number: 1, timeMs: TIME_MS, seed: new Uint8Array(16), statements: [] }])
  }

  others(...statements: string[]): void {
    expect(this.cluster.execute(...statements).filter(({ kind }) => kind === 'error')).toEqual([])
  }

  arrive(...statements: string[]): void {
    this.confirmed.apply({ statements: statementsOf(statements), timeMs: 0, seed: 0 })
    this.view.invalidate()
  }

  write(...texts: string[]): readonly number[] {
    const number = this.#number + 1
    const write = { statements: statementsOf(texts), timeMs: TIME_MS, seed: new Uint8Array(16).fill(number) }
    const { results, effects } = this.view.add(this.confirmed, this.pending, { ...write, ...this.context })
    for (const result of results) if (result.kind === 'error') throw new Error(result.message)
    this.pending.push({ ...write, id: String(number), number: ++this.#number, effects } as ReplicaWrite)
    return effects.counts
  }

  shown(sql: string) {
    return valuesOf(this.view.read(this.confirmed, this.pending, statementsOf([sql]), this.context)[0])
  }

  rows(sql: string) {
    return valuesOf(this.cluster.query(sql)[0])
  }

  /** Sends each write alone, and acknowledges its outcome: a code, the cluster's counts if they differ, or 'done'. */
  sync(): unknown[] {
    return this.pending.splice(0).map((write) => {
      this.#send([write])
      const isOwn = ({ number }: { number: number }) => number === write.number
      return this.row.refused.find(isOwn)?.code ?? this.row.counts?.find(isOwn)?.counts ?? 'done'
    })
  }

  get row() {
    const [[owner, last, mark, refused]] = this.rows('SELECT owner, last, mark, refused FROM debros_devices')
    return deviceRowOf({ device: DEVICE, owner, last, mark, refused })!
  }

  #send(writes: Parameters<typeof deviceRequestOf>[0]['writes']): void {
    const request = deviceRequestOf({ device: DEVICE, known: writes[0].number - 1, writes })
    if (this.effectsJson !== undefined) Object.assign(request.device.writes[0], { effects: this.effectsJson })
    const command = {
      ...request,
      ...({ namespace: NAMESPACE, mode: 'execute', transaction: true, timeMs: TIME_MS, seed: 7 } as const),
      ...{ ...this.limits, caller: this.context.caller, countsWork: true },
    }
    const [outcome] = this.cluster.engine.apply([{ index: this.#index++, command, wantResults: true }])
    expect(valuesOf(resultsOf(outcome)[0])[0]).toEqual([writes[0].number, ''])
  }
}
