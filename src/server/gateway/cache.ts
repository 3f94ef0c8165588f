/** The cache of the original network's SDK: JSON values in named maps, stored as the keys `cache/<dmap>/<key>`. */

import { z } from 'zod'
import { parseDuration, parseJson } from '../../base/index.ts'
import type { HttpReply } from '../http/index.ts'
import { GatewayError, invalidRequest } from './errors.ts'
import { matchKeys } from './key-matcher.ts'
import { CACHE_LIMITS, KEYS_LISTED_MAX } from './limits.ts'
import { type Call, get, json, OK, post, type Route } from './route.ts'

const { keysMax, patternCharsMax, responseCharsMax } = CACHE_LIMITS
/** The maximum number of concurrent reads per request. Concurrent reads share a round trip to the leader. */
const READS_MAX = 16

/**
 * The schema of a name in the cache. Rejects lone surrogates, because they would all encode to the same UTF-8 bytes and
 * collide.
 */
const NAME = z
  .string()
  .min(1)
  .refine((text) => text.isWellFormed())
const MAP = z.object({ dmap: NAME })
const KEY = MAP.extend({ key: NAME })
const KEYS = MAP.extend({ keys: z.array(NAME).min(1).max(keysMax) })
const ENTRY = KEY.extend({ value: z.unknown() })
const TTL = z.string().meta({ pattern: '^(\\+?(0|(([0-9]+(\\.[0-9]*)?|\\.[0-9]+)([nuµμm]?s|m|h))+))?$' })
const PUT = KEY.extend({
  value: z.unknown().meta({ not: { type: 'null' } }),
  ttl: TTL.nullish().describe('Such as 10m; no expiry by default'),
})
const SCAN = MAP.extend({ match: z.string().max(patternCharsMax).nullish() })
const KEY_BODY = { schema: KEY, refusal: 'dmap and key are required' }
const DONE = { 200: OK.extend(KEY.shape) }

export const CACHE_ROUTES: readonly Route[] = [
  get('/v1/cache/health', {
    summary: 'Check that the cache can be read',
    replies: { 200: OK.extend({ service: z.string() }) },
    handle: async ({ services, options }) => {
      await services.storage.exists(Buffer.from('cache/'), options)
      return json({ status: 'ok', service: 'olric' }) // the SDK expects the original network's cache name
    },
  }),
  post('/v1/cache/put', {
    summary: 'Cache a JSON value',
    body: { schema: PUT, refusal: 'dmap, key and value are required, and ttl must be a string such as 10m' },
    exactNumbers: true,
    replies: DONE,
    handle: async ({ services, options, body: { dmap, key, value, ttl } }) => {
      if (value === undefined || value === null) throw invalidRequest('value is required')
      const ttlMs = ttl ? parseDuration(ttl) : 0
      if (ttlMs === undefined || ttlMs < 0) throw invalidRequest(`'ttl' must be a duration such as 10m`)
      const expiry = ttlMs > 0 && { ttlMs: Math.ceil(ttlMs) }
      await services.storage.put(keyOf(dmap, key), encode(value), { ...options, ...expiry })
      return { ...json({ status: 'ok', key, dmap }), mustBeSent: true }
    },
  }),
  post('/v1/cache/get', {
    summary: 'Read a cached value',
    body: KEY_BODY,
    replies: { 200: ENTRY },
    handle: async ({ services, options, body: { dmap, key } }) => {
      const entry = await services.storage.get(keyOf(dmap, key), options)
      if (entry === undefined) throw notFound()
      return json({ key, value: decode(entry.value), dmap })
    },
  }),
  post('/v1/cache/mget', {
    summary: 'Read several cached values, and omit missing keys',
    body: { schema: KEYS, refusal: `dmap and 1 to ${keysMax} keys are required` },
    replies: { 200: MAP.extend({ results: z.array(ENTRY.omit({ dmap: true })) }) },
    handle: getMany,
  }),
  post('/v1/cache/delete', {
    summary: 'Delete a cached value',
    body: KEY_BODY,
    replies: DONE,
    handle: async ({ services, options, body: { dmap, key } }) => {
      const result = await services.storage.delete(keyOf(dmap, key), options)
      if (result.kind === 'applied' && result.existed[0] === false) throw notFound()
      return { ...json({ status: 'ok', key, dmap }), mustBeSent: true }
    },
  }),
  post('/v1/cache/scan', {
    summary: 'List the keys of a map, or those that match a regular expression',
    body: { schema: SCAN, refusal: `dmap is required, and match has at most ${patternCharsMax} characters` },
    replies: { 200: MAP.extend({ keys: z.array(z.string()), count: z.int() }) },
    handle: scan,
  }),
]

async function getMany({ services, options, body }: Call<z.output<typeof KEYS>>): Promise<HttpReply> {
  const { dmap, keys } = body
  const results: object[] = []
  let size = 0
  const read = async (key: string): Promise<object[]> => {
    const entry = await services.storage.get(keyOf(dmap, key), options)
    size = checkSize(size + (entry?.value.length ?? 0), 'ask for fewer keys')
    return entry === undefined ? [] : [{ key, value: decode(entry.value) }]
  }
  for (let at = 0; at < keys.length; at += READS_MAX)
    results.push(...(await Promise.all(keys.slice(at, at + READS_MAX).map(read))).flat())
  return json({ results, dmap })
}

async function scan({ services, options, body }: Call<z.output<typeof SCAN>>): Promise<HttpReply> {
  const prefix = keyOf(body.dmap, '')
  const listing = { ...options, prefix, limit: KEYS_LISTED_MAX, keysOnly: true }
  const keys: string[] = []
  let cursor: Uint8Array | undefined
  let size = 0
  do {
    const page = await services.storage.list({ ...listing, ...(cursor && { cursor }) })
    const names = page.entries.map(({ key }) => Buffer.from(key).toString('utf8', prefix.length))
    const found = body.match ? await matchKeys(body.match, names, options.namespace) : names
    size = checkSize(size + found.join('","').length, 'narrow match, or page through /v1/storage/list')
    keys.push(...found)
    cursor = page.cursor
  } while (cursor !== undefined)
  return json({ keys, count: keys.length, dmap: body.dmap })
}

/**
 * Builds the KV key of a cache entry. Slashes in the map's name are escaped, so that keys of different maps never
 * collide.
 */
function keyOf(dmap: string, key: string): Buffer {
  return Buffer.from(`cache/${dmap.replaceAll('%', '%25').replaceAll('/', '%2F')}/${key}`)
}

function encode(value: unknown): Buffer {
  try {
    return Buffer.from(JSON.stringify(value))
  } catch {
    throw invalidRequest('value is nested too deeply')
  }
}

function decode(bytes: Uint8Array): unknown {
  const text = Buffer.from(bytes).toString()
  try {
    JSON.parse(text) // `parseJson` alone would ignore text after the value
    return (parseJson(`[${text}]`) as unknown[])[0] // and round a number that stands alone
  } catch {
    return text // not JSON, so it was written through another API
  }
}

function checkSize(size: number, advice: string): number {
  if (size > responseCharsMax) throw invalidRequest(`the response would be too large: ${advice}`)
  return size
}

function notFound(): GatewayError {
  return new GatewayError('GATEWAY_KEY_MISSING', 404, 'key not found')
}
