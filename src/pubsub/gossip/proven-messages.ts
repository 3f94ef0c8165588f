/**
 * Patches gossipsub to skip redundant signature checks, which are half of a message's cost. A signature is only needed
 * to authenticate a forwarded message. In this cluster, messages come directly from their authors, over authenticated
 * connections. Any other message is still verified.
 *
 * Gossipsub also tracks every message id for two minutes, for peer scoring. To save that memory, the patch gives all
 * messages the same id.
 *
 * Remove this if gossipsub gets a setting to accept messages from their authors without verifying them.
 */
import type { GossipSub } from '@chainsafe/libp2p-gossipsub'
import type { PeerId } from '@libp2p/interface'

const SEQUENCE_NUMBER_BYTES = 8

/** A message as gossipsub reads it from a stream. */
interface ReceivedMessage {
  readonly from?: Uint8Array
  readonly topic: string
  readonly data?: Uint8Array
  readonly seqno?: Uint8Array
  readonly signature?: Uint8Array
}

/** Undocumented parts of gossipsub. */
interface Inside {
  validateReceivedMessage?: (neighbour: PeerId, message: ReceivedMessage) => Promise<Result>
}

interface Result {
  readonly code: string
  readonly messageId?: object
  readonly msg?: { readonly type?: string; readonly [field: string]: unknown }
}

/**
 * A dummy id shared by all messages. Gossipsub needs ids only to forward messages and request missing ones, and does
 * neither here.
 */
const MESSAGE_ID = { msgId: new Uint8Array(0), msgIdStr: '' }

/**
 * Skips signature verification for messages received directly from their author. The first message still goes through
 * gossipsub's own validation, so that we can confirm the shape of the result that this patch imitates. If gossipsub's
 * internals change, the patch does nothing, and only its time and memory savings are lost.
 */
export function trustConnections(gossip: GossipSub): void {
  const inside = gossip as unknown as Inside
  const validate = inside.validateReceivedMessage?.bind(gossip)
  if (validate === undefined) return
  let isKnown: boolean | undefined
  inside.validateReceivedMessage = async (neighbour, message) => {
    const msg = isKnown === false ? undefined : signedBy(neighbour, message)
    if (msg === undefined) return await validate(neighbour, message)
    const trusted: Result = { code: 'valid', messageId: MESSAGE_ID, msg }
    if (isKnown === true) return trusted
    const verified = await validate(neighbour, message)
    if (verified.code !== 'invalid') isKnown = isSimilar(verified, trusted)
    return verified
  }
}

/** Whether the two results have the same fields and message type. */
function isSimilar(verified: Result, trusted: Result): boolean {
  const fields = ({ code, messageId = {}, msg = {} }: Result): string =>
    [code, msg.type, ...[messageId, msg].map((part) => Object.keys(part).sort())].join()
  return fields(verified) === fields(trusted)
}

/** The message in gossipsub's internal form, if this neighbour is its author. */
function signedBy(neighbour: PeerId, message: ReceivedMessage): Result['msg'] {
  const { from, topic, data = new Uint8Array(0), seqno, signature } = message
  if (from === undefined || seqno?.length !== SEQUENCE_NUMBER_BYTES || signature === undefined)
    return undefined
  if (!neighbour.equals(from)) return undefined
  const sequenceNumber = new DataView(seqno.buffer, seqno.byteOffset).getBigUint64(0)
  return { type: 'signed', from: neighbour, topic, data, sequenceNumber, signature, key: neighbour.publicKey }
}
