/**
 * A sync client's offline writes. On the wire, they are one SQL request with all their statements, plus a statement
 * count for each write.
 */
import { DebrosError } from '../base/index.ts'
import type { DeviceUpload, SqlStatement, WriteEffects } from '../sql/index.ts'

/** A sync client's writes, in order. Each write is a transaction with its own outcome. */
export interface DeviceWrites {
  readonly device: string
  /** The caller who made the writes. Any other caller is rejected with `REPLICA_OWNER_OTHER`. @default any */
  readonly owner?: string
  /**
   * The number of the last write whose outcome the client knows. The cluster discards its records of rejected writes up
   * to this number.
   */
  readonly known: number
  readonly writes: readonly DeviceWrite[]
}

/** A transaction made on a local replica. */
export interface DeviceWrite {
  /**
   * The write's sequence number, from 1. The cluster applies each write once, in this order. Write 1 has no statements:
   * it registers the sync client, and must be confirmed before any other write is sent.
   */
  readonly number: number
  /**
   * The sequence number of the write that this one follows. Set it to skip over writes that the cluster has lost.
   * @default number - 1
   */
  readonly after?: number
  /** When the write was applied locally, in milliseconds since the epoch. */
  readonly timeMs: number
  /** 16 random bytes that seed all random values of the write, including generated primary keys. */
  readonly seed: Uint8Array
  /** SELECT, INSERT, UPDATE and DELETE only. */
  readonly statements: readonly SqlStatement[]
  /**
   * The write's effects on the local replica, and the subset of rows and columns that the replica syncs. Used to
   * validate the write when the cluster applies it. @default effects are not checked
   */
  readonly effects?: WriteEffects | undefined
}

interface DeviceRequest {
  readonly device: DeviceUpload
  readonly statements: readonly SqlStatement[]
}

/**
 * Combines a sync client's writes into one request. `owner` is the caller that owns the sync client; clients may omit
 * it.
 */
export function deviceRequestOf({ device: id, known, writes }: DeviceWrites, owner = ''): DeviceRequest {
  const batch = writes.map(({ number, after = number - 1, timeMs, seed, statements, effects }) => {
    const json = effects === undefined ? undefined : { effects: JSON.stringify(effects) }
    return { number, after, timeMs, seed, count: statements.length, ...json }
  })
  return {
    device: { id, owner, known, writes: batch },
    statements: writes.flatMap((write) => write.statements),
  }
}

export function deviceWritesOf({ device, statements }: DeviceRequest): DeviceWrites {
  let from = 0
  const writes = device.writes.map(({ count, effects, ...write }) => {
    const own = statements.slice(from, from + count)
    from += count
    return { ...write, statements: own, ...(effects !== undefined && { effects: effectsOf(effects) }) }
  })
  return { device: device.id, known: device.known, writes }
}

/** Parses a write's effects. Their fields are validated later, when the write is applied. */
function effectsOf(json: string): WriteEffects {
  try {
    const effects: WriteEffects = JSON.parse(json)
    JSON.stringify(effects) // throws on very deep nesting, which JSON.parse accepts
    return effects
  } catch {
    throw new DebrosError('REQUEST_INVALID', 'invalid offline writes: their effects must be JSON')
  }
}
