/**
 * Caches which namespaces have row-level security rules, because authorization is synchronous and cannot wait for a
 * query. The cache is refreshed from SQLite on every schema change, so it sees rules whether they arrive by a
 * statement, an import or a snapshot.
 */
import { type PublishedSchemas, RULES_TABLE, type SqlMachine } from '../sql/index.ts'

const HAS_RULES = `SELECT 1 FROM main.sqlite_schema WHERE name = '${RULES_TABLE}' COLLATE NOCASE`
/**
 * How long applying the log may wait for the query that checks whether a namespace has rules, if all reader threads are
 * busy. After that, the namespace is assumed to have rules.
 */
const PATIENCE_MS = 1_000

interface Watched {
  /** The schema cookie that was last seen. */
  schema: number | undefined
  hasRules: boolean
  /** Counts the queries, so that a late response does not replace a newer one. */
  asked: number
}

export class RuledNamespaces {
  readonly #sql: Pick<SqlMachine, 'query'>
  readonly #onChange: (namespace: string) => void
  readonly #watched = new Map<string, Watched>()
  readonly #stale = new Map<string, Watched>()
  /** Queries in flight, for which later callers of `settle` must wait too. */
  #settling: Promise<void> | undefined
  readonly #queries = new Set<Promise<void>>()

  constructor(sql: Pick<SqlMachine, 'query'>, onChange: (namespace: string) => void) {
    this.#sql = sql
    this.#onChange = onChange
  }

  /** Whether the namespace may have rules: true unless it is watched and known to have none. */
  has(namespace: string): boolean {
    return this.#watched.get(namespace)?.hasRules ?? true
  }

  /** Queries whether the namespace has rules, even if it is not watched. */
  async ask(namespace: string): Promise<boolean> {
    const [result] = await this.#sql.query(namespace, [{ sql: HAS_RULES, positional: [], named: {} }], {
      isOwn: true,
    })
    return result?.kind !== 'rows' || result.values.length > 0
  }

  watch(namespace: string): void {
    if (this.#watched.has(namespace)) return
    const watched = { schema: undefined, hasRules: true, asked: 0 }
    this.#watched.set(namespace, watched)
    this.#stale.set(namespace, watched)
  }

  /** Call this whenever a new version of the databases is published. */
  published({ isReset, databases }: PublishedSchemas): void {
    if (isReset) for (const [namespace, watched] of this.#watched) this.#stale.set(namespace, watched)
    for (const { namespace, change } of databases) {
      const watched = this.#watched.get(namespace)
      if (watched === undefined || change === undefined) continue
      if (change.isWhole || change.schema !== watched.schema) this.#stale.set(namespace, watched)
      watched.schema = change.schema
    }
  }

  /** Refreshes stale cache entries. Returns undefined if none is stale and no refresh is in flight. Never rejects. */
  settle(): Promise<void> | undefined {
    if (this.#stale.size === 0) return this.#settling
    const stale = [...this.#stale]
    this.#stale.clear()
    const settling = Promise.all([this.#settling, ...stale.map((entry) => this.#refresh(...entry))]).then(
      () => {
        if (this.#settling === settling) this.#settling = undefined
      },
    )
    this.#settling = settling
    return settling
  }

  /** Like {@link settle}, but also waits for slow queries. For callers that do not hold up the log. */
  async known(): Promise<void> {
    await this.settle()
    await Promise.all(this.#queries)
  }

  #refresh(namespace: string, watched: Watched): Promise<void> {
    const asked = ++watched.asked
    return new Promise((resolve) => {
      const learn = (hasRules: boolean): void => {
        clearTimeout(timer)
        resolve()
        if (asked !== watched.asked || hasRules === watched.hasRules) return
        watched.hasRules = hasRules
        this.#onChange(namespace)
      }
      const timer = setTimeout(learn, PATIENCE_MS, true)
      const query = this.ask(namespace).then(learn, () => {
        this.#stale.set(namespace, watched)
        learn(true)
      })
      this.#queries.add(query)
      void query.finally(() => this.#queries.delete(query))
    })
  }
}
