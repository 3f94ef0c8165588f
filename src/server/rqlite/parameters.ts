/**
 * Query parameters, with the checks and messages of rqlite's API. All are validated before anything else
 * happens.
 */

import type { ReadLevel } from '../../api/index.ts'
import { DEFAULT_NAMESPACE, editDistance, parseDuration, TIMER_MS_MAX } from '../../base/index.ts'
import { badRequest } from '../http/index.ts'
import { int64Of } from '../sql-values.ts'
import { DEFAULT_API_TIMEOUT_MS, DEFAULT_LINEARIZABLE_TIMEOUT_MS, PARAMETERS_MAX } from './defaults.ts'

const DURATIONS = ['timeout', 'freshness', 'db_timeout', 'linearizable_timeout'] as const
const INTEGERS = ['retries', 'trailing_logs'] as const
const LEVELS: readonly string[] = ['none', 'weak', 'linearizable', 'strong', 'auto']

/**
 * Parameters that are checked for typos, because ignoring a misspelt one would silently drop a guarantee that the
 * caller asked for, or act on another database.
 */
const GUARANTEES = ['transaction', 'level', 'freshness', 'freshness_strict', 'namespace'] as const

type DurationName = (typeof DURATIONS)[number]

/**
 * A request's query parameters. Names are case-sensitive, and the first of duplicates wins. Unknown names are ignored,
 * unless they look like a typo for one of {@link GUARANTEES}.
 */
export class QueryParameters {
  readonly #values: ReadonlyMap<string, string>
  readonly #durationsMs: ReadonlyMap<DurationName, number>

  private constructor(values: ReadonlyMap<string, string>, durationsMs: ReadonlyMap<DurationName, number>) {
    this.#values = values
    this.#durationsMs = durationsMs
  }

  /**
   * Parses and validates `query`, the raw text after the `?`, and throws a 400 if it is invalid. `anyNamespace` says
   * whether the route accepts namespaces other than `default`. `namespace` is the one named in the path, if any.
   */
  static parse(query: string, { anyNamespace = false } = {}, namespace?: string): QueryParameters {
    if (query === '' && namespace === undefined) return NO_PARAMETERS
    const values = parseQuery(query)
    const durationsMs = new Map<DurationName, number>()
    for (const name of DURATIONS) {
      const text = values.get(name)
      if (text === undefined) continue
      const ms = parseDuration(text)
      if (ms === undefined) throw badRequest(`${name} is not a valid duration`)
      durationsMs.set(name, ms)
    }
    for (const name of INTEGERS) {
      const text = values.get(name)
      if (text !== undefined && int64Of(text.replace(/^\+(?=\d)/, '')) === undefined)
        throw badRequest(`${name} is not a valid integer`)
    }
    if (values.has('freshness_strict') && !values.has('freshness')) {
      throw badRequest('freshness_strict requires freshness')
    }
    const level = values.get('level')?.toLowerCase()
    if (level && !LEVELS.includes(level)) throw badRequest(`level must be one of ${LEVELS.join(', ')}`)
    for (const name of values.keys()) checkName(name)
    if (namespace !== undefined) {
      if (values.has('namespace'))
        throw badRequest('name the namespace in the path or as a parameter, not both')
      values.set('namespace', namespace)
    } else if (!anyNamespace) checkNamespaceIn(values)
    if (values.get('q') === '') throw badRequest('query parameter not set')
    return new QueryParameters(values, durationsMs)
  }

  static none(): QueryParameters {
    return new QueryParameters(new Map(), new Map())
  }

  /** Whether the parameter is present. Flags ignore their value, so even `pretty=false` enables `pretty`. */
  has(name: string): boolean {
    return this.#values.has(name)
  }

  get(name: string): string | undefined {
    return this.#values.get(name)
  }

  get level(): ReadLevel {
    return (this.#values.get('level')?.toLowerCase() || 'weak') as ReadLevel // validated by `parse`
  }

  /** How long to wait for the database's response. Zero and less mean the default. */
  get timeoutMs(): number {
    return Math.min(this.#positive('timeout', DEFAULT_API_TIMEOUT_MS), TIMER_MS_MAX)
  }

  /**
   * The timeout option for cluster operations. Empty unless the caller gave a `timeout`, so that each operation's own
   * default applies.
   */
  get givenTimeout(): { readonly timeoutMs?: number } {
    return this.#positive('timeout', 0) > 0 ? { timeoutMs: this.timeoutMs } : {}
  }

  get linearizableTimeoutMs(): number {
    return Math.min(this.#positive('linearizable_timeout', DEFAULT_LINEARIZABLE_TIMEOUT_MS), TIMER_MS_MAX)
  }

  /** How many log entries to retain when a snapshot truncates the log. 0 means the configured number. */
  get trailingLogs(): number {
    return Math.min(Math.max(0, Number(this.#values.get('trailing_logs') ?? 0)), Number.MAX_SAFE_INTEGER)
  }

  /** The maximum staleness that a read accepts, or 0 for no limit. */
  get freshnessMs(): number {
    return this.#positive('freshness', 0)
  }

  /** The limit on SQL execution time, or 0 for no limit. */
  get executionTimeoutMs(): number {
    return this.#positive('db_timeout', 0)
  }

  #positive(name: DurationName, fallback: number): number {
    const ms = this.#durationsMs.get(name) ?? 0
    return ms > 0 ? ms : fallback
  }
}

const NO_PARAMETERS = QueryParameters.none()

/** Rejects a non-default namespace. Ignoring it would read or replace the wrong database. */
function checkNamespaceIn(values: ReadonlyMap<string, string>): void {
  const namespace = values.get('namespace') ?? DEFAULT_NAMESPACE
  if (namespace === DEFAULT_NAMESPACE) return
  throw badRequest(
    `this request has only the namespace ${DEFAULT_NAMESPACE}; for others, put /namespaces/NAME before /db`,
  )
}

/** Rejects a likely typo for one of {@link GUARANTEES}: a name within edit distance 1, or 2 for long names. */
function checkName(name: string): void {
  if (GUARANTEES.includes(name as (typeof GUARANTEES)[number])) return
  const meant = GUARANTEES.find((guarantee) => {
    const mistakes = guarantee.length > 8 ? 2 : 1
    if (Math.abs(name.length - guarantee.length) > mistakes) return false
    return editDistance(name.toLowerCase(), guarantee) <= mistakes
  })
  if (meant !== undefined) throw badRequest(`unknown parameter ${name}: did you mean ${meant}?`)
}

/** Like Go's `url.ParseQuery`: `+` is a space, and a semicolon or a broken escape is an error. */
function parseQuery(query: string): Map<string, string> {
  const values = new Map<string, string>()
  const pairs = query.split('&', PARAMETERS_MAX + 1)
  if (pairs.length > PARAMETERS_MAX) throw badRequest(`more than ${PARAMETERS_MAX} parameters`)
  for (const pair of pairs) {
    if (pair === '') continue
    if (pair.includes(';')) throw badRequest('invalid semicolon separator in query')
    const equals = pair.indexOf('=')
    const name = decode(equals < 0 ? pair : pair.slice(0, equals))
    const value = equals < 0 ? '' : decode(pair.slice(equals + 1))
    if (!values.has(name)) values.set(name, value)
  }
  return values
}

function decode(text: string): string {
  const broken = /%(?![0-9A-Fa-f]{2}).{0,2}/.exec(text)
  if (broken) throw badRequest(`invalid URL escape ${JSON.stringify(broken[0])}`)
  try {
    return decodeURIComponent(text.replaceAll('+', ' '))
  } catch {
    throw badRequest('the query of the URL is not UTF-8')
  }
}
