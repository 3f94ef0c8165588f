/**
 * Locks over HTTP. These are the same locks that other clients use (see `src/api/lock-queue.ts`), but the caller must
 * renew its lock itself before the TTL expires.
 *
 * All attempts with the same `Idempotency-Key` share one ticket, so a retry learns the token of the first. An attempt
 * that gives up must then not remove a ticket by which another has acquired the lock. So acquiring also writes a
 * *grant*: a second key, whose absence is a condition of the removal. It is renewed and released with its ticket.
 */

import { hash } from 'node:crypto'
import { z } from 'zod'
import { NODE, ownerName } from '../../api/access/index.ts'
import { hasKey, LOCK_TTL_MS, LockQueue, lockTaken } from '../../api/index.ts'
import { hasErrorCode } from '../../base/index.ts'
import type { KvEntry } from '../../kv/index.ts'
import type { KvOperation } from '../../kv/operations/index.ts'
import { GatewayError } from './errors.ts'
import { type Call, json, OK, post, type Route } from './route.ts'

const WAIT_MS_MAX = 60_000
const EMPTY = new Uint8Array()
const GRANTED = '.granted'

const NAME = z.string().min(1).max(256)
const TOKEN = z.int().positive()
const TTL = z.int().min(LOCK_TTL_MS.min).max(3_600_000)
const ACQUIRE = z.object({
  name: NAME,
  ttl_ms: TTL.default(LOCK_TTL_MS.default),
  wait_ms: z.int().min(0).max(WAIT_MS_MAX).default(0),
})
const RENEW = z.object({ name: NAME, token: TOKEN, ttl_ms: TTL.optional() })
/** The response of an acquisition can be sent back as it is. */
const RELEASE = RENEW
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

function queueOf(call: Call, name: string): LockQueue {
  const { requestId: _, ...options } = call.options
  const queue: LockQueue = new LockQueue(name, {
    list: (page) => {
      const keys = { kind: 'keys', prefix: queue.keyOf('') } as const
      call.check('read', keys)
      call.check('write', keys)
      return call.services.storage.list({ ...options, ...page })
    },
    changed: (key, revision, timeoutMs) =>
      call.services.storage.changed(key, revision, { ...options, timeoutMs }),
  })
  return queue
}

/** A ticket's key ends with the TTL that was asked for. 0 if another kind of client wrote it. */
function acquiredTtlOf(ticket: Uint8Array): number {
  return Number(/\+(\d+)$/.exec(Buffer.from(ticket).toString())?.[1] ?? 0)
}

function grantOf(ticket: Uint8Array): Uint8Array {
  return Buffer.concat([ticket, Buffer.from(GRANTED)])
}

async function acquire(call: Call<z.output<typeof ACQUIRE>>) {
  const { name, ttl_ms: ttlMs, wait_ms: waitMs } = call.body
  const { requestId, ...options } = call.options
  const deadlineMs = performance.now() + waitMs
  const id = requestId
    ? hash('sha256', JSON.stringify([ownerName(options.principal), requestId]))
    : crypto.randomUUID()
  const queue = queueOf(call, name)
  const key = queue.keyOf(`${id}+${ttlMs}`)
  const isOwn = hasKey(key)
  const grant: KvOperation[] = requestId ? [{ kind: 'put', key: grantOf(key), value: EMPTY, ttlMs }] : []
  // The last renewal gives the holder a full TTL when it gets the response.
  const renew = (ticket: KvEntry, isFirst: boolean): Promise<boolean> =>
    apply(call, [...queue.renewal(ticket, ttlMs), ...(isFirst ? grant : [])])
  const tickets = await queue.tickets()
  if (tickets.length > 0 && waitMs === 0 && !tickets.some(isOwn)) throw lockTaken(name)
  try {
    // Another attempt may have stored the ticket already, and removes it if it gives up.
    do {
      await apply(call, [{ ...ifAbsent(key), value: EMPTY, ttlMs }])
      const ticket = await queue.waitForTurn({ isOwn, deadlineMs, intervalMs: ttlMs / 3, renew })
      if (ticket !== undefined) return json({ name, token: ticket.revision, ttl_ms: ttlMs })
    } while (performance.now() < deadlineMs)
    throw lockTaken(name)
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
  const queue = queueOf(call, name)
  const tickets = await queue.tickets()
  const [first] = tickets
  const ttlMs = call.body.ttl_ms ?? Math.max(LOCK_TTL_MS.default, first ? acquiredTtlOf(first.key) : 0)
  const grants = first === undefined ? [] : tickets.filter(hasKey(grantOf(first.key)))
  const renewals = grants.map(({ key }) => ({ kind: 'touch', key, ttlMs }) as const)
  const isHeld =
    first?.revision === token && (await apply(call, [...queue.renewal(first, ttlMs), ...renewals]))
  if (!isHeld) throw new GatewayError('LOCK_LOST', 409, `the lock "${name}" is not held with this token`)
  return json({ name, token, ttl_ms: ttlMs })
}

async function release(call: Call<z.output<typeof RELEASE>>) {
  const { name, token } = call.body
  const ticket = (await queueOf(call, name).tickets()).find(({ revision }) => revision === token)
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

/** Returns whether all conditions held. The operations are idempotent, so they need no request id. */
async function apply(
  { services, options: { requestId: _, ...options } }: Call,
  operations: readonly KvOperation[],
): Promise<boolean> {
  return (await services.storage.batch(operations, options)).kind === 'applied'
}
