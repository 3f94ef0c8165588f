import { type Bug, edit, unit } from './mutant.ts'

const FOLLOWING_SERVICE = 'src/feeds/core/feeds.ts'
const FOLLOWING_TESTS = 'unit/feeds/core/feeds'
const KEY_SOURCE = 'src/feeds/keys/key-feeds.ts'
const KEY_SOURCE_TESTS = 'unit/feeds/keys/key-source'
const ROW_SOURCE = 'src/feeds/rows/row-source.ts'
const LIVE_QUERIES_TESTS = 'unit/feeds/queries/live-queries'
const PUBSUB = 'src/pubsub/pubsub-service.ts'
const PUBSUB_TESTS = 'unit/pubsub/durable/rights'
const STORAGE = 'src/services/kv/storage-service.ts'
const STORAGE_TESTS = 'unit/services/kv/storage-reads'
const KEPT_SUBSCRIPTION = 'src/pubsub/durable/durable-subscription.ts'
const KEPT_SUBSCRIPTION_TESTS = 'unit/pubsub/durable/durable-subscription'

/** Quiet ways to break docs/change-feeds.md and docs/pubsub.md: R16, R17. */
export const FOLLOWING: readonly Bug[] = [
  {
    id: 'R16',
    title: 'a follower misses something and does not hear of it',
    mutants: [
      {
        what: 'a state that was dropped for its memory comes again without a reset',
        edits: [
          edit(
            'src/feeds/core/subscriber.ts',
            "this.#reset('history-gone', 'the state was left unread, so it comes again')",
            'this.#needsState = true',
          ),
        ],
        caughtBy: [
          unit(
            'cluster/caller-memory',
            'watcher with state - gets a reset, and its view is afterwards right',
          ),
        ],
      },
      {
        what: 'the rows of a live query come again without a reset, after an old result was dropped for its memory',
        edits: [edit('src/feeds/queries/live-query.ts', "    this.#has = 'another one'\n", '')],
        caughtBy: [
          unit(
            'cluster/caller-memory',
            'subscriber of a live query - gets a reset and the right rows, once its old result is dropped',
          ),
        ],
      },
      {
        what: 'a copy continues with the changes alone, although its caller may read other rows now',
        edits: [edit('src/feeds/sync/replica-feed.ts', 'scope === this.#scope', "scope !== ''")],
        caughtBy: [
          unit(
            'property/copies',
            'copies - a cursor is only enough for the same caller, conditions and tables',
          ),
        ],
      },
      {
        what: 'sets that are the same again are taken to have been the same all the time',
        edits: [
          edit(
            'src/feeds/rows/visible-changes.ts',
            'if (changes.some((change) => this.#isMember(change)))',
            'if (changes.some((change) => this.#isMember(change)) && (await this.#compute(this.#sets)).found.some((keys, i) => keys?.size !== this.#sets[i]?.keys.size))',
          ),
        ],
        caughtBy: [
          unit(
            'property/copies',
            'team rules - a lagging feed sends nothing that existed only while the caller was no member',
          ),
        ],
      },
      {
        what: 'sets that were computed before a read are taken to hold at its index',
        edits: [
          edit(
            'src/feeds/rows/visible-changes.ts',
            'isDefinition(change) || this.#isMember(change)',
            'isDefinition(change)',
          ),
        ],
        caughtBy: [
          unit(
            'property/copies',
            'team rules - a membership that ends between computing the sets and reading the rows',
          ),
        ],
      },
      {
        what: 'in rules that a node decides itself, NULL differs from everything, so NOT makes it equal',
        edits: [
          edit(
            'src/feeds/rows/row-local-rule.ts',
            'if (!isNullEqual && (found === null || wanted === null)) return undefined',
            'if (!isNullEqual && (found === null || wanted === null)) return false',
          ),
        ],
        caughtBy: [unit('property/row-local-rules', 'own rules - allow what SQLite finds')],
      },
      {
        what: 'changes in memory seem to include the last one that was dropped',
        edits: [
          edit(
            'src/feeds/core/history-part.ts',
            'this.since = oldest.index',
            'this.since = oldest.index - 1',
          ),
        ],
        caughtBy: [
          unit(
            'unit/feeds/core/history-part',
            'tail - it covers exactly what it has, whatever was dropped or missing',
          ),
        ],
      },
      {
        what: 'a read of the state claims to include entries that it has not seen',
        edits: [
          edit(
            'src/sql/threads/reader-thread.ts',
            'read.settle(withRows(response, rows), index)',
            'read.settle(withRows(response, rows), this.#given.at(-1)?.index ?? index)',
          ),
        ],
        caughtBy: [
          unit(
            'property/sql-reader-pool',
            'a busy thread can still read its versions after many more are written',
          ),
        ],
      },
      {
        what: 'keys that change while their history is read count as read',
        edits: [
          edit(
            KEY_SOURCE,
            '? Math.max(after, applied, last?.index ?? 0)',
            '? Math.max(after, appliedIndex(), last?.index ?? 0)',
          ),
        ],
        caughtBy: [
          unit(KEY_SOURCE_TESTS, 'key source - what is applied during a read does not count as read'),
        ],
      },
      {
        what: 'rows that change while their history is read count as read',
        edits: [
          edit(ROW_SOURCE, '    const through = applied()\n', ''),
          edit(
            ROW_SOURCE,
            '    if (completeSince === undefined) {\n',
            '    const through = applied()\n    if (completeSince === undefined) {\n',
          ),
        ],
        caughtBy: [
          unit(
            'unit/feeds/rows/row-source',
            'row source - what is applied during a read does not count as read',
          ),
        ],
      },
      {
        what: "a query's result claims to include entries that were applied while it ran",
        edits: [
          edit(
            'src/feeds/queries/live-query.ts',
            'const at = Math.max(before, index)',
            'const at = Math.max(applied(), index)',
          ),
        ],
        caughtBy: [
          unit(
            'unit/feeds/queries/live-query',
            'live query - entries that are applied while it runs are not part of its result',
          ),
        ],
      },
      {
        what: 'a replica that restores a snapshot does not know that rows are followed',
        edits: [
          edit(
            'src/sql/engine/captures.ts',
            'this.rowHistories.restore(rowHistories)\n    this.#watches.clear()',
            'this.rowHistories.restore(rowHistories)',
          ),
        ],
        caughtBy: [
          unit(
            'unit/sql/followed-after-restore',
            'followed rows - a replica that restores a snapshot records changes like all others',
          ),
        ],
      },
      {
        what: 'messages that came with a snapshot are not read',
        edits: [edit('src/kv/machine/stored-streams.ts', '    this.#recent.clear()\n', '')],
        caughtBy: [
          unit(
            'unit/kv/reads-and-restore',
            'streams - after a restore, nothing is read from what was remembered before',
          ),
        ],
      },
      {
        what: 'the first rows of a follower are read by the columns of an earlier table',
        edits: [
          edit(
            'src/feeds/rows/row-source.ts',
            "if (now?.kind !== 'rows' || now.values[0]?.[0] !== version) continue",
            "if (now?.kind !== 'rows') continue",
          ),
        ],
        caughtBy: [
          unit(
            'unit/feeds/rows/row-state',
            'row state - if the tables change between their description and the rows, it starts again',
          ),
        ],
      },
      {
        what: 'the rows with which a table is created are not reported',
        edits: [
          edit(
            'src/sql/session/change-keeping.ts',
            'if (hasFirstRows) for (const { name } of tables) session.recordRows(name)',
            '',
          ),
        ],
        caughtBy: [
          unit(
            'unit/sql/changes/change-hook',
            'include the rows with which a table is created, in capture and for followers',
          ),
        ],
      },
      {
        what: 'what a statement keeps despite its error is not reported',
        edits: [
          edit(
            'src/sql/statements/statement-runner.ts',
            'connection.tracksChanges ? connection.hasChangedSince(this.#segmentBegun) : guess()',
            'guess()',
          ),
        ],
        caughtBy: [
          unit('unit/sql/failures', 'include the rows that a failed statement leaves in a transaction'),
        ],
      },
      {
        what: 'a query ends with its last follower although another one is coming',
        edits: [
          edit(
            'src/feeds/queries/live-query.ts',
            'this.#feeds.size + this.#joining === 0',
            'this.#feeds.size === 0',
          ),
        ],
        caughtBy: [
          unit(
            LIVE_QUERIES_TESTS,
            'live queries - a follower that comes while the last one leaves gets all later changes',
          ),
        ],
      },
      {
        what: 'one who has missed changes of a query continues if the present history shows none',
        edits: [edit('src/feeds/queries/live-queries.ts', 'completeSince > index || hasMore', 'hasMore')],
        caughtBy: [
          unit(
            LIVE_QUERIES_TESTS,
            'live queries - one who has missed changes that are gone gets all rows again',
          ),
        ],
      },
      {
        what: 'a subscriber continues after a cursor of another cluster',
        edits: [
          edit(
            PUBSUB,
            'from?.log !== undefined && from.log !== this.#durable.pages.log',
            "from?.log === '' && from.log !== this.#durable.pages.log",
          ),
        ],
        caughtBy: [
          unit(
            'unit/pubsub/durable/replay',
            'topics - a cursor of another cluster, or from before a recovery, begins anew',
          ),
        ],
      },
      {
        what: 'one who waits for a key to change gets an older state than it knows',
        edits: [
          edit(
            STORAGE,
            "let level: StorageReadOptions['level'] = 'linearizable'",
            "let level: StorageReadOptions['level'] = 'none'",
          ),
        ],
        caughtBy: [
          unit(
            STORAGE_TESTS,
            'storage - one who waits for a change does not get an older state of the key than it knows',
          ),
        ],
      },
      {
        what: 'messages are written over others that may have to be sent again',
        edits: [
          edit(
            'src/client/services/publish-buffers.ts',
            'if (this.#space.waiting === 0)',
            'if (this.#open === undefined)',
          ),
        ],
        caughtBy: [
          unit(
            'unit/client/services/network-pubsub',
            'client topics - a request whose answer is missing stays as it is, however much follows',
          ),
        ],
      },
      {
        what: 'one who waits for a key to change begins to watch it after reading it',
        edits: [
          edit(STORAGE, '        using change = this.#nextChange(namespace, key, options)\n', ''),
          edit(
            STORAGE,
            '        if (entry?.revision !== revision) return entry\n',
            `        if (entry?.revision !== revision) return entry
        using change = this.#nextChange(namespace, key, options)\n`,
          ),
        ],
        caughtBy: [
          unit(
            STORAGE_TESTS,
            'storage - one who waits for a change also hears of one that comes while the key is read',
          ),
        ],
      },
      {
        what: 'a change during a read does not lead to another one',
        edits: [
          edit(KEY_SOURCE, 'if (isAll && this.#unwatch === watch) this.#quiet', 'if (isAll) this.#quiet'),
        ],
        caughtBy: [
          unit(
            KEY_SOURCE_TESTS,
            'key source - the store is only read again after a change, also if that came during the last read',
          ),
        ],
      },
      {
        what: 'a message that is stored while its subscriber reads is only noticed with the next one',
        edits: [
          edit(
            KEPT_SUBSCRIPTION,
            '      const page = await this.#topics.read(this.#init.name, this.#position)\n',
            `      const page = await this.#topics.read(this.#init.name, this.#position)
      this.#mayHaveMore = false\n`,
          ),
        ],
        caughtBy: [
          unit(
            KEPT_SUBSCRIPTION_TESTS,
            'kept subscription - a message that is stored during a read is read next',
          ),
        ],
      },
    ],
  },
  {
    id: 'R17',
    title: 'a feed continues although its caller has lost the right, or its key',
    mutants: [
      {
        what: 'the right is checked before a feed waits for the leader, and not after',
        edits: [
          edit(
            FOLLOWING_SERVICE,
            `    this.authorize(spec, options)
    if (this.#end !== undefined) throw this.#end`,
            '    if (this.#end !== undefined) throw this.#end',
          ),
        ],
        caughtBy: [
          unit(FOLLOWING_TESTS, 'following - a caller that loses its right while it waits gets no feed'),
        ],
      },
      {
        what: 'changes are delivered until somebody ends the feed',
        edits: [edit(FOLLOWING_SERVICE, 'if (changes.length > 0) this.authorize(spec, options)', '')],
        caughtBy: [
          unit(
            FOLLOWING_TESTS,
            'following - a change after the right was taken away is not delivered, even before the feed is ended',
          ),
        ],
      },
      {
        what: 'new results of a query are delivered until somebody ends the feed',
        edits: [edit('src/feeds/queries/live-query.ts', 'this.#init.check()', '')],
        caughtBy: [
          unit(
            'unit/feeds/queries/live-query',
            'live query - a follower that has lost the right gets no more rows',
          ),
        ],
      },
      {
        what: 'a subscription to a topic outlives its key',
        edits: [edit(PUBSUB, '      this.#identity.watch(principal, end),\n', '')],
        caughtBy: [
          unit(PUBSUB_TESTS, 'topics - a subscription ends with its key, without what had not been read'),
        ],
      },
      {
        what: 'a key reveals the names of topics that it is not for',
        edits: [
          edit(PUBSUB, 'topics.filter((topic) => admitted?.has(topic) || byRight(topic).allowed)', 'topics'),
        ],
        caughtBy: [unit(PUBSUB_TESTS, 'topics - a key does not reveal those that it is not for')],
      },
      {
        what: 'a feed outlives its key',
        edits: [edit(FOLLOWING_SERVICE, '      identity.watch(principal, end),\n', '')],
        caughtBy: [
          unit(
            FOLLOWING_TESTS,
            'following - a feed begins after everything acknowledged before, and ends with its key',
          ),
        ],
      },
    ],
  },
]
