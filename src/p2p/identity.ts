import { createPrivateKey, createPublicKey } from 'node:crypto'
import { mkdir, open, readFile, rename, rm, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { generateKeyPair, privateKeyFromProtobuf, privateKeyToProtobuf } from '@libp2p/crypto/keys'
import type { PrivateKey } from '@libp2p/interface'
import { peerIdFromPrivateKey, peerIdFromString } from '@libp2p/peer-id'
import { DebrosError, errorMessage, hasErrorCode, type Logger, syncDirectory } from '../base/index.ts'

/** The size of an Ed25519 private key, and of a public key. */
const KEY_BYTES = 32
/** The bytes that precede an Ed25519 private key in a PKCS #8 file (RFC 8410, section 7). */
const PKCS8_HEADER = Buffer.from('302e020100300506032b657004220420', 'hex')

/** A node's key, and the peer id derived from it. */
export interface PeerIdentity {
  readonly peerId: string
  readonly privateKey: PrivateKey
}

/** Creates a new Ed25519 identity without storing it. */
export async function createIdentity(): Promise<PeerIdentity> {
  return identityOf(await generateKeyPair('Ed25519'))
}

/**
 * Reads the identity at `path`, or creates it if the file does not exist. The content is libp2p's protobuf PrivateKey
 * (Ed25519), mode 0600. If others may read the file, its mode is changed, with a warning.
 *
 * An unusable file is never replaced, because the cluster would no longer recognise the node. Errors:
 * `IDENTITY_UNREADABLE`, `IDENTITY_INVALID`, `IDENTITY_NOT_WRITTEN`.
 */
export async function openIdentity(
  components: { readonly logger: Logger },
  init: { readonly path: string },
): Promise<PeerIdentity> {
  const { path } = init
  const bytes = await readIfPresent(path)
  if (bytes === undefined) return await createAt(path)
  await restrictPermissions(path, components.logger)
  return await parse(path, bytes)
}

/**
 * The peer id for the key at `path`. Undefined if there is no such file. Changes nothing. Errors:
 * `IDENTITY_UNREADABLE`, `IDENTITY_INVALID`.
 */
export async function readPeerId(path: string): Promise<string | undefined> {
  const bytes = await readIfPresent(path)
  return bytes && (await parse(path, bytes)).peerId
}

/** Whether this is a valid peer id. */
export function isPeerId(text: string): boolean {
  try {
    return peerIdFromString(text).toString() === text
  } catch {
    return false
  }
}

async function readIfPresent(path: string): Promise<Uint8Array | undefined> {
  try {
    return await readFile(path)
  } catch (error) {
    if (hasErrorCode(error, 'ENOENT')) return undefined
    throw new DebrosError('IDENTITY_UNREADABLE', `cannot read ${path}: ${errorMessage(error)}`, {
      cause: error,
    })
  }
}

async function parse(path: string, bytes: Uint8Array): Promise<PeerIdentity> {
  let key: PrivateKey
  try {
    key = privateKeyFromProtobuf(bytes)
  } catch (error) {
    throw invalid(path, 'it holds no libp2p private key', error)
  }
  if (key.type !== 'Ed25519') throw invalid(path, `its key is of type ${key.type}, expected Ed25519`)
  // Check that the file's public key matches its private key. libp2p would accept a corrupt pair, and then fail every
  // handshake.
  if (!publicKeyOf(key.raw.subarray(0, KEY_BYTES)).equals(key.raw.subarray(KEY_BYTES))) {
    throw invalid(path, 'its public key does not belong to its private key')
  }
  return identityOf(key)
}

/** Derives the public key with node:crypto. Using libp2p for this would add 50 ms to every start. */
function publicKeyOf(privateKey: Uint8Array): Buffer {
  const key = createPrivateKey({
    key: Buffer.concat([PKCS8_HEADER, privateKey]),
    format: 'der',
    type: 'pkcs8',
  })
  return createPublicKey(key).export({ format: 'der', type: 'spki' }).subarray(-KEY_BYTES)
}

function invalid(path: string, why: string, cause?: unknown): DebrosError {
  return new DebrosError(
    'IDENTITY_INVALID',
    `${path} is not a usable identity: ${why}. Restore it from a backup; removing it makes this a new node.`,
    { cause },
  )
}

async function restrictPermissions(path: string, logger: Logger): Promise<void> {
  // Windows has no such mode bits.
  if (process.platform === 'win32') return
  try {
    const mode = (await stat(path)).mode & 0o777
    if ((mode & 0o077) === 0) return
    const file = await open(path, 'r')
    await file.chmod(0o600).finally(() => file.close())
    logger.warn(
      { path, mode: mode.toString(8) },
      'the private key file was accessible to other users; changed its mode to 600',
    )
  } catch (error) {
    throw new DebrosError(
      'IDENTITY_UNREADABLE',
      `${path} is open to other users and cannot be closed to them: ${errorMessage(error)}`,
      { cause: error },
    )
  }
}

/**
 * Creates the identity file atomically, through a temporary file, so that a crash leaves either no identity or a
 * complete one.
 */
async function createAt(path: string): Promise<PeerIdentity> {
  const identity = await createIdentity()
  const scratch = `${path}.new`
  try {
    await mkdir(dirname(path), { recursive: true, mode: 0o700 })
    await rm(scratch, { force: true })
    const file = await open(scratch, 'wx', 0o600)
    try {
      await file.writeFile(privateKeyToProtobuf(identity.privateKey))
      await file.sync()
    } finally {
      await file.close()
    }
    await rename(scratch, path)
    await syncDirectory(dirname(path))
  } catch (error) {
    throw new DebrosError('IDENTITY_NOT_WRITTEN', `cannot create ${path}: ${errorMessage(error)}`, {
      cause: error,
    })
  }
  return identity
}

function identityOf(privateKey: PrivateKey): PeerIdentity {
  return { peerId: peerIdFromPrivateKey(privateKey).toString(), privateKey }
}
