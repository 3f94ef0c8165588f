/**
 * Seals keys for wallets, and encrypts data with a key. Anybody who knows an address can seal a key for it: an Ed25519
 * key also works for X25519, so the recipient need not publish anything first, or be online.
 */
import { chacha20poly1305, xchacha20poly1305 } from '@noble/ciphers/chacha.js'
import { ed25519, x25519 } from '@noble/curves/ed25519.js'
import { hkdf } from '@noble/hashes/hkdf.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { concat, fromBase58, fromBase64, toBase64, utf8 } from './bytes.ts'
import { ADDRESS_BYTES, type Wallet } from './wallet.ts'

export const KEY_BYTES = 32
const NONCE_BYTES = 24
/** A constant nonce is safe, because each sealing key is only used once. */
const ONLY_NONCE = new Uint8Array(12)
/** Texts are padded to a multiple of this, so that their size reveals little. */
const PADDING = 128

/** A key that is sealed for several wallets. */
export interface Seals {
  /** The public key of the sender, in base64. The same for all of them. */
  readonly by: string
  /** The sealed keys by address, in base64. */
  readonly to: Readonly<Record<string, string>>
}

export function sealKey(key: Uint8Array, addresses: readonly string[], context: string): Seals {
  const secret = x25519.utils.randomSecretKey()
  const by = x25519.getPublicKey(secret)
  const seal = (address: string): [string, string] => {
    const shared = x25519.getSharedSecret(secret, ed25519.utils.toMontgomery(keyOf(address)))
    return [
      address,
      toBase64(chacha20poly1305(wrapper({ shared, by, address, context }), ONLY_NONCE).encrypt(key)),
    ]
  }
  return { by: toBase64(by), to: Object.fromEntries(addresses.map(seal)) }
}

/** Undefined if it is not for this wallet, or has been changed. */
export function openSeal({ address, secret }: Wallet, seals: Seals, context: string): Uint8Array | undefined {
  if (!Object.hasOwn(seals.to, address)) return undefined
  try {
    const by = fromBase64(seals.by)
    const shared = x25519.getSharedSecret(ed25519.utils.toMontgomerySecret(secret), by)
    const sealed = fromBase64(seals.to[address] ?? '')
    const key = chacha20poly1305(wrapper({ shared, by, address, context }), ONLY_NONCE).decrypt(sealed)
    return key.length === KEY_BYTES ? key : undefined
  } catch {
    return undefined
  }
}

interface WrapperInit {
  readonly shared: Uint8Array
  readonly by: Uint8Array
  readonly address: string
  readonly context: string
}

function wrapper({ shared, by, address, context }: WrapperInit): Uint8Array {
  return hkdf(sha256, shared, concat(by, keyOf(address)), utf8(`anchat seal ${context}`), KEY_BYTES)
}

function keyOf(address: string): Uint8Array {
  const key = fromBase58(address, ADDRESS_BYTES)
  if (key === undefined) throw new Error(`not an address: ${address}`)
  return key
}

/** A key that only this wallet has, for one purpose. */
export function ownKey({ secret }: Wallet, purpose: 'settings' | 'transcript' | 'device'): Uint8Array {
  return hkdf(sha256, secret, undefined, utf8(`anchat ${purpose}`), KEY_BYTES)
}

/** The same `context` is needed to decrypt it. */
export function encrypt(value: unknown, key: Uint8Array, context: string): string {
  const text = utf8(JSON.stringify(value))
  const padded = new Uint8Array(Math.ceil(text.length / PADDING) * PADDING).fill(0x20)
  padded.set(text)
  const nonce = crypto.getRandomValues(new Uint8Array(NONCE_BYTES))
  return toBase64(concat(nonce, xchacha20poly1305(key, nonce, utf8(context)).encrypt(padded)))
}

/** Undefined if it has another key or context, or has been changed. */
export function decrypt(text: string, key: Uint8Array, context: string): unknown {
  try {
    const bytes = fromBase64(text)
    const cipher = xchacha20poly1305(key, bytes.subarray(0, NONCE_BYTES), utf8(context))
    return JSON.parse(new TextDecoder().decode(cipher.decrypt(bytes.subarray(NONCE_BYTES))))
  } catch {
    return undefined
  }
}
