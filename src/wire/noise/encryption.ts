/** Speeds up Noise connections by removing library overhead that costs more than the encryption itself. */

import type * as NodeCrypto from 'node:crypto'
import { type ICryptoInterface, noise, pureJsCrypto } from '@chainsafe/libp2p-noise'
import type { ConnectionEncrypter, MessageStream } from '@libp2p/interface'
import { Uint8ArrayList } from 'uint8arraylist'
import { allocUnsafe } from 'uint8arrays/alloc'
import { gatheringWrites } from './gathered-writes.ts'

type NoiseComponents = Parameters<ReturnType<typeof noise>>[0]

export function encryption(components: NoiseComponents): ConnectionEncrypter {
  // Noise takes for granted that `node:crypto` has the cipher, but Bun's lacks it.
  const ciphers = globalThis.process?.getBuiltinModule?.('node:crypto')?.getCiphers()
  const encrypter = ciphers?.includes('chacha20-poly1305')
    ? withNativeCipher(noise()(components))
    : noise({ crypto: pureJsCrypto })(components)
  return gatheringWrites(readingCheaply(encrypter))
}

export interface Cipher {
  readonly encrypt: ICryptoInterface['chaCha20Poly1305Encrypt']
  readonly decrypt: ICryptoInterface['chaCha20Poly1305Decrypt']
}

/** The minimum size for using Node's native cipher. Noise's WebAssembly cipher is faster for shorter data. */
const NATIVE_FROM_BYTES = 600

const TAG = { authTagLength: 16 }

/**
 * Replaces Noise's cipher with Node's native one, except in browsers. Does nothing if Noise's internals change, which
 * only costs speed.
 *
 * The original cipher is taken from the instance, because the module that exports it imports `node:crypto`. Noise
 * substitutes that module in browser bundles, but esbuild applies the substitution only to imports within Noise's own
 * package.
 */
export function withNativeCipher(noise: ConnectionEncrypter): ConnectionEncrypter {
  const node = globalThis.process?.getBuiltinModule?.('node:crypto')
  const { crypto } = noise as { crypto?: Cipher }
  if (node === undefined || typeof crypto?.encrypt !== 'function' || typeof crypto.decrypt !== 'function') {
    return noise
  }
  return Object.assign(noise, { crypto: { ...crypto, ...nativeCipher(crypto, node) } })
}

/**
 * Noise's cipher, implemented with Node.js. Noise passes the key as bytes, which Node.js would convert to a key object
 * for every record. That takes several times as long as encrypting a small record.
 *
 * Remove this once Noise keeps a key object for each of its keys.
 */
function nativeCipher(crypto: Cipher, node: typeof NodeCrypto): Cipher {
  const keys = new WeakMap<Uint8Array, NodeCrypto.KeyObject>()
  const keyOf = (bytes: Uint8Array): NodeCrypto.KeyObject => {
    let key = keys.get(bytes)
    if (key === undefined) {
      key = node.createSecretKey(bytes)
      keys.set(bytes, key)
    }
    return key
  }
  return {
    encrypt(plaintext, nonce, ad, key) {
      if (plaintext.byteLength < NATIVE_FROM_BYTES) return crypto.encrypt(plaintext, nonce, ad, key)
      const cipher = node.createCipheriv('chacha20-poly1305', keyOf(key), nonce, TAG)
      if (ad.length > 0) cipher.setAAD(ad, { plaintextLength: plaintext.byteLength })
      const encrypted = cipher.update(plaintext.subarray())
      cipher.final()
      // A buffer list defers copying until the write. Noise depends on a different version of `Uint8ArrayList`, but
      // accepts ours.
      return new Uint8ArrayList(encrypted, cipher.getAuthTag()) as unknown as ReturnType<Cipher['encrypt']>
    },
    decrypt(ciphertext, nonce, ad, key, into) {
      if (ciphertext.byteLength < NATIVE_FROM_BYTES) return crypto.decrypt(ciphertext, nonce, ad, key, into)
      const bytes = ciphertext.subarray()
      const end = bytes.length - TAG.authTagLength
      const decipher = node.createDecipheriv('chacha20-poly1305', keyOf(key), nonce, TAG)
      if (ad.length > 0) decipher.setAAD(ad, { plaintextLength: end })
      decipher.setAuthTag(bytes.subarray(end))
      const decrypted = decipher.update(bytes.subarray(0, end))
      decipher.final() // throws if the tag is wrong
      return decrypted
    },
  }
}

const LENGTH_BYTES = 2

type Data = Uint8Array | Uint8ArrayList

/** Undocumented parts of the stream that Noise creates. */
interface NoiseStream {
  readonly decoder?: { readonly buffer?: Uint8ArrayList; decode?: (data: Data) => Iterable<Data> }
  readonly handshake?: { encrypt?(data: Data): Data; decrypt?(record: Data, into: Uint8Array): Data }
  encrypt?: (data: Data) => Data
  decrypt?: (record: Data) => Data
}

/**
 * Patches the encrypter's streams to check the buffered length before decoding a record. Noise's own decoder reads past
 * the last record and catches the exception, once per incoming chunk, which takes longer than decrypting a small
 * record.
 *
 * Remove this once `LengthPrefixedDecoder` of `@libp2p/utils` checks the length of its buffer first.
 */
export function readingCheaply(encrypter: ConnectionEncrypter): ConnectionEncrypter {
  const secureInbound = encrypter.secureInbound.bind(encrypter)
  const secureOutbound = encrypter.secureOutbound.bind(encrypter)
  const looking = async <T extends { connection: MessageStream }>(secured: Promise<T>): Promise<T> => {
    const result = await secured
    lookBeforeReading(result.connection as NoiseStream)
    skipLists(result.connection as NoiseStream)
    return result
  }
  encrypter.secureInbound = (connection, options) => looking(secureInbound(connection, options))
  encrypter.secureOutbound = (connection, options) => looking(secureOutbound(connection, options))
  return encrypter
}

/**
 * Replaces Noise's record decoder with one that detects incomplete records by length, avoiding exceptions.
 * Only an optimization: a no-op if Noise's internals change.
 */
function lookBeforeReading({ decoder }: NoiseStream): void {
  const buffer = decoder?.buffer
  if (decoder?.decode === undefined || !(buffer instanceof Uint8ArrayList)) return
  decoder.decode = (data) => {
    if (buffer.byteLength === 0 && data instanceof Uint8Array) {
      const { records, rest } = recordsIn(data)
      if (rest.length > 0) buffer.append(rest)
      return records
    }
    buffer.append(data)
    const records: Data[] = []
    while (buffer.byteLength >= LENGTH_BYTES) {
      const end = LENGTH_BYTES + lengthAt(buffer.get(0), buffer.get(1))
      if (buffer.byteLength < end) break
      if (end > LENGTH_BYTES) records.push(buffer.sublist(LENGTH_BYTES, end))
      buffer.consume(end)
    }
    return records
  }
}

/** Bypasses Noise's buffer lists for records in a single buffer. No effect if Noise's internals change. */
function skipLists(stream: NoiseStream): void {
  const { encrypt: seal, decrypt: open } = stream.handshake ?? {}
  const [encrypt, decrypt] = [stream.encrypt?.bind(stream), stream.decrypt?.bind(stream)]
  if (!seal || !open || !encrypt || !decrypt) return
  stream.encrypt = (data) => {
    if (data.byteLength >= NATIVE_FROM_BYTES) return encrypt(data)
    const sealed = seal(data.subarray())
    const record = allocUnsafe(LENGTH_BYTES + sealed.byteLength)
    record[0] = sealed.byteLength >>> 8
    record[1] = sealed.byteLength
    record.set(sealed instanceof Uint8Array ? sealed : sealed.subarray(), LENGTH_BYTES)
    return record
  }
  stream.decrypt = (record) =>
    record instanceof Uint8Array && record.length > TAG.authTagLength
      ? open(record, record.subarray(0, -TAG.authTagLength))
      : decrypt(record)
}

/** Splits data into complete Noise records and the incomplete remainder. */
function recordsIn(data: Uint8Array): { readonly records: Uint8Array[]; readonly rest: Uint8Array } {
  const records: Uint8Array[] = []
  let at = 0
  while (at + LENGTH_BYTES <= data.length) {
    const begin = at + LENGTH_BYTES
    const end = begin + lengthAt(data[at], data[at + 1])
    if (end > data.length) break
    if (end > begin) records.push(data.subarray(begin, end))
    at = end
  }
  return { records, rest: data.subarray(at) }
}

function lengthAt(high = 0, low = 0): number {
  return high * 256 + low
}
