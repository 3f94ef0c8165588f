/**
 * The outer layers of a backup: gzip, and encryption in the format of age (age-encryption.org), which other tools can
 * decrypt, too.
 */

import { PassThrough, Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { createGunzip, createGzip } from 'node:zlib'
import { DebrosError, errorMessage } from '../../base/index.ts'
import { allSecrets, parseSecrets } from '../../base/system/index.ts'
import { asInvalidBackup, invalidBackup, webStreamOf } from './format.ts'

const GZIP_START = Buffer.of(0x1f, 0x8b)
const AGE_START = Buffer.from('age-encryption.org/v1')
const AGE_ARMORED_START = Buffer.from('-----BEGIN AGE ENCRYPTED FILE-----')
const IDENTITY = /^AGE-SECRET-KEY-/
/** How many leading bytes to peek at: enough for every magic number that is checked. */
const START_BYTES = 262

/**
 * The scrypt cost for encrypting with the cluster secret. It is deliberately low: the secret is 32 random bytes and
 * cannot be brute-forced, so a higher cost would only slow each backup.
 */
export const SCRYPT_WORK_FACTOR = 12

/** Who can open a backup: the owners of these public keys (`age1…`), or whoever knows the passphrase. */
export type Lock = { readonly recipients: readonly string[] } | { readonly passphrase: string }

/** Compresses a stream with gzip. Errors from `chunks` propagate. */
export async function* gzipped(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  const out = new PassThrough()
  const done = pipeline(Readable.from(chunks, { objectMode: false }), createGzip(), out)
  done.catch(() => {}) // the reader of `out` gets the error
  yield* out as AsyncIterable<Buffer>
  await done
}

export async function* encrypted(chunks: AsyncIterable<Uint8Array>, lock: Lock): AsyncGenerator<Uint8Array> {
  const { Encrypter } = await import('age-encryption')
  const encrypter = new Encrypter()
  if ('passphrase' in lock) {
    encrypter.setScryptWorkFactor(SCRYPT_WORK_FACTOR)
    encrypter.setPassphrase(lock.passphrase)
  } else for (const recipient of lock.recipients) encrypter.addRecipient(recipient)
  yield* await encrypter.encrypt(webStreamOf(chunks))
}

interface OpenedLayers {
  /** The first bytes of the stream. They are only peeked at, so `chunks` includes them. */
  readonly start: Buffer
  readonly chunks: AsyncIterable<Uint8Array>
  readonly isEncrypted: boolean
}

/**
 * Decrypts and decompresses a backup as needed. `key` is the content of an age identity file, or of `cluster.secret`.
 * Rejects with `BACKUP_KEY_MISSING`, `BACKUP_KEY_INVALID` or `BACKUP_FILE_INVALID`.
 */
export async function openLayers(source: AsyncIterable<Uint8Array>, key?: string): Promise<OpenedLayers> {
  let begun = await peek(source)
  let isEncrypted = false
  // Layers can be nested: the user may have compressed the encrypted file again.
  for (let layers = 0; layers < 4; layers++) {
    if (startsWith(begun.start, GZIP_START)) begun = await peek(unpacked(begun.chunks))
    else if (startsWith(begun.start, AGE_START)) {
      begun = await peek(await decrypted(begun.chunks, key))
      isEncrypted = true
    } else if (startsWith(begun.start, AGE_ARMORED_START))
      throw invalidBackup('it is encrypted as text; turn it into bytes with "age --decrypt"')
    else break
  }
  return { ...begun, isEncrypted }
}

async function decrypted(
  chunks: AsyncIterable<Uint8Array>,
  key: string | undefined,
): Promise<AsyncIterable<Uint8Array>> {
  if (key === undefined) {
    const message =
      'this backup is encrypted: --key-file names a file with the private key, or the cluster.secret of the cluster that made it'
    throw new DebrosError('BACKUP_KEY_MISSING', message)
  }
  const { Decrypter } = await import('age-encryption')
  const decrypter = new Decrypter()
  const lines = key.split('\n').map((line) => line.trim())
  const identities = lines.filter((line) => IDENTITY.test(line))
  try {
    for (const identity of identities) decrypter.addIdentity(identity)
    if (identities.length === 0)
      for (const secret of allSecrets(parseSecrets(key.trim()))) decrypter.addPassphrase(secret)
    return checked(await decrypter.decrypt(webStreamOf(chunks)))
  } catch (error) {
    const message = `the key does not open this backup: ${errorMessage(error)}`
    throw new DebrosError('BACKUP_KEY_INVALID', message, { cause: error })
  }
}

async function* checked(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  try {
    yield* chunks
  } catch (error) {
    throw asInvalidBackup(error, 'the encrypted content is corrupt: ')
  }
}

async function* unpacked(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const source = Readable.from(chunks, { objectMode: false })
  const gunzip = createGunzip()
  source.on('error', (error) => gunzip.destroy(error))
  try {
    yield* source.pipe(gunzip)
  } catch (error) {
    throw asInvalidBackup(error)
  } finally {
    source.destroy()
  }
}

function startsWith(bytes: Buffer, start: Buffer): boolean {
  return bytes.subarray(0, start.length).equals(start)
}

async function peek(source: AsyncIterable<Uint8Array>) {
  const iterator = source[Symbol.asyncIterator]()
  const first: Uint8Array[] = []
  for (let bytes = 0; bytes < START_BYTES; ) {
    const next = await iterator.next()
    if (next.done === true) break
    first.push(next.value)
    bytes += next.value.length
  }
  const chunks = (async function* () {
    try {
      yield* first
      for (let next = await iterator.next(); next.done !== true; next = await iterator.next())
        yield next.value
    } finally {
      await iterator.return?.()
    }
  })()
  return { start: Buffer.concat(first).subarray(0, START_BYTES), chunks }
}

/** Whether these first bytes, after decryption and decompression, are those of a full backup. */
export function isBackup(start: Uint8Array): boolean {
  const text = Buffer.from(start).toString('latin1')
  return text.startsWith('about.json\0') && text.startsWith('ustar', 257)
}
