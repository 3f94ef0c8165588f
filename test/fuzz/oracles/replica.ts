/** Replicas that reach the same log entry on different paths. */

import { NEWEST_LEVEL } from '../../../src/base/index.ts'
import { type SqlApplyItem, SqlEngine } from '../../../src/sql/index.ts'
import { Connection } from '../../../src/sql/sqlite/connection.ts'
import type { SqliteBinary, SqliteInstance } from '../../../src/sql/sqlite/sqlite-binary.ts'
import { binary, NAMESPACE, restoreInto, type SqlOutcome, snapshotOf, stmt } from '../../unit/sql/support.ts'
import type { Rows } from '../catalog.ts'
import type { PathName, Setup } from '../script.ts'
import { expectNoInternalError } from './finding.ts'

function altered(binary: SqliteBinary, alter: (instance: SqliteInstance) => void): SqliteBinary {
  return {
    ...binary,
    instantiate: () => {
      const instance = binary.instantiate()
      alter(instance)
      return instance
    },
  }
}

export const FORCED_PATHS: Partial<Record<PathName, (binary: SqliteBinary) => SqliteBinary>> = {
  // It reports so much memory that every entry is applied again.
  'new instance': (binary) =>
    altered(binary, ({ memory }) => Object.defineProperty(memory, 'size', { value: 2 ** 31 })),
  // No estimate of the meter is enough.
  'exact count': (binary) =>
    altered(binary, ({ api }) => {
      const begin = api._debros_meter_begin as NonNullable<typeof api._debros_meter_begin>
      api._debros_meter_begin = (units, keptMax, ...rest) => begin(keptMax > 0 ? 0 : units, keptMax, ...rest)
    }),
}

export function newEngine(setup: Setup, path?: PathName, isShared = false): SqlEngine {
  const { foreignKeys = false, captures = false, resultBytesMax } = setup
  const components = { binary: (path && FORCED_PATHS[path]?.(binary)) ?? binary, isShared }
  const engine = new SqlEngine(components, { foreignKeys, resultBytesMax })
  engine.useFeatureLevel(NEWEST_LEVEL)
  if (captures !== (path === 'other capture'))
    engine.configureChanges({ serviceId: '', rowIdsOnly: false, tableFilter: '' }, 0)
  return engine
}

export function rowsIn(engine: SqlEngine): Rows {
  return (sql) => {
    const [result] = engine.query(NAMESPACE, [stmt(sql)])
    // Other errors are ordinary: a table may be missing, and a view or a generated column may fail.
    if (result?.kind === 'error') expectNoInternalError(result)
    return result?.kind === 'rows' ? result.values : []
  }
}

export class Replica {
  readonly path: PathName
  readonly engine: SqlEngine
  #waiting: SqlApplyItem[] = []

  constructor(setup: Setup, path: PathName) {
    this.path = path
    this.engine = newEngine(setup, path)
  }

  /** Returns the outcomes of the entries that it has applied now, the newest last. */
  apply(item: SqlApplyItem): SqlOutcome[] {
    // A follower builds no results.
    this.#waiting.push({ ...item, wantResults: this.path !== 'unawaited' })
    // Squares lie further and further apart, so batches have many sizes.
    return this.path === 'batched' && !Number.isInteger(Math.sqrt(item.index)) ? [] : this.flush()
  }

  flush(): SqlOutcome[] {
    const { engine, path } = this
    if (path === 'cold') engine.dropSessions()
    if (path === 'restored') restoreInto(engine, snapshotOf(engine))
    const { prepareToKeep, prepare } = Connection.prototype
    // The meter charges for compiling, so there the cache's size is part of the feature level.
    const isMetered = this.#waiting.some(({ command }) => 'countsWork' in command && command.countsWork)
    if (path === 'no statement cache' && !isMetered) Connection.prototype.prepareToKeep = prepare
    try {
      return engine.apply(this.#waiting.splice(0))
    } finally {
      Connection.prototype.prepareToKeep = prepareToKeep
    }
  }
}
