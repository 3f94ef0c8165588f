/** The text that holds a cluster's secrets, and the keys that are derived from one. */
import { createCipheriv, createDecipheriv, createHmac, randomBytes } from 'node:crypto'

export const SECRET_LENGTH_MIN = 16
const NONCE_BYTES = 12
const TAG_BYTES = 16

export interface ClusterSecrets {
  readonly current: string
  /** The secret to rotate to. */
  readonly next: string | undefined
  /** Retired secrets, which only decrypt. */
  readonly previous: readonly string[]
}

/** Parses `CURRENT next:NEW previous:OLD`. It takes labels to separate them, because a secret may have several lines. */
export function parseSecrets(text: string): ClusterSecrets {
  const [current = '', ...others] = text.split(/\s+(?=next:|previous:)/)
  const labelled = (label: string): string[] =>
    others.flatMap((one) => (one.startsWith(label) ? one.slice(label.length).trim() : []))
  return { current, next: labelled('next:').at(-1), previous: labelled('previous:') }
}

export function formatSecrets({ current, next, previous }: ClusterSecrets): string {
  const lines = [current, ...previous.map((one) => `previous:${one}`), ...(next ? [`next:${next}`] : [])]
  return `${lines.join('\n')}\n`
}

export function allSecrets({ current, next, previous }: ClusterSecrets): string[] {
  return [current, ...(next ? [next] : []), ...previous]
}

/** The configured secret, unless the data directory records that it was retired. */
export function chooseSecret(
  given: ClusterSecrets | undefined,
  stored: ClusterSecrets | undefined,
): string | undefined {
  return given === undefined || stored?.previous.includes(given.current) ? stored?.current : given.current
}

export function deriveKey(secret: string, ...purpose: readonly (string | number)[]): Buffer {
  return createHmac('sha256', secret)
    .update(JSON.stringify(['deployments', ...purpose]))
    .digest()
}

/** Identifies a secret without revealing it. */
export function fingerprintOf(secret: string): string {
  return deriveKey(secret, 'fingerprint').toString('hex')
}

/** A restored state is a verbatim copy, so it has the state's key. */
function recordKey(secret: string, app: string, name: string): Buffer {
  return deriveKey(secret, 'record', app, name === 'restored' ? 'state' : name)
}

/** Encrypts and authenticates JSON, bound to the app and the record's name. */
export function seal(secret: string, app: string, name: string, value: unknown): Uint8Array {
  const nonce = randomBytes(NONCE_BYTES)
  const cipher = createCipheriv('aes-256-gcm', recordKey(secret, app, name), nonce)
  return Buffer.concat([nonce, cipher.update(JSON.stringify(value)), cipher.final(), cipher.getAuthTag()])
}

/** Decrypts a sealed record. Returns undefined if it was sealed under another secret, or was tampered with. */
export function unseal(secret: string, app: string, name: string, sealed: Uint8Array): unknown {
  try {
    const key = recordKey(secret, app, name)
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
