/** The inline reader and a pool's reader live as long as the script. Both must answer as a new connection does. */
import { PublishedState } from '../../../src/sql/engine/publication.ts'
import type { SqlApplyItem, SqlEngine, SqlResult, SqlStatement } from '../../../src/sql/index.ts'
import { sqliteCode } from '../../../src/sql/shipped-sqlite.ts'
import { monotonicMs } from '../../../src/sql/sqlite/execution-guard.ts'
import { BudgetedReader } from '../../../src/sql/threads/budgeted-reader.ts'
import { ReadEngine } from '../../../src/sql/threads/reader-host.ts'
import { FEED, VersionFeed } from '../../../src/sql/threads/version-feed.ts'
import { binary, NAMESPACE, stmt } from '../../unit/sql/support.ts'
import { type Request, type Setup, statementsOf } from '../script.ts'
import { expectSame } from './finding.ts'
import { newEngine } from './replica.ts'
import { WarmDrafts } from './warm-drafts.ts'

const READ_MS = 300
/** How many of the latest queries are repeated after each write. */
const REPEATED = 3

interface Read {
  readonly statement: SqlStatement
  readonly caller?: Request['caller']
}

export class Readers {
  readonly #writer: SqlEngine
  readonly #state = new PublishedState()
  readonly #words = new SharedArrayBuffer(FEED.words * Int32Array.BYTES_PER_ELEMENT)
  readonly #feed = new VersionFeed(this.#state, this.#words, () => {})
  readonly #inline = new BudgetedReader({ sqlite: sqliteCode(), words: this.#words, pageFile: undefined })
  readonly #pool = new ReadEngine(binary, { timeBudgetMs: 0 })
  readonly #fresh = new ReadEngine(binary, { timeBudgetMs: 0 })
  readonly #reads: Read[] = []
  readonly drafts = new WarmDrafts(this.#state)

  constructor(setup: Setup) {
    this.#writer = newEngine(setup, undefined, true)
  }

  apply(item: SqlApplyItem): void {
    this.#writer.apply([item], { newest: this.#state.version, inUse: [] })
    const publication = this.#writer.publish()
    if (publication === undefined) return
    this.#feed.publish(publication, this.#state.apply(publication))
    this.drafts.keys.follow(publication)
    this.#pool.follow([publication])
    this.#inline.move(this.#feed.next(), () => {})
  }

  /** Returns how many answers it has compared. */
  check(request: Request): number {
    const { caller } = request
    const own = request.as === 'read' ? statementsOf(request).map((statement) => ({ statement, caller })) : []
    this.#reads.push(...own)
    const reads = own.length > 0 ? own : this.#reads.slice(-REPEATED)
    // A plan shows stale statistics long before a result does.
    const plans = reads.map(({ statement }) => ({
      statement: { ...statement, sql: `EXPLAIN QUERY PLAN ${statement.sql}` },
    }))
    this.drafts.compare(statementsOf(request))
    for (const { statement } of plans) this.drafts.compare([statement])
    const checks = own.length > 0 ? [{ statement: stmt('PRAGMA integrity_check') }] : []
    return [...checks, ...reads, ...plans].filter((read) => this.#compare(read)).length
  }

  #compare({ statement, caller }: Read): boolean {
    const ask = (engine: ReadEngine) =>
      engine.query(NAMESPACE, [statement], { caller, deadlineMs: monotonicMs() + READ_MS })
    this.#fresh.follow([this.#state.whole()])
    const [expected, pooled] = [ask(this.#fresh), ask(this.#pool)]
    if ([...expected, ...pooled].some((one) => one.kind === 'error' && one.details?.reason === 'timeout'))
      return false
    expectSame(`a pool's reader has another answer`, answers(statement, pooled), answers(statement, expected))
    const read = { namespace: NAMESPACE, statements: [statement], caller }
    const inline = this.#inline.accepts(read) ? this.#inline.query(read) : undefined
    if (inline)
      expectSame(
        'the inline reader has another answer',
        answers(statement, inline),
        answers(statement, expected),
      )
    return true
  }
}

function answers({ sql }: SqlStatement, results: readonly SqlResult[]): unknown[] {
  return results.map((result) => {
    if (result.kind === 'error') return [result.message, sql]
    // The other columns of a plan are addresses of instructions.
    const isPlan = sql.startsWith('EXPLAIN')
    return [result.kind === 'rows' && result.values.map((row) => (isPlan ? row.at(-1) : row)), sql]
  })
}
