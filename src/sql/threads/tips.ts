/** The main thread's tips (see `drafts/tip.ts`): their versions, their budget, and the news of what is applied. */
import type { Holder } from '../../base/index.ts'
import { callerMemory, Usage } from '../../base/system/index.ts'
import { batchOutcomeOf, localPlans } from '../batches/outcome.ts'
import { batchRequest } from '../batches/plan.ts'
import { Tip, type TipPool } from '../drafts/tip.ts'
import { SchemaKeys } from '../drafts/warm-sessions.ts'
import { readSqlEntryWrite } from '../engine/entry-codec.ts'
import type { Publication } from '../engine/publication.ts'
import { stepsOfTexts } from '../limits.ts'
import { FileView } from '../pages/file-view.ts'
import { PageFile, type SharedPageFile } from '../pages/page-disk.ts'
import { type BatchStep, NEW_SESSION, type StepResult } from '../portable/index.ts'
import { SessionFactory } from '../session/session.ts'
import { buildFor, sqliteCode } from '../shipped-sqlite.ts'
import { compileSqlite } from '../sqlite/sqlite-binary.ts'
import { AnalysisCache } from '../text/analysis-cache.ts'
import { Recent } from '../text/recent.ts'
import type { SqlApplyItem, SqlEntryItem } from '../types.ts'
import { Backoffs } from './backoffs.ts'
import { Budget, leaveToPool, READ_BUDGET } from './budgeted-reader.ts'
import type { InlineReads } from './inline-reads.ts'
import type { ReaderPool } from './reader-pool.ts'

const UNFIT_MAX = 256
const READ_SCHEMA = { sql: 'SELECT 1 FROM sqlite_schema LIMIT 0', positional: [], named: {} }
const { batch: READ_PLAN } = batchRequest({ steps: [], state: NEW_SESSION })
localPlans.add(READ_PLAN)

interface TipsInit {
  readonly readers: ReaderPool
  readonly inline: InlineReads
  readonly pageFile: SharedPageFile | undefined
  readonly settings: () => { readonly featureLevel: number; readonly foreignKeys: boolean }
}

export class Tips implements TipPool {
  readonly #init: TipsInit
  readonly #keys: SchemaKeys
  /** How many calls are applying entries, of which the tips learn afterwards. */
  #applying = 0
  readonly #backoffs = new Backoffs()
  /** The keys of the schemas that rule a tip out. */
  readonly #unfit = new Recent<true>(UNFIT_MAX)
  readonly #open = new Map<
    string,
    { readonly tip: Tip; readonly pages: Budget; version?: number | undefined }
  >()

  constructor(init: TipsInit) {
    this.#init = init
    this.#keys = new SchemaKeys(init.readers.published)
    init.readers.attach(this)
  }

  suits(namespace: string): boolean {
    const key = this.#keys.of(namespace)
    return key !== undefined && !this.#unfit.get(key)
  }

  of(namespace: string, holder: Holder): Tip {
    const known = this.#open.get(namespace)
    if (known !== undefined) return known.tip
    const { readers, pageFile, settings } = this.#init
    const { featureLevel, foreignKeys } = settings()
    const binary = compileSqlite(sqliteCode(buildFor(featureLevel)))
    const pages = new Budget(pageFile && new PageFile(pageFile))
    const { pages: whole } = readers.published.whole()
    if (whole !== undefined) pages.apply(whole)
    const keyOf = ({ sql }: BatchStep): string => `${namespace}\0${sql}`
    const tip: Tip = new Tip({
      sessions: new SessionFactory(binary, foreignKeys, { featureLevel, onConnect: leaveToPool }),
      analyses: Object.assign(new AnalysisCache(), { featureLevel }),
      memory: new Usage(callerMemory, () => ({ use: 'transactions', holder })),
      budget: pages,
      allows: (step) => stepsOfTexts([step]) <= READ_BUDGET.textSteps && this.#backoffs.allows(keyOf(step)),
      note: (step, wasEnough) => this.#backoffs.note(keyOf(step), wasEnough),
      onCold: () => this.#backoffs.noteCold(namespace),
      pin: () => (this.#open.get(namespace) === open ? this.#pin(namespace, open) : undefined),
      unpin: () => {
        open.version = undefined
      },
      readApplied: (step) => this.#read(namespace, step),
      onUnfit: (key) => this.#unfit.get(key) ?? this.#unfit.set(key, true),
    })
    const open = { tip, pages, version: undefined as number | undefined }
    this.#open.set(namespace, open)
    return tip
  }

  close(namespace: string): void {
    const { tip } = this.#open.get(namespace) ?? {}
    tip?.pause()
    tip?.lineage.break()
    this.#open.delete(namespace)
  }

  reset(): void {
    for (const namespace of this.#open.keys()) this.close(namespace)
  }

  #pin(namespace: string, open: { readonly pages: Budget; version?: number | undefined }) {
    const { published } = this.#init.readers
    const [schemaKey, file] = [this.#keys.of(namespace), published.file(namespace)]
    if (!this.#backoffs.allowsNamespace(namespace)) return undefined
    // Parsing a schema cannot be interrupted. The inline reader has the guard against one that takes long.
    if (!schemaKey || !file || this.#read(namespace, READ_SCHEMA) === undefined) return undefined
    const view = new FileView(open.pages)
    view.apply(file.whole())
    open.version = published.version
    // Without `newTemporary`, nothing spills to the disk.
    return { base: { size: view.size, read: view.read.bind(view) }, schemaKey }
  }

  #read(namespace: string, { sql, positional, named }: BatchStep): StepResult | undefined {
    const steps = [{ sql, positional, named }]
    const results = this.#init.inline.now({ namespace, statements: steps, batch: READ_PLAN })
    return results && batchOutcomeOf(results, { steps, state: NEW_SESSION }).results[0]
  }

  /** Tells the tips of the items, once their version is published. A tip that starts meanwhile must hear of them too. */
  follow<T>(items: readonly (SqlApplyItem | SqlEntryItem)[], applying: Promise<T>): Promise<T> {
    this.#applying++
    return applying.finally(() => {
      this.#applying--
      this.#applied(items)
    })
  }

  #applied(items: readonly (SqlApplyItem | SqlEntryItem)[]): void {
    if (this.#open.size === 0) return
    for (const item of items) {
      const { namespace, requestId } =
        'entry' in item ? readSqlEntryWrite(item.entry) : { namespace: item.command.namespace, requestId: '' }
      if (requestId !== undefined) this.#open.get(namespace)?.tip.lineage.applied(requestId)
    }
  }

  publish(publication: Publication): void {
    this.#keys.follow(publication)
    for (const { tip, pages } of this.#open.values()) {
      if (publication.pages !== undefined) pages.apply(publication.pages)
      if (publication.isReset) tip.lineage.break()
    }
    for (const { namespace, change } of publication.databases) {
      const lineage = change && this.#open.get(namespace)?.tip.lineage
      if (lineage && change.isWhole) lineage.isReplaced = true
      if (lineage && (change.isWhole || this.#applying === 0)) lineage.break()
    }
  }

  addVersions(versions: Set<number>): void {
    for (const { version } of this.#open.values()) if (version !== undefined) versions.add(version)
  }
}
