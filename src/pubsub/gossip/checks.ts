/** Validates arguments at run time, because callers may not use TypeScript. */
import type { TopicMemberInit } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import { PUBSUB_LIMITS } from './limits.ts'

export function checkTopic(topic: string): void {
  checkText('a topic', topic, PUBSUB_LIMITS.topicBytesMax)
}

/** Checks a message's type and size. All topics share one size limit, because any topic may become durable. */
export function checkMessage(data: Uint8Array): void {
  const { messageBytesMax: bytesMax } = PUBSUB_LIMITS
  if (!(data instanceof Uint8Array)) throw pubsubInvalid('a message must be a Uint8Array')
  if (data.length <= bytesMax) return
  throw pubsubInvalid(`the message has ${data.length} bytes; ${bytesMax} are allowed`)
}

export function checkMember({ id, meta }: TopicMemberInit): { readonly id: string; readonly meta: unknown } {
  checkText('the id of a member', id, PUBSUB_LIMITS.memberIdBytesMax)
  return { id, meta: checkMeta(meta) }
}

/** Validates presence metadata, and returns it as other subscribers will receive it. */
export function checkMeta(meta: unknown): unknown {
  if (meta === undefined) return undefined
  const text = jsonOf(meta)
  if (text === undefined) throw pubsubInvalid("a member's `meta` must be something that JSON can express")
  const { memberMetaBytesMax } = PUBSUB_LIMITS
  if (Buffer.byteLength(text) > memberMetaBytesMax) {
    throw pubsubInvalid(`a member's \`meta\` may have ${memberMetaBytesMax} bytes of JSON`)
  }
  return JSON.parse(text)
}

function jsonOf(value: unknown): string | undefined {
  try {
    return JSON.stringify(value)
  } catch {
    return undefined
  }
}

function checkText(what: string, text: string, bytesMax: number): void {
  const isText = typeof text === 'string' && text !== '' && text.isWellFormed()
  if (!isText || Buffer.byteLength(text) > bytesMax) {
    throw pubsubInvalid(`${what} must be a string of 1 to ${bytesMax} bytes`)
  }
}

export function pubsubInvalid(why: string): DebrosError {
  return new DebrosError('PUBSUB_INVALID', why)
}
