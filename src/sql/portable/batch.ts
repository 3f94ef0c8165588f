/**
 * A batch is a list of steps, each one SQL statement with an optional condition. It runs as if on a dedicated SQLite
 * connection, whose state the caller keeps between batches. Interactive transactions and libSQL's protocol use batches.
 */
import type { SqlErrorDetails } from '../../base/index.ts'
import type { SqlParameter, SqlStatement } from './sql-parameters.ts'

/**
 * A condition for running a step, as in libSQL's Hrana protocol. `step` is the position of an earlier step. If that
 * step was skipped, both `ok` and `error` are false.
 */
export type StepCondition =
  | { readonly type: 'ok' | 'error'; readonly step: number }
  | { readonly type: 'not'; readonly cond: StepCondition }
  | { readonly type: 'and' | 'or'; readonly conds: readonly StepCondition[] }
  | { readonly type: 'is_autocommit' }

/** Exactly one SQL statement. If it fails, later steps still run unless their conditions say otherwise. */
export interface BatchStep extends SqlStatement {
  /** The condition under which the step runs. @default the step always runs */
  readonly condition?: StepCondition | undefined
  /** Whether to include the step's rows in its result. @default true */
  readonly wantsRows?: boolean | undefined
}

/** The connection state that persists between transactions. It comes from the caller, so it is untrusted. */
export interface SessionState {
  readonly lastInsertId: bigint
  readonly changes: bigint
  readonly totalChanges: bigint
  /**
   * The PRAGMAs that were set, by lower-case name. `strict_quotes` selects the behaviour of a libSQL stream
   * (docs/libsql.md). Its main effect is that an unknown double-quoted identifier is an error rather than a string
   * literal.
   */
  readonly settings: Readonly<Record<string, number>>
}

export const NEW_SESSION: SessionState = { lastInsertId: 0n, changes: 0n, totalChanges: 0n, settings: {} }

/**
 * Begins a dry-run transaction. Because it cannot commit, it needs no write lease, and neither delays writers nor
 * conflicts with them.
 */
export const BEGIN_REHEARSAL = 'SAVEPOINT debros_rehearsal'
/**
 * Lists the `table`, `action` and `problem` of each rule that does not compile. Must be the only step of its batch, in
 * a transaction begun with {@link BEGIN_REHEARSAL}.
 */
export const RULE_CHECK = 'PRAGMA debros_rule_check'

/** Begins a statement that may fail as part of a check, so that the console does not list it as a failed request. */
export const PROBE_COMMENT = '/* debros probe */ '

export interface SqlBatch {
  readonly steps: readonly BatchStep[]
  readonly state: SessionState
}

/** A `StepsPlan` of `proto/steps.proto`, or JSON if it was made at feature level 5. See `../batches/plan.ts`. */
export type EncodedPlan = Uint8Array | string

/** Like `SqlValue`, but a REAL that is a whole number is `{ real }`. */
export type TypedValue = Exclude<SqlParameter, boolean>

export interface ResultColumn {
  readonly name: string
  /** The column's type as written in the table's definition. Undefined for expressions. */
  readonly declaredType: string | undefined
}

export interface StepError {
  readonly kind: 'error'
  /**
   * SQLite's primary result code, such as `SQLITE_CONSTRAINT`, or one of `SQL_PARSE_ERROR`, `SQL_NO_STATEMENT`,
   * `SQL_MANY_STATEMENTS` and `ARGS_INVALID`, or the code of a `DebrosError`. With `SQLITE_BUSY`, nothing was applied.
   */
  readonly code: string
  readonly message: string
  /** Structured details of a SQL error. Absent for other errors, and sometimes for SQL errors before feature level 6. */
  readonly details?: SqlErrorDetails | undefined
}

export type StepResult =
  | { readonly kind: 'skipped' }
  | StepError
  | {
      readonly kind: 'done'
      readonly columns: readonly ResultColumn[]
      readonly values: readonly (readonly TypedValue[])[]
      /** Rows changed by this statement: 0 for reads and schema changes. */
      readonly rowsAffected: number
      /** The last inserted rowid. Undefined for statements that only read. */
      readonly lastInsertId: bigint | undefined
    }

export interface BatchOutcome {
  /** One for each step. */
  readonly results: readonly StepResult[]
  readonly state: SessionState
}

export interface StatementDescription {
  readonly kind: 'description'
  /** Parameter names, including their prefixes. Undefined for `?`. */
  readonly parameters: readonly (string | undefined)[]
  readonly columns: readonly ResultColumn[]
  readonly isExplain: boolean
  readonly isReadOnly: boolean
}

export function parseDescription(json: string): StatementDescription | StepError {
  // Restore the undefined values that JSON lost: such parameter names became null, and such types were omitted.
  const found: StatementDescription | StepError = JSON.parse(json)
  if (found.kind === 'error') return found
  const columns = found.columns.map(({ name, declaredType }) => ({ name, declaredType }))
  return { ...found, columns, parameters: found.parameters.map((name) => name ?? undefined) }
}

/** Evaluates a step's condition against the `results` of the preceding steps. */
export function isMet(
  condition: StepCondition | undefined,
  results: readonly Pick<StepResult, 'kind'>[],
  isAutocommit: boolean,
): boolean {
  const holds = (one: StepCondition): boolean => isMet(one, results, isAutocommit)
  switch (condition?.type) {
    case undefined:
      return true
    case 'ok':
      return results[condition.step]?.kind === 'done'
    case 'error':
      return results[condition.step]?.kind === 'error'
    case 'not':
      return !holds(condition.cond)
    case 'and':
      return condition.conds.every(holds)
    case 'or':
      return condition.conds.some(holds)
    case 'is_autocommit':
      return isAutocommit
  }
}
