/** Offline sync: validates a client's request, and opens the feed for its local replica. */

import { deviceOwner } from '../../api/access/index.ts'
import type { CallOptions, ReplicaMessage, ReplicaRequest, ReplicaService } from '../../api/index.ts'
import { checkNamespace, DEFAULT_NAMESPACE, DebrosError, type Events } from '../../base/index.ts'
import { principalIn } from '../../cluster/index.ts'
import { checkConditions, invalidFilter, PART_DIGEST_BYTES } from '../../sql/portable/index.ts'
import { parseCursor } from '../core/cursor.ts'
import type { RowFeedAccess } from '../core/feeds.ts'
import { REPLICA_LIMITS } from '../limits.ts'
import type { RowFeedsComponents } from '../row-feeds.ts'
import { plainCursor, ReplicaFeed } from './replica-feed.ts'

const { syncedTablesMax, partsMax } = REPLICA_LIMITS
/** The format of a sync client's id: 128 random bits in hex. */
const DEVICE = /^[0-9a-f]{32}$/

interface ReplicaFeedsComponents extends RowFeedsComponents {
  /** Readies the database for offline writes, before the caller gets any rows. Returns whether that took a write. */
  readonly prepare?: (options: CallOptions) => Promise<boolean>
}

export class ReplicaFeeds implements ReplicaService {
  readonly #components: ReplicaFeedsComponents

  constructor(components: ReplicaFeedsComponents) {
    this.#components = components
  }

  async follow(request: ReplicaRequest, options: CallOptions = {}): Promise<Events<ReplicaMessage>> {
    const { feeds } = this.#components
    const namespace = checkNamespace(options.namespace ?? DEFAULT_NAMESPACE)
    checkRequest(request)
    const access = feeds.rowAccess(namespace, options)
    return await feeds.opened(access, options, this.#open(request, access, options))
  }

  async #open(request: ReplicaRequest, access: RowFeedAccess, options: CallOptions): Promise<ReplicaFeed> {
    const { feeds, sql, tables, prepare } = this.#components
    // Catch up first, so that the schema is at least as new as the request.
    await feeds.catchUp(options)
    if (await prepare?.(options)) await feeds.catchUp(options)
    const visible = tables.visibleTo(access, options)
    if (request.tables.some(({ where = [] }) => where.length > 0)) await visible.schema.refresh()
    const feed = new ReplicaFeed({ ...visible, sql, request, owner: deviceOwner(principalIn(options)) })
    feeds.watchCaller(feed, access, options)
    return feed
  }
}

/** Validates a sync request. Throws `REQUEST_INVALID`, `FEED_FILTER_INVALID` or `FEED_CURSOR_INVALID`. */
function checkRequest({ device, from, have, tables, cursors }: ReplicaRequest): void {
  if (!DEVICE.test(device)) throw invalid('a sync client id must be 32 hexadecimal digits')
  if (tables.length === 0 || tables.length > syncedTablesMax)
    throw invalidFilter(`a local replica needs 1 to ${syncedTablesMax} tables`)
  const names = new Set(tables.map(({ name }) => name.toLowerCase()))
  if (names.size < tables.length) throw invalidFilter('a table is named twice')
  for (const { where = [] } of tables) checkConditions(where)
  if (cursors && cursors.length !== tables.length) throw invalid('each table needs a cursor')
  for (const cursor of [from, ...(cursors ?? [])]) if (cursor !== undefined) parseCursor(plainCursor(cursor))
  for (const { name, parts, digests } of have?.tables ?? []) {
    const isWhole = Number.isInteger(parts) && parts >= 1 && parts <= partsMax
    if (isWhole && digests.length === parts * PART_DIGEST_BYTES) continue
    throw invalid(`${name} has digests for another number of parts`)
  }
}

function invalid(message: string): DebrosError {
  return new DebrosError('REQUEST_INVALID', message)
}
