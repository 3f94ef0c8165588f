/** The keys and credentials that deployments derive from the cluster secret, and the encryption of app records. */
import { createCipheriv, createDecipheriv, createHmac, randomBytes } from 'node:crypto'
import { type Credentials, isSameDigest } from '../../api/access/index.ts'

const NONCE_BYTES = 12
const TAG_BYTES = 16

function derive(secret: string, ...purpose: readonly (string | number)[]): Buffer {
  return createHmac('sha256', secret)
    .update(JSON.stringify(['deployments', ...purpose]))
    .digest()
}

export function deployKeyOf(secret: string, app: string, generation: number): string {
  return `dk_${generation}_${derive(secret, 'key', app, generation).toString('hex')}`
}

/** The generation of a deploy key, or undefined if it is not a key of this app. Does not check for revocation. */
export function generationOf(secret: string, app: string, key: string): number | undefined {
  const generation = Number(/^dk_(\d{1,9})_/.exec(key)?.[1] ?? 0)
  const isValid = isSameDigest(Buffer.from(key), Buffer.from(deployKeyOf(secret, app, generation)))
  return isValid ? generation : undefined
}

/** The default operator of a node that hosts an app and has no credentials file. It is the same on all nodes. */
export function operatorOf(secret: string): Credentials {
  return { username: 'operator', password: derive(secret, 'operator').toString('hex') }
}

/** Encrypts and authenticates JSON, bound to the app and the record's name. */
export function seal(secret: string, app: string, name: string, value: unknown): Uint8Array {
  const nonce = randomBytes(NONCE_BYTES)
  const cipher = createCipheriv('aes-256-gcm', derive(secret, 'record', app, name), nonce)
  return Buffer.concat([nonce, cipher.update(JSON.stringify(value)), cipher.final(), cipher.getAuthTag()])
}

/** Decrypts a sealed record. Returns undefined if it was sealed under another secret, or was tampered with. */
export function unseal(secret: string, app: string, name: string, sealed: Uint8Array): unknown {
  try {
    const key = derive(secret, 'record', app, name)
    const cipher = createDecipheriv('aes-256-gcm', key, sealed.subarray(0, NONCE_BYTES), {
      authTagLength: TAG_BYTES,
    })
    cipher.setAuthTag(sealed.subarray(-TAG_BYTES))
    return JSON.parse(
      Buffer.concat([cipher.update(sealed.subarray(NONCE_BYTES, -TAG_BYTES)), cipher.final()]).toString(),
    )
  } catch {
    return undefined
  }
}
