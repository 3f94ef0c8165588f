/** Drafts without threads, on a copy of an engine's database. Every call finishes before it returns. */
import { DebrosError } from '../../../../src/base/index.ts'
import { DraftSession, type DraftSessionInit } from '../../../../src/sql/drafts/draft-session.ts'
import type { Draft, DraftInit } from '../../../../src/sql/drafts/types.ts'
import { compileSqlite, DEFAULT_SQL_LIMITS, type SqlEngine } from '../../../../src/sql/index.ts'
import { BlockFile } from '../../../../src/sql/pages/block-file.ts'
import { SessionFactory } from '../../../../src/sql/session/session.ts'
import { AnalysisCache } from '../../../../src/sql/text/analysis-cache.ts'

interface LocalOptions extends Partial<Pick<DraftSessionInit, 'sizes'>> {
  readonly now: () => number
  readonly seed: number
}

const analyses = new AnalysisCache()
let sessions: SessionFactory | undefined

/** Foreign keys are off unless the session's state turns them on. */
export function localDraft(
  engine: SqlEngine,
  namespace: string,
  { state, limits }: DraftInit,
  { now, seed, sizes = DEFAULT_SQL_LIMITS }: LocalOptions,
): Draft {
  const open = (steps: DraftSession['recorded']): DraftSession => {
    const file = new BlockFile()
    const snapshot = engine.snapshotDatabase(namespace)
    for (let chunk = snapshot.next(); chunk; chunk = snapshot.next()) file.write(chunk, file.size)
    snapshot.release()
    sessions ??= new SessionFactory(compileSqlite(), false)
    const replay = { state, seed, salt: 'of a local draft', steps }
    return new DraftSession({ sessions, analyses, now }, file, { limits, replay, sizes })
  }
  let session: DraftSession | undefined = open([])
  const close = (): void => {
    session?.close()
    session = undefined
  }
  const use = async <T>(work: (current: DraftSession) => T): Promise<T> => {
    try {
      if (session === undefined) throw new DebrosError('CALL_ABORTED', 'the transaction has ended')
      return work(session)
    } catch (error) {
      close()
      throw error
    }
  }
  return {
    run: (steps, options) =>
      use((current) => {
        const outcome = current.run(steps, options)
        if (!outcome.isOpen) close()
        return outcome
      }),
    describe: (sql) => use((current) => current.describe(sql)),
    rebase: () =>
      use((current) => {
        close()
        session = open(current.recorded)
        return true
      }).catch((error) => (error.code === 'SQLITE_BUSY' ? false : Promise.reject(error))),
    close,
  }
}
