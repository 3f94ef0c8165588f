/** Who may change how much a topic keeps. */
import { expect, test } from 'vitest'
import { ANONYMOUS } from '../../../../src/api/access/index.ts'
import type { TopicMemory } from '../../../../src/api/index.ts'
import { DebrosError } from '../../../../src/base/index.ts'
import { DurableTopics } from '../../../../src/pubsub/durable/durable-topics.ts'
import { PubSub } from '../../../../src/pubsub/pubsub-service.ts'
import { TopicAccess } from '../../../../src/pubsub/topic-access.ts'

const MIB = 1024 * 1024
/** What an allowed change ends with here. */
const REACHED_THE_LOG = 'the log is reached'

/** A topic that keeps this, and a caller that may publish but has no right `admin`. */
function keptTopic(limits: { readonly count: number; readonly bytes: number; readonly ageMs?: number }) {
  const components = {
    log: 'l',
    rpc: { handle: () => {} },
    lease: { announce: async () => {} },
    kv: { streams: { read: async () => ({ limits }), has: () => true, size: () => 1 } },
    identity: { sharerOf: () => undefined },
    shedders: { writes: { run: () => Promise.reject(new DebrosError('RAFT_BUSY', REACHED_THE_LOG)) } },
  }
  const kept = new DurableTopics(components as never)
  kept.catchUp = async () => 0
  const identity = {
    admit: () => {},
    decide: (_: unknown, right: string) =>
      right === 'publish' ? { allowed: true } : { allowed: false, reason: `no right "${right}"` },
  }
  return new PubSub({ topics: {}, durable: kept, identity, access: new TopicAccess({ identity }) } as never)
}

const LIMITED = { count: 100, bytes: 64 * MIB, ageMs: 60_000 }

test.each<[string, typeof LIMITED | Omit<typeof LIMITED, 'ageMs'>, TopicMemory | undefined, boolean]>([
  ['the same', LIMITED, { count: 100, ageMs: 60_000 }, true],
  ['more messages', LIMITED, { count: 101, ageMs: 60_000 }, true],
  ['for any time', LIMITED, { count: 100 }, true],
  ['fewer messages', LIMITED, { count: 99, ageMs: 60_000 }, false],
  ['for a shorter time', LIMITED, { count: 100, ageMs: 59_999 }, false],
  ['no longer for any time', { count: 100, bytes: 64 * MIB }, { count: 100, ageMs: 1e12 }, false],
  ['fewer bytes, but more messages', LIMITED, { count: 1_000, bytes: MIB }, false],
  ['fewer bytes, because the default is less', { count: 9, bytes: 65 * MIB }, { count: 9 }, false],
  ['nothing', LIMITED, undefined, false],
])('kept topics - publishers can keep more, but not less: %s', async (_, limits, memory, isEnough) => {
  const kept = keptTopic(limits).keep('t', memory, { principal: ANONYMOUS })
  await expect(kept).rejects.toThrow(isEnough ? REACHED_THE_LOG : 'no right "admin"')
})
