/**
 * Locks over HTTP. These are the same locks that other clients use, such as `debros lock`. A lock is a FIFO queue of
 * tickets (KV keys with a TTL), and the oldest ticket holds the lock (see `src/client/services/network-locks.ts`). The
 * caller must renew its lock before the TTL expires.
 */

import { z } from 'zod'
import { NODE } from '../../api/access/index.ts'
import { hasErrorCode } from '../../base/index.ts'
import type { KvEntry } from '../../kv/index.ts'
import type { KvOperation } from '../../kv/operations/index.ts'
import { GatewayError } from './errors.ts'
import { type Call, json, OK, post, type Route } from './route.ts'

const TTL_MS = 15_000
const WAIT_MS_MAX = 60_000

const NAME = z.string().min(1).max(256)
const TOKEN = z.int().positive()
const TTL = z.int().min(1_000).max(3_600_000).default(TTL_MS)
const ACQUIRE = z.object({ name: NAME, ttl_ms: TTL, wait_ms: z.int().min(0).max(WAIT_MS_MAX).default(0) })
const RENEW = z.object({ name: NAME, token: TOKEN, ttl_ms: TTL })
const RELEASE = z.object({ name: NAME, token: TOKEN })
const HELD = z.object({ name: NAME, token: TOKEN, ttl_ms: z.int() })

export const LOCK_ROUTES: readonly Route[] = [
  post('/v1/lock/acquire', {
    summary: 'Acquire a lock, waiting up to a minute. Each new holder gets a larger fencing token',
    body: { schema: ACQUIRE, refusal: 'invalid body: {name, ttl_ms?, wait_ms?}' },
    replies: { 200: HELD },
    handle: acquire,
  }),
  post('/v1/lock/renew', {
    summary: 'Renew a lock for another ttl_ms',
    body: { schema: RENEW, refusal: 'invalid body: {name, token, ttl_ms?}' },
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
  return page.entries.toSorted((a, b) => a.revision - b.revision)
}

function prefixOf(name: string): Uint8Array {
  return Buffer.from(`lock/${encodeURIComponent(name)}/`)
}

async function acquire(call: Call<z.output<typeof ACQUIRE>>) {
  const { name, ttl_ms: ttlMs, wait_ms: waitMs } = call.body
  const { storage } = call.services
  const { requestId: _, ...options } = call.options
  const deadlineMs = performance.now() + waitMs
  const isTaken = (await queueOf(call, name)).length > 0
  if (isTaken && waitMs === 0) throw taken(name)
  const key = Buffer.concat([prefixOf(name), Buffer.from(crypto.randomUUID())])
  try {
    const ticket = await storage.put(key, new Uint8Array(), { ...options, ttlMs })
    const token = ticket.kind === 'applied' ? ticket.revision : 0 // an unconditional put is always applied
    for (;;) {
      const queue = await queueOf(call, name)
      const place = queue.findIndex(({ revision }) => revision === token)
      const before = queue[place - 1]
      // Renew the ticket, so that the holder has a full TTL when it gets the response.
      const isKept = place !== -1 && (await touch(call, { key, revision: token, ttlMs }))
      if (isKept && before === undefined) return json({ name, token, ttl_ms: ttlMs })
      const leftMs = deadlineMs - performance.now()
      if (!isKept || before === undefined || leftMs <= 0) throw taken(name)
      const timeoutMs = Math.ceil(Math.min(leftMs, ttlMs / 3))
      await storage.changed(before.key, before.revision, { ...options, timeoutMs })
    }
  } catch (error) {
    removeTicket(call, key).catch(() => {}) // on failure, the TTL removes the key
    throw error
  }
}

/**
 * Removes the caller's key from the lock's queue. Works even if the caller disconnected (which aborts its signal) or
 * lost its rights while waiting.
 */
async function removeTicket({ services: { storage }, options }: Call, key: Uint8Array): Promise<void> {
  const { signal: _signal, requestId: _, ...rest } = options
  await storage.delete(key, rest).catch((error: unknown) => {
    if (!hasErrorCode(error, 'NOT_AUTHORIZED')) throw error
    return storage.delete(key, { ...rest, principal: NODE })
  })
}

async function renew(call: Call<z.output<typeof RENEW>>) {
  const { name, token, ttl_ms: ttlMs } = call.body
  const [first] = await queueOf(call, name)
  const isHeld = first?.revision === token && (await touch(call, { key: first.key, revision: token, ttlMs }))
  if (!isHeld) throw new GatewayError('LOCK_LOST', 409, `the lock "${name}" is not held with this token`)
  return json({ name, token, ttl_ms: ttlMs })
}

async function release(call: Call<z.output<typeof RELEASE>>) {
  const { name, token } = call.body
  const ticket = (await queueOf(call, name)).find(({ revision }) => revision === token)
  if (ticket !== undefined) await call.services.storage.delete(ticket.key, call.options)
  return json({ status: 'ok' })
}

async function touch(
  call: Call,
  init: Omit<Extract<KvOperation, { kind: 'touch' }>, 'kind'>,
): Promise<boolean> {
  const { requestId: _, ...options } = call.options
  return (await call.services.storage.batch([{ kind: 'touch', ...init }], options)).kind === 'applied'
}

function taken(name: string): GatewayError {
  return new GatewayError('LOCK_TAKEN', 409, `the lock "${name}" is held by another client`, {
    retryable: true,
  })
}
