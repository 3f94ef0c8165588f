import { crc32 } from 'node:zlib'
import { NEWEST_LEVEL } from '../../../src/base/index.ts'
import type { RequestOutcome, RequestTag } from '../../../src/raft/dedup/index.ts'
import type { SqlEngineComponents, SqlEngineInit } from '../../../src/sql/engine/engine.ts'
import { spaceLimitsOf } from '../../../src/sql/engine/space-limits.ts'
import {
  compileSqlite,
  SqlEngine,
  type SqlMode,
  type SqlParameter,
  type SqlResult,
  type SqlStatement,
  type SqlWriteLimits,
} from '../../../src/sql/index.ts'
import type { RowCaller } from '../../../src/sql/portable/index.ts'

/** One instance is enough for all engines in a test file. */
export const binary = compileSqlite()

export const NAMESPACE = 'default'
export const TIME_MS = Date.UTC(2030, 0, 2, 3, 4, 5, 678)

export function stmt(
  sql: string,
  positional: readonly SqlParameter[] = [],
  named: Readonly<Record<string, SqlParameter>> = {},
): SqlStatement {
  return { sql, positional, named }
}

export type Statement = string | SqlStatement

export function statementsOf(statements: readonly Statement[]): SqlStatement[] {
  return statements.map((statement) => (typeof statement === 'string' ? stmt(statement) : statement))
}

/** The result without its time, which is different every time. Of an error, only the message: see `TestEngine.failure`. */
export function timeless(result: SqlResult): SqlResult {
  if (result.kind === 'error') return { kind: 'error', message: result.message }
  const { time, ...rest } = result
  if (!(time >= 0)) throw new Error(`a statement took ${time} seconds`)
  return rest as SqlResult // all members but `time` of one kind of result
}

export type SqlOutcome = RequestOutcome<readonly SqlResult[]>

/** The results of a request that was carried out. */
export function resultsOf(outcome: SqlOutcome | undefined): readonly SqlResult[] {
  if (outcome?.kind !== 'done') throw new Error(`not done: ${JSON.stringify(outcome)}`)
  return outcome.result
}

export function timelessOutcome(outcome: SqlOutcome): SqlOutcome {
  return outcome.kind === 'done' ? { ...outcome, result: outcome.result.map(timeless) } : outcome
}

/** A request with this name. At its first attempt, entries up to `since` were committed. */
export function tag(name: string, since = 0, timeMs = TIME_MS): RequestTag {
  return { id: name.padEnd(16, '.'), since, timeMs }
}

export interface ApplyOptions extends SqlWriteLimits {
  readonly mode?: SqlMode
  readonly transaction?: boolean
  readonly timeMs?: number
  readonly seed?: number
  readonly namespace?: string
  readonly stepsMax?: number
  readonly qualifyColumns?: boolean
  /** @default the newest */
  readonly featureLevel?: number
  readonly request?: RequestTag
  readonly wantResults?: boolean
  readonly caller?: RowCaller
}

/** Makes a checkpoint, and returns what the next process needs to start from it. */
export async function checkpointOf(engine: SqlEngine): Promise<Buffer> {
  const checkpoint = engine.checkpoint()
  while ((await checkpoint.persist()) !== undefined);
  const chunks: Uint8Array[] = []
  for (let chunk = checkpoint.next(); chunk !== undefined; chunk = checkpoint.next()) chunks.push(chunk)
  checkpoint.saved()
  checkpoint.release()
  return Buffer.concat(chunks)
}

/** An engine with one database, which handles one request at a time. */
export class TestEngine {
  engine: SqlEngine
  #index = 0

  constructor(init: SqlEngineInit = {}, components: Partial<SqlEngineComponents> = {}) {
    this.engine = new SqlEngine({ binary, ...components }, init)
  }

  apply(statements: readonly Statement[], options: ApplyOptions = {}): readonly SqlResult[] {
    return resultsOf(this.attempt(statements, options))
  }

  attempt(statements: readonly Statement[], options: ApplyOptions = {}): SqlOutcome {
    return timelessOutcome(this.#outcomeOf(statements, options))
  }

  /** The first error of a request, with its details. */
  failure(statements: readonly Statement[], options: ApplyOptions = {}) {
    const failed = resultsOf(this.#outcomeOf(statements, options)).find((result) => result.kind === 'error')
    return failed && { message: failed.message, ...failed.details }
  }

  #outcomeOf(statements: readonly Statement[], options: ApplyOptions): SqlOutcome {
    this.#index++
    const command = {
      namespace: options.namespace ?? NAMESPACE,
      mode: options.mode ?? 'execute',
      statements: statementsOf(statements),
      transaction: options.transaction ?? false,
      timeMs: options.timeMs ?? TIME_MS,
      seed: options.seed ?? this.#index,
      stepsMax: options.stepsMax ?? 0,
      qualifyColumns: options.qualifyColumns ?? false,
      featureLevel: options.featureLevel ?? NEWEST_LEVEL,
      caller: options.caller,
      countsWork: options.countsWork,
      isTrial: options.isTrial,
      isProvisional: options.isProvisional,
      valueBytesMax: options.valueBytesMax,
      ...spaceLimitsOf(options),
    }
    const { request, wantResults = true } = options
    const [outcome] = this.engine.apply([{ index: this.#index, command, request, wantResults }])
    return outcome as SqlOutcome // one for one item
  }

  execute(...statements: Statement[]): readonly SqlResult[] {
    return this.apply(statements)
  }

  request(...statements: Statement[]): readonly SqlResult[] {
    return this.apply(statements, { mode: 'request' })
  }

  query(...statements: Statement[]): SqlResult[] {
    return this.read(statements)
  }

  read(statements: readonly Statement[], options?: Parameters<SqlEngine['query']>[2]): SqlResult[] {
    return this.engine.query(NAMESPACE, statementsOf(statements), options).map(timeless)
  }

  /** The rows of a query, which must return rows. */
  rows(sql: string, ...positional: SqlParameter[]): readonly (readonly unknown[])[] {
    const [result] = this.query(stmt(sql, positional))
    if (result?.kind !== 'rows') throw new Error(`no rows: ${JSON.stringify(result)}`)
    return result.values
  }

  /** The first column of the first row. */
  value(sql: string, ...positional: SqlParameter[]): unknown {
    return this.rows(sql, ...positional)[0]?.[0]
  }

  classify(...statements: Statement[]): boolean[] {
    return this.engine.classify(NAMESPACE, statementsOf(statements))
  }

  snapshot(): Buffer {
    return snapshotOf(this.engine)
  }

  digest(): string {
    return digestOf(this.engine)
  }
}

export function snapshotOf(engine: SqlEngine): Buffer {
  const snapshot = engine.snapshot()
  const chunks: Uint8Array[] = []
  for (let chunk = snapshot.next(); chunk !== undefined; chunk = snapshot.next()) chunks.push(chunk)
  snapshot.release()
  return Buffer.concat(chunks)
}

export function digestOf(engine: SqlEngine): string {
  const digest = engine.digest()
  try {
    for (;;) {
      const hex = digest.step()
      if (hex !== undefined) return hex
    }
  } finally {
    digest.release()
  }
}

export function restoreInto(engine: SqlEngine, bytes: Uint8Array): void {
  const restore = engine.restore()
  restore.push(bytes)
  restore.finish()
}

export function write(lastInsertId: number | bigint, rowsAffected: number): unknown {
  return { kind: 'write', lastInsertId, rowsAffected }
}

export function error(message: string): unknown {
  return { kind: 'error', message }
}

export const EMPTY = { kind: 'empty' }

/** A snapshot with changed content and a matching checksum. */
export function rewritten(snapshot: Uint8Array, change: (bytes: Buffer) => void): Buffer {
  const bytes = Buffer.from(snapshot)
  change(bytes)
  bytes.writeUInt32BE(crc32(bytes.subarray(0, -4)), bytes.length - 4)
  return bytes
}
