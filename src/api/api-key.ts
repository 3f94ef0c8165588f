/**
 * The format of API keys: `ak_<id>_<secret>:<namespace>`. The prefix makes leaked keys easy to find. The id is not
 * secret, so it can identify a key in a list. The namespace is for clients, and may be missing.
 *
 * Only a hash of the secret is stored. The secret is random, so a plain hash is enough. Clients generate their own keys
 * and send only the hash, so the secret is never in that request, and the request can be retried.
 */

const ID_LENGTH = 12
/** The length of an API key's secret in base32 characters (160 bits). */
const SECRET_LENGTH = 32
const ALPHABET = 'abcdefghijklmnopqrstuvwxyz234567'
const ID = new RegExp(`^ak_[a-z2-7]{${ID_LENGTH}}$`)
const TEXT = new RegExp(`^(ak_[a-z2-7]{${ID_LENGTH}})_([a-z2-7]{${SECRET_LENGTH}})(?::(.+))?$`)
const HASH_BYTES = 32
const WALLET_KEY = /^ak_([es])([0-9]{1,9})x([0-9A-Za-z]{32,44})_([a-z2-7]{32}):(.+)$/

/** The form in which nodes store and compare a key. */
export interface KeyHash {
  readonly id: string
  readonly hash: Uint8Array
}

interface NewKey extends KeyHash {
  readonly text: string
}

interface PresentedKey {
  readonly id: string
  readonly secret: string
  readonly namespace: string | undefined
}

export async function makeApiKey(namespace: string): Promise<NewKey> {
  const id = `ak_${randomText(ID_LENGTH)}`
  const secret = randomText(SECRET_LENGTH)
  const bytes = new TextEncoder().encode(secret)
  // Browsers have no `crypto.subtle` without HTTPS.
  const hash = crypto.subtle
    ? new Uint8Array(await crypto.subtle.digest('SHA-256', bytes))
    : (await import('@noble/hashes/sha2.js')).sha256(bytes)
  return { id, text: `${id}_${secret}:${namespace}`, hash }
}

/**
 * Splits an API key into its parts, or returns undefined if it is malformed. The secret is left unhashed: nodes hash it
 * themselves, to avoid a round trip to Web Crypto's thread pool.
 */
export function parseApiKey(text: string): PresentedKey | undefined {
  const [, id, secret, namespace] = TEXT.exec(text) ?? []
  return id === undefined || secret === undefined ? undefined : { id, secret, namespace }
}

export function isKeyHash({ id, hash }: KeyHash): boolean {
  return ID.test(id) && hash.byteLength === HASH_BYTES
}

function randomText(length: number): string {
  const bytes = crypto.getRandomValues(new Uint8Array(length))
  return Array.from(bytes, (byte) => ALPHABET[byte % ALPHABET.length]).join('')
}

/** The parts of a wallet's API key. Only nodes can create and check these. */
interface WalletKeyParts {
  /** `e` for Ethereum, `s` for Solana. */
  readonly kind: string
  readonly number: number
  readonly address: string
  readonly code: string
  readonly namespace: string
}

/** Splits a wallet's API key into its parts. Undefined if the text is not such a key. */
export function splitWalletKey(text: string): WalletKeyParts | undefined {
  const [, kind, number, address = '', code = '', namespace = ''] = WALLET_KEY.exec(text) ?? []
  return kind === undefined ? undefined : { kind, number: Number(number), address, code, namespace }
}
