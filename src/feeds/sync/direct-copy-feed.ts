/**
 * A copy whose rows the node can tell from their changes: no rules limit the caller, or only such as `owner = caller()`. The
 * device gets each transaction by itself. If the history still reaches back to its moment, no table has to be read.
 */
import { createHash } from 'node:crypto'
import type { CopyChange, CopyMessage, CopyRequest, Cursor, FeedEvent } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import { type CopiedEvent, type CopyPiece, DEVICES_TABLE, RULES_TABLE } from '../../sql/index.ts'
import type { RowCaller } from '../../sql/portable/index.ts'
import { parseCursor } from '../core/cursor.ts'
import type { FeedEntry } from '../core/source.ts'
import type { RowLocalRule } from '../rows/row-local-rule.ts'
import { type TouchedRow, touchedRows } from '../rows/touched-rows.ts'
import { CopyFeed, digestsIn, type Messages, resetMessage, rowLocalRulesIn } from './copy-feed.ts'

type Changes = Extract<FeedEvent<never, CopiedEvent>, { readonly type: 'changes' }>

export class DirectCopyFeed extends CopyFeed {
  /**
   * A hash of everything that selects rows: caller, rules and conditions. Cursors contain it, because old changes must
   * not be filtered by new rules.
   */
  #scope = ''
  #isLive = false
  readonly #names = new Set(this.init.request.tables.map(({ name }) => name.toLowerCase()))

  protected async *messages(): Messages {
    const { request } = this.init
    const digests = digestsIn(request)
    const { from, news } = await this.#continuation()
    await this.open((entry) => this.#select(entry), from)
    /** Whether the device still has what it had when it asked. */
    let isUntouched = true
    if (from !== undefined) {
      if (news.length > 0) yield news
      this.index = parseCursor(from).index
    } else if (request.from === undefined || request.have !== undefined) {
      yield* this.#whole(digests)
      isUntouched = false
    } else {
      yield [resetMessage('the tables have changed, or what you may read of them')]
      return
    }
    for (;;) {
      const messages: CopyMessage[] = []
      let reset: string | undefined
      for (const event of await this.news()) {
        reset = this.#read(event, messages)
        if (reset !== undefined) break
      }
      if (messages.length > 0) yield messages
      if (reset !== undefined && isUntouched && messages.length === 0 && request.have !== undefined) {
        yield* this.#whole(digests)
      } else if (reset !== undefined) {
        yield [resetMessage(reset)]
        return
      }
      isUntouched &&= messages.length === 0 && reset === undefined
    }
  }

  /** The cursor from which changes alone are enough, and changes of indexes that come before them. */
  async #continuation(): Promise<{ readonly from?: Cursor; readonly news: readonly CopyMessage[] }> {
    const [from, scope] = this.init.request.from?.split(SCOPE_MARK) ?? []
    if (from === undefined || scope === undefined) return { news: [] }
    const news: CopyMessage[] = []
    for await (const messages of this.state(new Map(), { onlyDescribes: true })) news.push(...messages)
    const hasRows = news.every(
      (message) => message.type === 'schema' && message.tables.every(({ keepsRows }) => keepsRows),
    )
    if (hasRows && scope === this.#scope) return { from, news }
    this.forget()
    return { news: [] }
  }

  async *#whole(digests: Parameters<CopyFeed['state']>[0]): Messages {
    yield* this.state(digests)
    this.#isLive = true
    yield [this.live(this.index)]
  }

  /** Adds what the device gets. Returns the reason if it has to ask again. */
  #read(event: FeedEvent<never, CopiedEvent>, messages: CopyMessage[]): string | undefined {
    const { index } = parseCursor(event.cursor)
    if (event.type === 'reset') return event.message
    if (event.type === 'live' && (index > this.index || !this.#isLive)) {
      this.#isLive = true
      messages.push(this.live(index))
    }
    if (event.type !== 'changes' || index <= this.index) return undefined
    if (event.changes.some(({ kind }) => kind === 'schema')) return 'a table has changed'
    if (event.changes.some((change) => change.kind === 'row' && change.table === RULES_TABLE)) {
      return 'a rule has changed'
    }
    this.index = index
    const message = this.#changed(event)
    if (message !== undefined) messages.push(message)
    return undefined
  }

  #select({ changes }: FeedEntry<CopiedEvent>): readonly CopiedEvent[] {
    const isRuled = this.init.caller !== undefined
    const concerns = (name: string): boolean =>
      this.#names.has(name.toLowerCase()) || (isRuled && name === RULES_TABLE)
    const selected = changes.filter((change) => {
      if (change.kind === 'schema') return change.tables.some(concerns)
      return concerns(change.table) || change.table === DEVICES_TABLE
    })
    return selected.length === changes.length ? changes : selected // so that subscribers share the event
  }

  /**
   * Copies of the same rows get the same message, which is made and encoded once for all of them. Restricted callers
   * have rows of their own.
   */
  #changed(event: Changes): CopyMessage | undefined {
    const { changes } = event
    const isOwn = changes.some((change) => change.kind === 'row' && change.table === DEVICES_TABLE)
    if (isOwn || this.init.caller !== undefined) return this.#messageOf(event)
    const messages = SHARED.get(changes) ?? new Map<string, CopyMessage | undefined>()
    SHARED.set(changes, messages)
    if (!messages.has(this.#scope)) messages.set(this.#scope, this.#messageOf(event))
    return messages.get(this.#scope)
  }

  #messageOf({ changes: events, timeMs }: Changes): CopyMessage | undefined {
    const touched = touchedRows(events, (name) => this.tables.get(name))
    const changes = [...touched].flatMap(([{ name }, rows]) => changeOf(name, rows) ?? [])
    const device = this.deviceIn(events)
    if (device !== undefined) this.device = device
    if (changes.length === 0 && device === undefined) return undefined
    const cursor = this.cursorAt(this.index)
    return { type: 'changes', cursor, timeMs, changes, ...(device && { device }) }
  }

  protected override cursorAt(index: number): Cursor {
    return `${super.cursorAt(index)}${SCOPE_MARK}${this.#scope}`
  }

  protected override async rulesIn(
    piece: Extract<CopyPiece, { readonly type: 'schema' }>,
  ): Promise<ReadonlyMap<string, RowLocalRule> | undefined> {
    const { caller, request, schema } = this.init
    this.#scope = scopeOf(request, caller, piece)
    if (caller === undefined) return undefined
    const rules = rowLocalRulesIn(piece, caller, await schema.refresh())
    if (rules !== undefined) return rules
    throw new DebrosError('FEED_INTERRUPTED', 'the rules have just changed', { retryable: true })
  }
}

function changeOf(table: string, rows: readonly TouchedRow[]): CopyChange | undefined {
  const removed = rows.filter(({ before, after }) => before !== undefined && after === undefined)
  const written = rows.flatMap(({ after }) => (after === undefined ? [] : [after]))
  if (removed.length + written.length === 0) return undefined
  return { table, removed: removed.map(({ key }) => key), rows: written }
}

/** For the changes of an entry, by the scope of the copy. */
const SHARED = new WeakMap<readonly CopiedEvent[], Map<string, CopyMessage | undefined>>()

const SCOPE_MARK = '~'
/** 128 bits, because it must not stand for anybody else. */
const SCOPE_LENGTH = 32

/** Removes what only this feed understands. */
export function plainCursor(cursor: Cursor): Cursor {
  return cursor.split(SCOPE_MARK)[0] ?? ''
}

function scopeOf(
  { tables }: CopyRequest,
  caller: RowCaller | undefined,
  { ruled, closed }: Extract<CopyPiece, { readonly type: 'schema' }>,
): string {
  const conditions = tables.map(({ name, where = [], columns }) => [name.toLowerCase(), where, columns])
  const text = JSON.stringify([caller, ruled?.rules, conditions, closed], (_, value: unknown) =>
    typeof value === 'bigint' ? [`${value}`] : value,
  )
  return createHash('sha256').update(text).digest('hex').slice(0, SCOPE_LENGTH)
}
