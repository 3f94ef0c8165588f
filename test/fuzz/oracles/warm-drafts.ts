/** A draft on a connection that earlier drafts have used must have the outcome that it has on a new one. */
import { DraftSession } from '../../../src/sql/drafts/draft-session.ts'
import { SchemaKeys, WarmSessions } from '../../../src/sql/drafts/warm-sessions.ts'
import type { PublishedState } from '../../../src/sql/engine/publication.ts'
import { DEFAULT_SQL_LIMITS, type SqlStatement } from '../../../src/sql/index.ts'
import { FileView } from '../../../src/sql/pages/file-view.ts'
import { NEW_SESSION } from '../../../src/sql/portable/index.ts'
import { SessionFactory } from '../../../src/sql/session/session.ts'
import { AnalysisCache } from '../../../src/sql/text/analysis-cache.ts'
import { binary, NAMESPACE, stmt, TIME_MS } from '../../unit/sql/support.ts'
import { expectSame } from './finding.ts'

const LIMITS = { stepsMax: 3_000_000, countsWork: true }
const STATE = { ...NEW_SESSION, settings: { foreign_keys: 1, strict_quotes: 1 } }

export class WarmDrafts {
  readonly keys: SchemaKeys
  readonly #state: PublishedState
  readonly #sessions = new SessionFactory(binary, false)
  readonly #warm = new WarmSessions(this.#sessions)
  readonly #analyses = new AnalysisCache()
  #reuses = 0

  constructor(state: PublishedState) {
    this.#state = state
    this.keys = new SchemaKeys(state)
    const take = this.#warm.take.bind(this.#warm)
    this.#warm.take = (key) => {
      const found = take(key)
      this.#reuses += Number(found !== undefined)
      return found
    }
  }

  /** How often a draft has got a used connection since the last call. */
  takeReuses(): number {
    const count = this.#reuses
    this.#reuses = 0
    return count
  }

  compare(statements: readonly SqlStatement[]): void {
    const [fresh, warm] = [undefined, this.keys.of(NAMESPACE)].map((key) => this.#run(statements, key))
    expectSame('a warm draft has another outcome', warm, fresh)
  }

  #run(statements: readonly SqlStatement[], schemaKey: string | undefined): unknown[] {
    const components = {
      sessions: this.#sessions,
      warm: this.#warm,
      analyses: this.#analyses,
      now: () => TIME_MS,
    }
    const replay = { state: STATE, seed: 1, salt: 'of a warm draft.', steps: [] }
    const file = this.#state.file(NAMESPACE) ?? new FileView()
    const draft = new DraftSession(components, file, {
      limits: LIMITS,
      replay,
      sizes: DEFAULT_SQL_LIMITS,
      schemaKey,
    })
    const steps = [stmt('BEGIN'), ...statements, stmt('COMMIT')]
    try {
      const { results, state, commit } = draft.run(steps)
      const seen = results.map((result, at) =>
        // The other columns of a plan are addresses of instructions.
        result.kind === 'done' && steps[at].sql.startsWith('EXPLAIN')
          ? result.values.map((row) => row.at(-1))
          : result,
      )
      return [...seen.map((one, at) => [one, steps[at].sql]), state, commit !== undefined]
    } catch (error) {
      if (error.code === undefined) throw error
      return [error.code]
    } finally {
      draft.close()
    }
  }
}
