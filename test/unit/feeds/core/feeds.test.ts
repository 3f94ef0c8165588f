/** Subscribers get nothing that they may no longer see. */
import { expect, test } from 'vitest'
import type { FollowOptions } from '../../../../src/api/index.ts'
import { Feeds } from '../../../../src/feeds/core/feeds.ts'
import type { FeedEntry } from '../../../../src/feeds/core/source.ts'

const RESOURCE = { kind: 'keys', namespace: 'n', prefix: new Uint8Array(0) } as const
const REFUSED = { code: 'NOT_AUTHORIZED', message: 'the right was taken away' }

/** Every log entry is a change. */
function followedNode() {
  const caller = { isAllowed: true }
  const confirmed = Promise.withResolvers<number>()
  const endings: ((reason: Error) => void)[] = []
  const feeds = new Feeds(
    {
      consensus: { readIndex: () => confirmed.promise, resume: async () => 0 },
      router: { attempt: (run, limits) => run({ ...limits, mayHaveHappened: false }) },
      identity: {
        decide: () => (caller.isAllowed ? { allowed: true } : { allowed: false, reason: REFUSED.message }),
        watch: (_, ended) => {
          endings.push(ended)
          return () => void endings.splice(endings.indexOf(ended), 1)
        },
        holderOf: () => ({ share: 'app' }),
        watchRight: () => () => {},
      },
    },
    { clusterId: 'c' },
  )
  const read = async (after: number) => {
    const entries: FeedEntry<number>[] = []
    for (let index = after + 1; index <= feeds.appliedIndex; index++) {
      entries.push({ index, timeMs: index, changes: [index], sizeBytes: 10 })
    }
    return { entries, through: feeds.appliedIndex, completeSince: 0 }
  }
  const follow = (options: FollowOptions = {}) =>
    feeds.subscribe<never, number>(
      {
        ...{ history: 'h', source: () => ({ read }), right: 'read', resource: RESOURCE },
        select: ({ changes }) => changes,
      },
      options,
    )
  return { caller, confirmed, endings, feeds, follow }
}

test('following - a caller that loses its right while it waits gets no feed', async () => {
  const { caller, confirmed, follow } = followedNode()
  const feed = follow()
  caller.isAllowed = false
  confirmed.resolve(5)
  await expect(feed).rejects.toMatchObject(REFUSED)
})

test('following - a change after the right was taken away is not delivered, even before the feed is ended', async () => {
  const { caller, confirmed, feeds, follow } = followedNode()
  confirmed.resolve(5)
  const feed = await follow()
  expect(await feed.read()).toMatchObject([{ type: 'live' }])
  feeds.applied(6)
  expect(await feed.read()).toMatchObject([{ type: 'changes', changes: [6] }])
  caller.isAllowed = false
  feeds.applied(7)
  await expect(feed.read()).rejects.toMatchObject(REFUSED)
})

test('following - a feed begins after everything acknowledged before, and ends with its key', async () => {
  const { confirmed, endings, feeds, follow } = followedNode()
  const opened = follow()
  feeds.applied(3)
  confirmed.resolve(5)
  const feed = await opened
  expect(await feed.read()).toMatchObject([{ type: 'live', cursor: expect.stringMatching(/^5\b/) }])
  const next = feed.read()
  expect(endings).toHaveLength(1)
  endings[0]?.(new Error('the API key was revoked'))
  await expect(next).rejects.toThrow('the API key was revoked')
  expect(endings).toHaveLength(0)
})
