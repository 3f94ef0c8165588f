/**
 * The entries of the log: JSON with a wallet's signature. Each contains its room and number, so it is only valid in one
 * place.
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { concat, toBase64, utf8 } from './bytes.ts'
import type { Change, Membership } from './membership.ts'
import type { Seals } from './seal.ts'
import { isSignedBy, SIGNATURE_BYTES, type Wallet } from './wallet.ts'

interface Place {
  readonly room: string
  readonly number: number
  readonly author: string
  /** Lets the author find a record whose reply was lost. */
  readonly id?: string | undefined
  /** When the author sent it, by the author's clock. */
  readonly timeMs: number
  /** Encrypted with the key of the epoch. */
  readonly body: string
}

export interface MessageRecord extends Place {
  readonly type: 'message'
  /** The number of the change that created its key. */
  readonly epoch: number
}

export interface ChangeRecord extends Place {
  readonly type: 'change'
  readonly change: Change
  /** The membership after the change. */
  readonly membership: Membership
  /** The number of earlier messages. */
  readonly messages: number
  /** The previous valid change. */
  readonly before: { readonly number: number; readonly hash: string } | undefined
  /** The MLS commit for the other devices, in base64. Empty in the first change. */
  readonly commit: string
  /** Hash of the data with which new devices enter. Forged data would lead them into another group. */
  readonly door: string
  /** The new key, sealed for each member. */
  readonly seals: Seals
}

export function encodeRecord(record: MessageRecord | ChangeRecord, wallet: Wallet): Uint8Array {
  const bytes = utf8(JSON.stringify(record))
  return concat(wallet.sign(record.type, bytes), bytes)
}

/** Undefined if it was made for another place, or by somebody else. */
export function decodeRecord<Type extends 'message' | 'change'>(
  bytes: Uint8Array | undefined,
  { type, room, number }: { readonly type: Type; readonly room: string; readonly number: number },
): (Type extends 'message' ? MessageRecord : ChangeRecord) | undefined {
  if (bytes === undefined) return undefined
  try {
    const signed = bytes.subarray(SIGNATURE_BYTES)
    const record = JSON.parse(new TextDecoder().decode(signed))
    if (record.type !== type || record.room !== room || record.number !== number) return undefined
    if (!Number.isSafeInteger(record.timeMs) || typeof record.body !== 'string') return undefined
    const signature = bytes.subarray(0, SIGNATURE_BYTES)
    return isSignedBy(record.author, { purpose: type, bytes: signed, signature }) ? record : undefined
  } catch {
    return undefined
  }
}

export function hashOf(bytes: Uint8Array): string {
  return toBase64(sha256(bytes))
}
