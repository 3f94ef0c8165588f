/**
 * Describes a log entry that cannot be applied, and builds its replacement. That has the same index, term and request id,
 * and only records an error. So a retry of the request gets that error, instead of stopping the nodes again.
 * If the entry holds several queued requests or offline writes, the replacement keeps all but the part that has failed.
 */
import { FIRST_LEVEL } from '../../base/index.ts'
import type { Entry } from '../../raft/index.ts'
import { encodeSqlEntry, partCountsOf, type SqlCommand, SqlEntryDecoder } from '../../sql/index.ts'
import { VISITOR } from '../../sql/portable/index.ts'
import { type Command, decodeCommand, encodeCommand, readCommand, WHOLE } from '../codec/command-codec.ts'
import { effectsOf } from '../state-machine/effects.ts'

/**
 * What has been skipped of one entry, in order, since a replacement can fail too. Each item is the number of a part, or
 * {@link WHOLE}. A second `WHOLE` leaves an empty entry.
 */
export type Skips = readonly number[]
export { WHOLE }
/** Skips nothing, but applies each queued request on its own, which shows the one that fails outside its statements. */
export const SPLIT = 0xffff_ffff

export interface SkippedPosition {
  readonly index: number
  /** A recovery can reuse an index, but with another term. @default any */
  readonly term?: number
  readonly skips: Skips
}

/** Empty for an entry as it was proposed. */
export function skipsOf({ kind, data }: Entry): Skips {
  return kind === 'command' ? skipsIn(decodeCommand(data)) : []
}

function skipsIn(command: Command): Skips {
  return command.kind === 'skipped' ? command.skips : []
}

/** Whether this is the entry at that position, and lacks some of its skips. */
export function isAt(entry: Entry, { index, term = entry.term, skips }: SkippedPosition): boolean {
  return entry.index === index && entry.term === term && skipsOf(entry).length < skips.length
}

/** Whether the entry holds several queued requests or offline writes. */
export function hasParts({ data }: Entry): boolean {
  const command = requestIn(decodeCommand(data))
  return command.kind === 'sql' && partCountsOf(command.sql).length > 1
}

/** What to skip of an entry that has failed in `part`. Undefined if it has several parts, and none is to blame. */
export function nextSkipOf(entry: Entry, part: number | undefined): number | undefined {
  if (!hasParts(entry)) return WHOLE
  const command = decodeCommand(entry.data)
  if (part !== undefined && !skipsIn(command).includes(part)) return part
  return command.kind === 'sql' && command.sql.parts !== undefined ? SPLIT : undefined
}

/** Completes "continue …". */
export function describeSkip(skip: number | undefined): string {
  if (skip === SPLIT) return 'with each of these writes on its own'
  return `without ${skip === undefined ? 'all of these writes' : skip === WHOLE ? 'the entry' : 'that one write'}`
}

/** Whether the entry stores outbox messages if its SQL succeeds. */
export function hasMessages({ kind, data }: Entry): boolean {
  return kind === 'command' && decodeCommand(data).kind === 'sql-with-messages'
}

/** Whether any part of the entry goes to the key-value store. That does not depend on the feature level. */
export function changesKv(entry: Entry): boolean {
  return entry.kind === 'command' && effectsOf(entry, readCommand(entry.data), FIRST_LEVEL).kv !== undefined
}

/** Whether the entry changes nothing but databases. */
export function isOnlySql({ kind, data }: Entry): boolean {
  return kind === 'command' && ['sql', 'load'].includes(decodeCommand(data).kind)
}

/** Undefined if this version cannot read the entry. It then comes from a later version, and must not be skipped. */
export function describeEntry({ kind, data }: Entry, part?: number): string | undefined {
  try {
    return kind === 'command' ? describe(requestIn(decodeCommand(data)), part) : undefined
  } catch {
    return undefined
  }
}

function describe(command: Command, part: number | undefined): string {
  const of = (what: string, namespace: string): string => `${what} in the namespace ${namespace}`
  switch (command.kind) {
    case 'sql': {
      const { namespace, caller } = command.sql
      const who = caller ? `the caller ${JSON.stringify(caller.id ?? VISITOR)}` : 'an unrestricted caller'
      return of(`${describeSql(command.sql, part)} of ${who}`, namespace)
    }
    case 'load':
      return of('an import, a branch or a large request', command.load.namespace)
    case 'kv':
      return of('a key-value write', command.kv.namespace)
    case 'streams':
      return of('a write to a durable topic', command.streams.namespace)
    case 'namespace':
      return `a change of the namespace ${command.change.namespace}`
    case 'skipped':
      return 'the replacement of a skipped entry'
    default:
      return `the cluster's own ${command.kind} entry`
  }
}

function describeSql(command: SqlCommand, part: number | undefined): string {
  const [parts, statements] = [partCountsOf(command).length, command.statements.length]
  if (parts <= 1) return statements > 1 ? `${statements} SQL statements` : 'SQL'
  const all = `${parts} ${command.device ? 'offline' : 'queued'} writes`
  return part === undefined ? all : `number ${part} of ${all}`
}

/** Unwraps a SQL request that comes with outbox messages, or of which only parts are skipped. */
function requestIn(command: Command): Command {
  if (command.kind === 'skipped' && command.sql && !command.skips.includes(WHOLE))
    return decodeCommand(command.sql)
  if (command.kind !== 'sql-with-messages') return command
  const { request, command: sql } = new SqlEntryDecoder().decode(command.entry)
  return { kind: 'sql', request, sql }
}

export function withoutSkipped(
  entries: readonly Entry[],
  skipped: readonly SkippedPosition[],
): readonly Entry[] {
  if (skipped.length === 0) return entries
  const without = (entry: Entry, position: SkippedPosition): Entry => {
    const { index, term, kind, data } = entry
    if (kind !== 'command' || !isAt(entry, position)) return entry
    const command = position.skips.slice(skipsOf(entry).length).reduce(replacementOf, decodeCommand(data))
    return { index, term, kind, config: undefined, data: encodeCommand(command) }
  }
  return entries.map((entry) => skipped.reduce(without, entry))
}

function replacementOf(given: Command, skip: number): Command {
  const command = requestIn(given)
  const skips = [...skipsIn(given), skip]
  if (command.kind === 'sql' && skip !== WHOLE) return { kind: 'skipped', skips, sql: encodeCommand(command) }
  if (command.kind === 'kv' || command.kind === 'streams')
    return { kind: 'skipped', skips, request: command.request }
  if ((command.kind !== 'sql' && command.kind !== 'load') || command.request === undefined)
    return { kind: 'skipped', skips }
  // Only the engine has the rest of a large request, and with it the sync client to which it must report the rejection.
  if (command.kind === 'load' && command.load.step === 'commit' && command.load.content === 'request')
    return { kind: 'skipped', skips, sql: encodeCommand(command) }
  const sql = command.kind === 'sql' ? command.sql : { ...command.load, device: undefined }
  // It has no caller, because compiling the caller's rules may be what has failed.
  const { namespace, timeMs, featureLevel, device } = sql
  const empty: SqlCommand = {
    ...{
      namespace,
      timeMs,
      featureLevel,
      mode: 'execute',
      statements: [],
      transaction: false,
      seed: 0,
    },
    // A sync client resends its writes under new request ids, so they are rejected in its row of `debros_devices`.
    ...(device && { device: { ...device, writes: device.writes.map((write) => ({ ...write, count: 0 })) } }),
  }
  return { kind: 'skipped', skips, sql: encodeSqlEntry({ request: command.request, command: empty }) }
}
