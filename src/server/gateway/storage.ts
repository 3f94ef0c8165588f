/** The key-value routes. Callers see keys without their namespace. */

import { z } from 'zod'
import { parseDuration } from '../../base/index.ts'
import { type KvOperation, OFFERS, type Offer } from '../../kv/operations/index.ts'
import type { HttpReply } from '../http/index.ts'
import { GatewayError, invalidRequest } from './errors.ts'
import { checkFields } from './known-fields.ts'
import { KEYS_LISTED, KEYS_LISTED_MAX, KV_VALUE_BYTES } from './limits.ts'
import { fromBase64 } from './parameters.ts'
import { type Call, json, type Route, route } from './route.ts'

const STORED = z.object({ status: z.literal('ok'), key: z.string(), size: z.int() })
const DELETED = z.object({ status: z.literal('ok'), key: z.string() })
const PAGE = z.object({ keys: z.array(z.string()), next_cursor: z.string().optional() })
const BYTES = 'application/octet-stream'

const KEY = { key: 'The key', namespace: 'The namespace of the credential' }
const KEY_IN_BODY = 'Without ?key=, the body is JSON: {key}'
const TTL = z.string().regex(/^[1-9]\d{0,5}(?:ms|s|m|h)$/)
const PUT_QUERY = { ...KEY, ttl: TTL.describe('TTL of the key, such as 10m') }
/** The schema of a listing's limit. An invalid limit falls back to the default, as in the original network. */
const LIMIT = z.number().meta({ type: 'integer', minimum: 0 })

export const STORAGE_ROUTES: readonly Route[] = [
  route('/v1/storage/put', ['POST', 'PUT'], {
    summary: 'Store a value',
    query: PUT_QUERY,
    needs: 'key',
    rawBody: 'The value',
    note: 'Without ?key=, the body is JSON: {key, value}, with the value in base64',
    replies: { 201: STORED },
    handle: put,
  }),
  ...Array.from(OFFERS, operationRoute),
  route('/v1/storage/get', ['POST', 'GET'], {
    summary: 'Read a value',
    query: KEY,
    needs: 'key',
    note: KEY_IN_BODY,
    replies: { 200: BYTES },
    handle: get,
  }),
  route('/v1/storage/delete', ['POST', 'DELETE'], {
    summary: 'Delete a key',
    query: KEY,
    needs: 'key',
    note: KEY_IN_BODY,
    replies: { 200: DELETED },
    handle: remove,
  }),
  route('/v1/storage/list', ['GET', 'POST'], {
    summary: 'List keys in byte order',
    query: {
      prefix: 'Key prefix',
      limit: LIMIT.describe(`Maximum number of keys, up to ${KEYS_LISTED_MAX}; ${KEYS_LISTED} by default`),
      cursor: 'next_cursor of the previous page',
      namespace: KEY.namespace,
    },
    replies: { 200: PAGE },
    handle: list,
  }),
  route('/v1/storage/exists', ['GET', 'POST'], {
    summary: 'Check whether a key exists',
    query: KEY,
    needs: 'key',
    note: KEY_IN_BODY,
    replies: { 200: z.object({ exists: z.boolean() }) },
    handle: exists,
  }),
  // The legacy form of these routes, which some clients still use.
  route('/v1/storage', ['GET'], {
    summary: 'Read a value',
    query: KEY,
    needs: 'key',
    replies: { 200: BYTES },
    handle: get,
  }),
  route('/v1/storage', ['PUT'], {
    summary: 'Store the request body as the value',
    query: PUT_QUERY,
    needs: 'key',
    rawBody: 'The value',
    replies: { 201: STORED },
    handle: put,
  }),
]

function operationRoute([kind, offer]: [string, Offer]): Route {
  const { summary, numbers = {}, takesValue = false, lifetime, count } = offer
  const parameters = Object.entries(numbers).map(([name, { what, default: usual }]) => {
    return [name, z.int().describe(`${what}; ${usual} by default`)]
  })
  const document = takesValue ? '{key, value}, with the value in base64' : '{key}'
  return route(`/v1/storage/${kind}`, ['POST'], {
    summary: summary.slice(0, -1),
    query: {
      ...KEY,
      ...Object.fromEntries(parameters),
      ttl: TTL.describe(`TTL of the key, such as 10m${lifetime ? `, ${lifetime}` : ''}`),
    },
    needs: 'key',
    rawBody: takesValue ? 'The value' : undefined,
    note: `Without ?key=, the body is JSON: ${document}`,
    replies: { 200: z.object({ status: z.literal('ok'), key: z.string(), [count]: z.int() }) },
    handle: async (call) => {
      const requested = await readKey(call, takesValue)
      const { name, key } = requested
      // Authorize early, so that a denied request's body is not read just to get the value. The service authorizes
      // again.
      call.check('write', { kind: 'key', key })
      call.check('read', { kind: 'key', key })
      const operation = {
        kind,
        key,
        ...ttlOf(call),
        ...Object.fromEntries(
          Object.entries(numbers).map(([name, usual]) => [name, numberIn(call, name) ?? usual.default]),
        ),
        ...(takesValue && { value: await valueIn(call, requested) }),
      } as KvOperation // `offer` lists the fields of this kind of operation
      const result = await call.services.storage.batch([operation], call.options)
      const counted = result.kind === 'applied' ? result.counts?.[0] : undefined
      return { ...json({ status: 'ok', key: name, [count]: counted }), mustBeSent: true }
    },
  })
}

function numberIn({ query }: Call, name: string): number | undefined {
  const given = query.get(name)
  if (given === null) return undefined
  if (given === '' || !Number.isSafeInteger(Number(given)))
    throw invalidRequest(`'${name}' must be a whole number`)
  return Number(given)
}

interface KeyRequest {
  readonly name: string
  readonly key: Uint8Array
  /** The value, if it came in a JSON body. */
  readonly value: unknown
}

const KEY_DOCUMENT = z.object({ key: z.string().optional() })
const DOCUMENT = KEY_DOCUMENT.extend({ value: z.unknown().optional() })

/**
 * Reads the request's key. If the key is in the query string, the body is the raw value, if the route takes one.
 * Otherwise, the body is JSON that holds the key and that value.
 */
async function readKey(call: Call, takesValue = false): Promise<KeyRequest> {
  const given = call.query.get('key')
  const hasDocument = given === null || (!takesValue && call.request.method !== 'GET')
  const { key = given ?? '', value } = hasDocument ? await readDocument(call, takesValue) : {}
  if (given !== null && key !== given) throw invalidRequest('the body and ?key= name different keys')
  if (key === '') throw invalidRequest(`missing 'key'`)
  return { name: key, key: Buffer.from(key), value }
}

async function readDocument(call: Call, takesValue: boolean): Promise<z.output<typeof DOCUMENT>> {
  const bytes = await call.readBody()
  try {
    const document: unknown = JSON.parse(bytes.toString() || '{}')
    checkFields(takesValue ? DOCUMENT : KEY_DOCUMENT, document, { ttl: TTL })
    return DOCUMENT.parse(document)
  } catch (error) {
    if (error instanceof GatewayError) throw error
    throw invalidRequest(call.query.has('key') ? 'with ?key=, this route takes no body' : `missing 'key'`)
  }
}

function ttlOf({ query }: Call): { readonly ttlMs?: number } {
  const given = query.get('ttl')
  if (given === null) return {}
  const ttlMs = parseDuration(given)
  if (ttlMs === undefined || ttlMs < 1) throw invalidRequest(`'ttl' must be a duration such as 10m`)
  return { ttlMs: Math.ceil(ttlMs) }
}

async function put(call: Call): Promise<HttpReply> {
  const requested = await readKey(call, true)
  const { name, key } = requested
  // Authorize early, so that a denied request's body is not read just to get the value. The service authorizes again.
  call.check('write', { kind: 'key', key })
  const lifetime = ttlOf(call)
  const bytes = await valueIn(call, requested)
  await call.services.storage.put(key, bytes, { ...call.options, ...lifetime })
  return { ...json({ status: 'ok', key: name, size: bytes.length }, 201), mustBeSent: true }
}

async function valueIn({ query, request }: Call, { value }: KeyRequest): Promise<Buffer> {
  return query.has('key')
    ? await request.body.read(KV_VALUE_BYTES)
    : fromBase64(value, `'value' must be in base64`)
}

async function get(call: Call): Promise<HttpReply> {
  const { name, key } = await readKey(call)
  const entry = await call.services.storage.get(key, call.options)
  if (entry === undefined) throw notFound(name)
  return { status: 200, type: 'binary', body: entry.value, heldBytes: entry.value.length, isRead: true }
}

async function remove(call: Call): Promise<HttpReply> {
  const { name, key } = await readKey(call)
  const result = await call.services.storage.delete(key, call.options)
  if (result.kind === 'applied' && result.existed[0] === false) throw notFound(name)
  return json({ status: 'ok', key: name })
}

async function exists(call: Call): Promise<HttpReply> {
  const { key } = await readKey(call)
  return json({ exists: await call.services.storage.exists(key, call.options) })
}

async function list(call: Call): Promise<HttpReply> {
  const { query, services, options } = call
  const prefix = Buffer.from(query.get('prefix') ?? '')
  const requested = Number(query.get('limit') ?? KEYS_LISTED)
  const limit =
    Number.isSafeInteger(requested) && requested > 0 ? Math.min(requested, KEYS_LISTED_MAX) : KEYS_LISTED
  const given = query.get('cursor') || null
  const page = await services.storage.list({
    ...options,
    prefix,
    limit,
    keysOnly: true,
    ...(given !== null && { cursor: Buffer.from(given, 'base64url') }),
  })
  const cursor = page.cursor && Buffer.from(page.cursor).toString('base64url')
  return json({
    keys: page.entries.map(({ key }) => Buffer.from(key).toString()),
    next_cursor: cursor,
  })
}

function notFound(name: string): GatewayError {
  return new GatewayError('GATEWAY_KEY_MISSING', 404, `key not found: ${name}`)
}
