/**
 * Locks over HTTP. These are the same locks that other clients use, such as `debros lock`. A lock is a FIFO queue of
 * tickets (KV keys with a TTL), and the oldest ticket holds the lock (see `src/client/services/network-locks.ts`). The
 * caller must renew its lock before the TTL expires.
 *
 * All attempts with the same `Idempotency-Key` share one ticket, so a retry learns the token of the first. An attempt
 * that gives up must then not remove a ticket by which another has acquired the lock. So acquiring also writes a
 * *grant*: a second key, whose absence is a condition of the removal. It is renewed and released with its ticket.
 */

import { hash } from 'node:crypto'
import { z } from 'zod'
import { NODE, ownerName } from '../../api/access/index.ts'
import { hasErrorCode } from '../../base/index.ts'
import type { KvEntry } from '../../kv/index.ts'
import type { KvOperation } from '../../kv/operations/index.ts'
import { GatewayError } from './errors.ts'
import { type Call, json, OK, post, type Route } from './route.ts'

const TTL_MS = 15_000
const WAIT_MS_MAX = 60_000
const EMPTY = new Uint8Array()
const GRANTED = '.granted'

const NAME = z.string().min(1).max(256)
const TOKEN = z.int().positive()
const TTL = z.int().min(1_000).max(3_600_000)
const ACQUIRE = z.object({
  name: NAME,
  ttl_ms: TTL.default(TTL_MS),
  wait_ms: z.int().min(0).max(WAIT_MS_MAX).default(0),
})
const RENEW = z.object({ name: NAME, token: TOKEN, ttl_ms: TTL.optional() })
const RELEASE = z.object({ name: NAME, token: TOKEN })
const HELD = z.object({ name: NAME, token: TOKEN, ttl_ms: z.int() })

export const LOCK_ROUTES: readonly Route[] = [
  post('/v1/lock/acquire', {
    summary: 'Acquire a lock, waiting up to a minute. Each new holder gets a larger fencing token',
    body: {
      schema: ACQUIRE,
      refusal: 'invalid body: {name, ttl_ms? (1000 to 3600000), wait_ms? (up to 60000)}',
    },
    replies: { 200: HELD },
    waits: true,
    handle: acquire,
  }),
  post('/v1/lock/renew', {
    summary: 'Renew a lock for another ttl_ms',
    body: { schema: RENEW, refusal: 'invalid body: {name, token, ttl_ms? (1000 to 3600000)}' },
    replies: { 200: HELD },
    handle: renew,
  }),
  post('/v1/lock/release', {
    summary: 'Release a lock',
    body: { schema: RELEASE, refusal: 'invalid body: {name, token}' },
    replies: { 200: OK },
    handle: release,
  }),
]

/** Returns the keys in a lock's queue, oldest first. */
async function queueOf(call: Call, name: string): Promise<readonly KvEntry[]> {
  const prefix = prefixOf(name)
  call.check('read', { kind: 'keys', prefix })
  call.check('write', { kind: 'keys', prefix })
  const page = await call.services.storage.list({ ...call.options, prefix, limit: 10_000, keysOnly: true })
  const names = new Set(page.entries.map(({ key }) => Buffer.from(key).toString()))
  // A gateway of version 0.4.0 releases a ticket without its grant, which would then block the queue.
  const orphans = page.entries.filter(({ key }) => {
    const text = Buffer.from(key).toString()
    return text.endsWith(GRANTED) && !names.has(text.slice(0, -GRANTED.length))
  })
  for (const entry of orphans) await apply(call, [removal(entry)])
  return page.entries.filter((entry) => !orphans.includes(entry)).sort((a, b) => a.revision - b.revision)
}

function prefixOf(name: string): Uint8Array {
  return Buffer.from(`lock/${encodeURIComponent(name)}/`)
}

/** A ticket's key ends with the TTL that was asked for. 0 if another kind of client, or an older gateway, wrote it. */
function acquiredTtlOf(ticket: Uint8Array): number {
  return Number(/\+(\d+)$/.exec(Buffer.from(ticket).toString())?.[1] ?? 0)
}

function grantOf(ticket: Uint8Array): Uint8Array {
  return Buffer.concat([ticket, Buffer.from(GRANTED)])
}

/** The key that exists while a restore revokes the lock (see `src/backup/full/locks.ts`). */
function barrierOf(name: string): Uint8Array {
  return Buffer.concat([prefixOf(name), Buffer.from('restore')])
}

function isAt(key: Uint8Array): (entry: KvEntry) => boolean {
  return (entry) => Buffer.compare(entry.key, key) === 0
}

async function acquire(call: Call<z.output<typeof ACQUIRE>>) {
  const { name, ttl_ms: ttlMs, wait_ms: waitMs } = call.body
  const { requestId, ...options } = call.options
  const deadlineMs = performance.now() + waitMs
  const id = requestId
    ? hash('sha256', JSON.stringify([ownerName(options.principal), requestId]))
    : crypto.randomUUID()
  const key = Buffer.concat([prefixOf(name), Buffer.from(`${id}+${ttlMs}`)])
  const grant: KvOperation[] = requestId ? [{ kind: 'put', key: grantOf(key), value: EMPTY, ttlMs }] : []
  let queue = await queueOf(call, name)
  if (queue.length > 0 && waitMs === 0 && !queue.some(isAt(key))) throw taken(name)
  try {
    for (;;) {
      // The ticket is missing at first, and again if an earlier attempt has given up since.
      if (!queue.some(isAt(key))) await apply(call, [{ ...ifAbsent(key), value: EMPTY, ttlMs }])
      queue = await queueOf(call, name)
      const place = queue.findIndex(isAt(key))
      const [before, ticket] = [queue.find(isAt(barrierOf(name))) ?? queue[place - 1], queue[place]]
      // Renew the ticket, so that the holder has a full TTL when it gets the response.
      const isKept =
        ticket && (await apply(call, [...renewal(name, ticket, ttlMs), ...(place === 0 ? grant : [])]))
      if (isKept && place === 0) return json({ name, token: ticket.revision, ttl_ms: ttlMs })
      const leftMs = deadlineMs - performance.now()
      if (leftMs <= 0) throw taken(name)
      const timeoutMs = Math.ceil(Math.min(leftMs, ttlMs / 3))
      if (before) await call.services.storage.changed(before.key, before.revision, { ...options, timeoutMs })
    }
  } catch (error) {
    removeTicket(call, key).catch(() => {}) // on failure, the TTL removes the key
    if (options.signal?.aborted && !call.request.signal.aborted)
      throw new GatewayError('NODE_STOPPED', 503, 'the gateway is stopping', { retryable: true })
    throw error
  }
}

/**
 * Removes the caller's key from the lock's queue. Works even if the caller disconnected (which aborts its signal) or
 * lost its rights while waiting.
 */
async function removeTicket({ services: { storage }, options }: Call, key: Uint8Array): Promise<void> {
  const { signal: _signal, requestId: _, ...rest } = options
  const operations: KvOperation[] = [ifAbsent(grantOf(key)), { kind: 'delete', key }]
  await storage.batch(operations, rest).catch((error: unknown) => {
    if (!hasErrorCode(error, 'NOT_AUTHORIZED') && !hasErrorCode(error, 'AUTH_INVALID')) throw error
    return storage.batch(operations, { ...rest, principal: NODE })
  })
}

async function renew(call: Call<z.output<typeof RENEW>>) {
  const { name, token } = call.body
  const queue = await queueOf(call, name)
  const [first] = queue
  const ttlMs = call.body.ttl_ms ?? Math.max(TTL_MS, first ? acquiredTtlOf(first.key) : 0)
  const grants = first === undefined ? [] : queue.filter(isAt(grantOf(first.key)))
  const renewals = grants.map(({ key }) => ({ kind: 'touch', key, ttlMs }) as const)
  const isHeld =
    first?.revision === token && (await apply(call, [...renewal(name, first, ttlMs), ...renewals]))
  if (!isHeld) throw new GatewayError('LOCK_LOST', 409, `the lock "${name}" is not held with this token`)
  return json({ name, token, ttl_ms: ttlMs })
}

async function release(call: Call<z.output<typeof RELEASE>>) {
  const { name, token } = call.body
  const ticket = (await queueOf(call, name)).find(({ revision }) => revision === token)
  // Conditional, because a later acquisition with the same `Idempotency-Key` has the same ticket key.
  if (ticket !== undefined) await apply(call, [removal(ticket), { kind: 'delete', key: grantOf(ticket.key) }])
  return json({ status: 'ok' })
}

/** As it is, this only asserts that the key is absent. */
function ifAbsent(key: Uint8Array): Extract<KvOperation, { kind: 'compare-and-swap' }> {
  return { kind: 'compare-and-swap', key, expected: { kind: 'absent' }, value: undefined }
}

function removal({ key, revision }: KvEntry): KvOperation {
  return { ...ifAbsent(key), expected: { kind: 'revision', revision } }
}

function renewal(name: string, { key, revision }: KvEntry, ttlMs: number): KvOperation[] {
  return [ifAbsent(barrierOf(name)), { kind: 'touch', key, revision, ttlMs }]
}

/** Returns whether all conditions held. The operations are idempotent, so they need no request id. */
async function apply(
  { services, options: { requestId: _, ...options } }: Call,
  operations: readonly KvOperation[],
): Promise<boolean> {
  return (await services.storage.batch(operations, options)).kind === 'applied'
}

function taken(name: string): GatewayError {
  return new GatewayError('LOCK_TAKEN', 409, `the lock "${name}" is held by another client`, {
    retryable: true,
  })
}
