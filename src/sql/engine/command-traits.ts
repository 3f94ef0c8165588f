/** Properties of a command that follow from its SQL texts. */
import { FIRST_LEVEL } from '../../base/index.ts'
import { hasSettings } from '../batches/plan.ts'
import { REPLACE } from '../changes/change-recorder.ts'
import type { ExecutionLimit } from '../sqlite/execution-guard.ts'
import { deviceStatementSeed, statementSeed } from '../sqlite/random.ts'
import type { AnalysisCache, Texts } from '../text/analysis-cache.ts'
import { reportsOnConnection } from '../text/sql-filter.ts'
import type { SqlCommand, SqlStatement } from '../types.ts'

type Inspected = Pick<SqlCommand, 'statements' | 'batch' | 'caller' | 'featureLevel'>

export interface CommandTraits {
  /**
   * Why the whole command is rejected. In batches, and at the first feature level, statements are rejected individually
   * instead.
   */
  readonly refusal: string | undefined
  /** Whether the command needs a dedicated connection from its first statement to its last. */
  readonly usesSession: boolean
  /** Whether the command is a batch that begins transactions or savepoints. That alone needs no dedicated connection. */
  readonly usesTransactions: boolean
  readonly reshapes: boolean
  /** Whether the command has `PRAGMA optimize`, which may change statistics. */
  readonly optimizes: boolean
  /** Whether the results would depend on the connection's history. */
  readonly inspectsConnection: boolean
  /** Whether the command may change row-level security rules. */
  readonly writesRules: boolean
}

export function traitsOf(command: Inspected, analyses: Texts): CommandTraits {
  const isBatch = command.batch !== undefined
  const isFirstLevel = (command.featureLevel ?? FIRST_LEVEL) === FIRST_LEVEL && !isBatch
  let refusal: string | undefined
  let usesSession = hasSettings(command)
  let usesTransactions = false
  let reshapes = false
  let optimizes = false
  let inspectsConnection = false
  let writesRules = false
  for (const { sql } of command.statements) {
    const text = analyses.get(sql)
    const session = isBatch && text.segments[0]?.session
    if (!isBatch) refusal ??= text.refusal
    if (session === 'transaction' || session === 'savepoint') usesTransactions = true
    else usesSession ||= text.usesSession
    // A batch that writes row-level security rules may change the schema, because adding the first rule creates the
    // rules table.
    reshapes ||= text.segments.some((segment) => segment.reshapes) || (isBatch && text.writesRules)
    optimizes ||= text.usesSession && text.segments.some((segment) => segment.session === 'optimize')
    inspectsConnection ||= !text.isPlainWrite && text.segments.some(reportsOnConnection)
    writesRules ||= text.writesRules
  }
  const traits = {
    refusal,
    usesSession,
    usesTransactions,
    reshapes,
    optimizes,
    inspectsConnection,
    writesRules,
  }
  // Restricted callers cannot use the session, nor change tables.
  if (command.caller !== undefined)
    return { ...traits, usesSession: false, reshapes: false, inspectsConnection: false, writesRules: false }
  return isFirstLevel ? { ...traits, refusal: undefined, usesSession: false } : traits
}

/** Whether a statement only changes a setting of its connection. */
export function onlySets({ sql }: SqlStatement, analyses: AnalysisCache): boolean {
  const { segments } = analyses.get(sql)
  return segments.every(({ session }) => session === 'setting' || session === 'tuning')
}

export function limitOf({ stepsMax = 0 }: SqlCommand): { readonly limit?: ExecutionLimit } {
  return stepsMax > 0 ? { limit: { kind: 'steps', steps: stepsMax } } : {}
}

/** Whether a statement may use the REPLACE conflict clause. Can give false positives. */
export function mayReplace({ statements }: SqlCommand): boolean {
  return statements.some(({ sql }) => REPLACE.test(sql))
}

type Seeds = (statement: number, segment: number) => Uint32Array

/** The seeds for each statement of a command, and for the primary keys that it generates. */
export function seedsOf({ seed, salt, deviceSeed }: Pick<SqlCommand, 'seed' | 'salt' | 'deviceSeed'>): {
  readonly seed: Seeds
  readonly keys?: Seeds
} {
  const own: Seeds = (statement, segment) => statementSeed(seed, statement, segment, salt)
  if (deviceSeed === undefined) return { seed: own }
  const { bytes, isForAll = true } = deviceSeed
  const keys: Seeds = (statement, segment) => deviceStatementSeed(bytes, statement, segment)
  return { seed: isForAll ? keys : own, keys }
}
