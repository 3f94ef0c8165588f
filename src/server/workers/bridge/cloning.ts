/** Prepares principals, options and events for the structured clone that takes them to another thread. */

import {
  type Authenticated,
  type Credentials,
  givenCredentials,
  type Principal,
  principalOf,
  requirePrincipal,
} from '../../../api/access/index.ts'
import type { SubscribeOptions, TopicMemberInit } from '../../../api/index.ts'
import type { Events } from '../../../base/index.ts'
import { ownBytes } from '../../../base/system/index.ts'

/**
 * A principal in cloneable form. Users are sent as their credentials, because a custom authorizer may need the
 * password.
 */
export type SentPrincipal = Principal | ({ readonly kind: 'credentials' } & Credentials)

export function sendPrincipal(principal: Principal): SentPrincipal {
  const credentials = principal.kind === 'user' ? givenCredentials(principal) : undefined
  return credentials === undefined ? principal : { ...credentials, kind: 'credentials' }
}

export function receivePrincipal(sent: SentPrincipal): Principal {
  return sent.kind === 'credentials'
    ? principalOf({ username: sent.username, password: sent.password })
    : sent
}

/** The options that need conversion. The method's other options are sent unchanged. */
export interface SentOptions {
  readonly principal?: SentPrincipal
  readonly member?: TopicMemberInit
}

export function sendOptions({ signal: _, principal, member, ...rest }: SubscribeOptions): SentOptions {
  const sent: { -readonly [Name in keyof SentOptions]: SentOptions[Name] } & typeof rest = rest
  if (principal !== undefined) sent.principal = sendPrincipal(principal)
  if (member !== undefined) sent.member = sendMember(member)
  return sent
}

export function receiveOptions(sent: SentOptions, signal: AbortSignal | undefined): Authenticated {
  const { principal, member } = sent
  const options: Record<string, unknown> = sent as Record<string, unknown> // a clone, so it is safe to mutate
  if (principal !== undefined) options.principal = receivePrincipal(principal)
  if (member !== undefined) options.member = receiveMember(member)
  if (signal !== undefined) options.signal = signal
  const received = options as unknown as Authenticated // checked in the next line
  requirePrincipal(received)
  return received
}

/**
 * Prepares a topic's presence member for sending to another thread. The client-supplied `meta` may be nested too deeply
 * for a structured clone, so it is sent as a JSON string, or as null if `JSON.stringify` fails too.
 */
export function sendMember<Member extends TopicMemberInit>(member: Member): Member {
  try {
    return { ...member, meta: JSON.stringify(member.meta) }
  } catch {
    return { ...member, meta: null }
  }
}

export function receiveMember<Member extends TopicMemberInit>(member: Member): Member {
  const { meta } = member
  if (meta === null) return { ...member, meta: Symbol('no JSON') } // still unserializable, so the service rejects it
  return typeof meta === 'string' ? { ...member, meta: JSON.parse(meta) } : member
}

/** Converts the `member` field of a topic or feed event, if it has one. `convert` is `sendMember` or `receiveMember`. */
export function withMember<Event extends object>(
  event: Event,
  convert: (member: TopicMemberInit) => TopicMemberInit,
): Event {
  return 'member' in event ? { ...event, member: convert(event.member as TopicMemberInit) } : event
}

/** The assumed size of a number, or of an object without its fields. */
const VALUE_BYTES = 8

/** Copies plain data, giving each byte array a buffer of its own size. Cloning a view would clone its whole buffer. */
class Trimmer {
  /** The approximate total size copied. */
  bytes = 0

  trim<Value>(value: Value): Value {
    return this.#copy(value) as Value // the copy has the same shape
  }

  #copy(value: unknown): unknown {
    this.bytes += typeof value === 'string' ? value.length : VALUE_BYTES
    if (typeof value !== 'object' || value === null) return value
    if (Array.isArray(value)) return value.map((item) => this.#copy(item))
    if (value instanceof Uint8Array) {
      this.bytes += value.length
      return value.length === value.buffer.byteLength ? value : ownBytes(value)
    }
    // Copy by spreading, which keeps a field named `__proto__` as data instead of setting the prototype.
    const copy: Record<string, unknown> = { ...value }
    for (const name in copy) copy[name] = this.#copy(copy[name])
    return copy
  }
}

export function trimmed<Value>(value: Value): Value {
  return new Trimmer().trim(value)
}

/**
 * The approximate size of a batch of events sent to a worker. Further events stay on the main thread, where slow
 * subscribers share one copy of them.
 */
const READ_BYTES = 256 * 1024

/**
 * Caches the cloneable form of each event. Subscribers of the same data thus get the same object, which is cloned only
 * once per batch of messages to a worker.
 */
const SENT = new WeakMap<object, { readonly event: object; readonly bytes: number }>()

/** On the main thread: wraps an event source, so that an I/O worker can read it in batches. */
export function sentEvents(events: Pick<Events<object>, 'read' | 'close'>) {
  let arrived: readonly object[] = []
  let next = 0
  return {
    read: async (): Promise<readonly object[]> => {
      if (next === arrived.length) [arrived, next] = [await events.read(), 0]
      const taken: object[] = []
      for (let size = 0; next < arrived.length && size < READ_BYTES; next++) {
        const { event, bytes } = sent(arrived[next] as object)
        taken.push(event)
        size += bytes
      }
      if (next === arrived.length) [arrived, next] = [[], 0]
      return taken
    },
    close: () => events.close(),
  }
}

function sent(event: object): { readonly event: object; readonly bytes: number } {
  let known = SENT.get(event)
  if (known === undefined) {
    const trimmer = new Trimmer()
    known = { event: trimmer.trim(withMember(event, sendMember)), bytes: trimmer.bytes }
    SENT.set(event, known)
  }
  return known
}
