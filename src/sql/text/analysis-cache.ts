import {
  HARMLESS_PRAGMAS_LEVEL,
  NEWEST_LEVEL,
  SQLITE_BUILD_LEVEL,
  STORED_SETTINGS_LEVEL,
} from '../../base/index.ts'
import { Recent } from './recent.ts'
import { analyzeSql, type Dialect, type SqlText } from './sql-filter.ts'

const TEXTS = 512
const TEXT_LENGTH_MAX = 4096

/** Provides the analysis of SQL texts. */
export type Texts = Pick<AnalysisCache, 'get'> & {
  /** Whether restricted callers may use EXPLAIN. Only an administrator's dry run sets it: plans reveal the rules. */
  readonly mayExplain?: boolean
}

/** Caches the analysis of frequently used texts. */
export class AnalysisCache {
  #featureLevel = NEWEST_LEVEL
  #texts = new Recent<SqlText>(TEXTS)

  /** The current feature level, which decides the dialect. */
  get featureLevel(): number {
    return this.#featureLevel
  }

  set featureLevel(featureLevel: number) {
    const before = this.dialect
    this.#featureLevel = featureLevel
    if (this.dialect !== before) this.#texts = new Recent(TEXTS)
  }

  get dialect(): Dialect {
    if (this.#featureLevel >= HARMLESS_PRAGMAS_LEVEL) return 'current'
    if (this.#featureLevel >= STORED_SETTINGS_LEVEL) return 'strict pragmas'
    return this.#featureLevel >= SQLITE_BUILD_LEVEL ? 'without settings' : 'old'
  }

  get(sql: string): SqlText {
    if (sql.length > TEXT_LENGTH_MAX) return analyzeSql(sql, this.dialect)
    const known = this.#texts.get(sql)
    if (known !== undefined) return known
    const text = analyzeSql(sql, this.dialect)
    this.#texts.set(sql, text)
    return text
  }
}
