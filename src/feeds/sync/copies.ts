/** Offline sync: validates a client's request, and opens the feed for its local replica. */

import { deviceOwner } from '../../api/access/index.ts'
import type { CallOptions, CopyMessage, CopyRequest, CopyService } from '../../api/index.ts'
import { checkNamespace, DEFAULT_NAMESPACE, DebrosError, type Events } from '../../base/index.ts'
import { limitsOf, principalIn } from '../../cluster/index.ts'
import { PART_DIGEST_BYTES } from '../../sql/portable/index.ts'
import { parseCursor } from '../core/cursor.ts'
import { COPY_LIMITS, FEED_LIMITS, feedLimit, LIVE_QUERY_LIMITS } from '../limits.ts'
import type { RowFeedsComponents } from '../row-feeds.ts'
import { type RowSelection, selectionOf } from '../rows/row-filter.ts'
import { CopyFeed, plainCursor } from './copy-feed.ts'

const { queriesMax } = LIVE_QUERY_LIMITS
const { copiedTablesMax, partsMax } = COPY_LIMITS
/** 128 random bits. */
const DEVICE = /^[0-9a-f]{32}$/

export class Copies implements CopyService {
  readonly #components: RowFeedsComponents
  readonly #replicas = feedLimit(FEED_LIMITS.subscribersMax, 'local replicas')
  readonly #rereading = feedLimit(queriesMax, 'local replicas whose rules make them read their tables again')

  constructor(components: RowFeedsComponents) {
    this.#components = components
  }

  async follow(request: CopyRequest, options: CallOptions = {}): Promise<Events<CopyMessage>> {
    const { feeds, sql, tables } = this.#components
    const namespace = checkNamespace(options.namespace ?? DEFAULT_NAMESPACE)
    checkRequest(request)
    const access = feeds.rowAccess(namespace, options)
    const { caller } = access
    const check = (): void => feeds.authorize(access, options)
    const limits = limitsOf(options)
    // The tables are described as of now, or later.
    await feeds.catchUp(options)
    const selections = await this.#selectionsOf(request, namespace)
    const schema = tables.schemaOf(namespace)
    const holder = feeds.holderOf(access, options)
    const release = this.#replicas.take(holder)
    const feed = new CopyFeed({
      request,
      namespace,
      caller,
      holder,
      selections,
      sql,
      schema,
      check,
      log: feeds.log,
      owner: deviceOwner(principalIn(options)),
      applied: () => feeds.appliedIndex,
      takeQuery: () => this.#rereading.take(holder),
      changes: (watch) => tables.subscribe(tables.exactChanges(namespace), watch, limits),
    })
    feed.onEnd(release)
    feeds.watchCaller(feed, access, options)
    return feed
  }

  /** Only for tables with conditions. */
  async #selectionsOf(
    { tables }: CopyRequest,
    namespace: string,
  ): Promise<ReadonlyMap<string, RowSelection>> {
    const schema = this.#components.tables.schemaOf(namespace)
    const selections = new Map<string, RowSelection>()
    for (const { name, where = [] } of tables) {
      if (where.length === 0) continue
      const selection = selectionOf({ tables: [name], where }, () => schema.current)
      await schema.refresh()
      selections.set(name.toLowerCase(), selection)
    }
    return selections
  }
}

/** Throws `REQUEST_INVALID`, `FEED_FILTER_INVALID` or `FEED_CURSOR_INVALID`. */
function checkRequest({ device, from, have, tables }: CopyRequest): void {
  if (!DEVICE.test(device)) throw invalid('a sync client id must be 32 hexadecimal digits')
  if (tables.length === 0 || tables.length > copiedTablesMax) {
    throw new DebrosError('FEED_FILTER_INVALID', `a local replica needs 1 to ${copiedTablesMax} tables`)
  }
  const names = new Set(tables.map(({ name }) => name.toLowerCase()))
  if (names.size < tables.length) throw new DebrosError('FEED_FILTER_INVALID', 'a table is named twice')
  if (from !== undefined) parseCursor(plainCursor(from))
  for (const { name, parts, digests } of have?.tables ?? []) {
    const isWhole = Number.isInteger(parts) && parts >= 1 && parts <= partsMax
    if (isWhole && digests.length === parts * PART_DIGEST_BYTES) continue
    throw invalid(`${name} has digests for another number of parts`)
  }
}

function invalid(message: string): DebrosError {
  return new DebrosError('REQUEST_INVALID', message)
}
