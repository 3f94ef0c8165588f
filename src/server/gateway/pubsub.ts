/** Pub/sub over HTTP. For WebSockets, see `sockets/`. */

import { z } from 'zod'
import { PUBSUB_LIMITS } from '../../api/index.ts'
import { invalidRequest } from './errors.ts'
import { BASE64, flagIn, fromBase64, requiredIn } from './parameters.ts'
import { get, json, OK, post, type Route } from './route.ts'
import { envelopeOf } from './sockets/format.ts'

const { historyMessagesMax, keptMessagesMax, keptBytesMax } = PUBSUB_LIMITS

const MEMBER = z.object({
  member_id: z.string(),
  memberId: z.string(),
  joined_at: z.int().describe('seconds since the epoch'),
  joinedAt: z.int(),
  meta: z.unknown().optional(),
})

const MESSAGE = z.object({
  data: z.string().describe('base64'),
  timestamp: z.int().describe('milliseconds since the epoch'),
  topic: z.string(),
  cursor: z.string(),
})

/** The error for a plain request to a WebSocket path. It names the upgrade headers, because nginx drops them by default. */
export const NEEDS_SOCKET =
  'this path requires a WebSocket; a proxy must forward the Upgrade and Connection headers'

const MUST_BE_KEPT =
  'true: reject a message unless a durable topic stores it. false: do not wait for a node that may have missed `keep`'

export const PUBSUB_ROUTES: readonly Route[] = [
  post('/v1/pubsub/publish', {
    summary: 'Publish a message to the subscribers on all nodes',
    body: {
      schema: z.object({
        topic: z.string().min(1),
        data_base64: z.string().min(1).meta({ pattern: BASE64.source }),
        must_be_kept: z.boolean().optional().describe(MUST_BE_KEPT),
      }),
      refusal: 'invalid body: expected {topic,data_base64}',
    },
    replies: {
      200: OK.extend({ stored: z.boolean().describe('Whether a durable topic has stored it') }),
    },
    handle: async ({ services, options, body: { topic, data_base64: data, must_be_kept: mustBeKept } }) => {
      const { stored } = await services.pubsub.publishWithReceipt(topic, fromBase64(data), {
        ...options,
        mustBeKept,
      })
      return json({ status: 'ok', stored })
    },
  }),
  post('/v1/pubsub/keep', {
    summary: 'Set or remove the retention of a durable topic',
    body: {
      schema: z.object({
        topic: z.string().min(1),
        memory: z
          .object({
            count: z.int().meta({ minimum: 1, maximum: keptMessagesMax, description: 'Maximum messages' }),
            age_ms: z.int().optional().meta({ minimum: 1, description: 'Maximum age of a message' }),
            bytes: z
              .int()
              .optional()
              .meta({ minimum: 1, maximum: keptBytesMax, description: 'Maximum total size of the messages' }),
          })
          .nullable()
          .describe('Retention limits; null deletes all retained messages'),
      }),
      refusal: 'invalid body: expected {topic, memory: {count, age_ms?, bytes?} | null}',
    },
    replies: { 200: OK },
    handle: async ({ services, options, body: { topic, memory } }) => {
      const { count = 0, age_ms: ageMs, bytes } = memory ?? {}
      const limits = { count, ageMs, bytes }
      await services.pubsub.keep(topic, memory === null ? undefined : limits, options)
      return json({ status: 'ok' })
    },
  }),
  get('/v1/pubsub/history', {
    summary: 'Read the history of a durable topic, newest page first',
    needs: 'topic',
    query: {
      topic: 'The topic',
      before: 'Return messages before this cursor',
      limit: z.int().min(1).max(historyMessagesMax).describe('Maximum number of messages; 100 by default'),
    },
    replies: {
      200: z.object({
        messages: z.array(MESSAGE).describe('oldest first'),
        before: z.string().nullable().describe('Cursor of the next page; null on the last page'),
      }),
    },
    handle: async ({ services, options, query }) => {
      const topic = requiredIn(query, 'topic')
      const [before, limit] = [query.get('before'), query.get('limit')]
      if (limit !== null && !/^\d{1,9}$/.test(limit)) throw invalidRequest(`'limit' is not a number`)
      const page = await services.pubsub.history(topic, {
        ...options,
        ...(before !== null && { before }),
        ...(limit !== null && { limit: Number(limit) }),
      })
      const messages = page.messages.map((message) => envelopeOf(topic, message))
      return json({ messages, before: page.before ?? null })
    },
  }),
  get('/v1/pubsub/topics', {
    summary: 'List topics that have subscribers on any node',
    query: { kept: z.boolean().describe('Also list durable topics without subscribers') },
    replies: { 200: z.object({ topics: z.array(z.string()) }) },
    handle: async ({ services, options, query }) => {
      const kept = flagIn(query, 'kept', { isStrict: true })
      return json({ topics: await services.pubsub.topics({ ...options, kept }) })
    },
  }),
  get('/v1/pubsub/presence', {
    summary: 'List the members present on a topic',
    query: { topic: 'The topic' },
    needs: 'topic',
    replies: { 200: z.object({ topic: z.string(), members: z.array(MEMBER), count: z.int() }) },
    handle: async ({ services, options, query }) => {
      const topic = requiredIn(query, 'topic')
      const members = (await services.pubsub.presence(topic, options)).map(({ id, joinedMs, meta }) => {
        const joined = Math.floor(joinedMs / 1_000)
        return { member_id: id, memberId: id, joined_at: joined, joinedAt: joined, meta }
      })
      return json({ topic, members, count: members.length })
    },
  }),
  // WebSocket upgrades are intercepted earlier, so the next two handlers only see plain HTTP requests.
  get('/v1/ws', {
    isLasting: true,
    summary: 'WebSocket: multiplex subscriptions over one connection',
    replies: { 101: 'Upgraded to a WebSocket' },
    handle: () => {
      throw invalidRequest(NEEDS_SOCKET)
    },
  }),
  get('/v1/pubsub/ws', {
    isLasting: true,
    summary: 'WebSocket: subscribe and publish to one topic',
    needs: 'topic',
    query: {
      topic: 'The topic',
      format: 'raw: the message bytes; envelope: {data, timestamp, topic}',
      presence: z.boolean().describe('Join the presence list of the topic as member_id'),
      member_id: 'With presence: your member ID',
      member_meta: 'With presence: JSON metadata that other members receive',
      must_be_kept: z.boolean().describe(MUST_BE_KEPT),
      from: 'Durable topics: replay the messages after this cursor (or from `start`), then stream new ones',
      since:
        'When reconnecting: the timestamp of your last message. A notice reports possibly missed messages',
    },
    replies: { 101: 'Upgraded to a WebSocket' },
    handle: ({ query }) => {
      throw invalidRequest(query.get('topic') ? NEEDS_SOCKET : `missing 'topic'`)
    },
  }),
]
