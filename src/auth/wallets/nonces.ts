/**
 * Stateless login nonces for wallets: an HMAC binds each to this cluster, its issue time and its recipient.
 * Issuing needs no leader and cannot fill the database. Only used nonces are
 * stored, until they expire.
 *
 * They consist of letters and digits, because wallets reject messages with other characters (EIP-4361):
 *
 *   time in milliseconds (7) | random (12) | authentication code (24) | site
 *
 * The site is the one for which the wallet signs, so that any gateway can rebuild the signed message.
 */

import { createHmac, randomBytes } from 'node:crypto'
import { isSameDigest } from '../../api/access/index.ts'
import type { LoginSite } from '../../api/index.ts'
import { NONCE_MS } from '../limits.ts'

/** The length without the site. Nonces of earlier versions have no site. */
const NONCE_LENGTH = 43
/** The maximum size of the login site embedded in a nonce. It leaves room for the longest host name (253 characters). */
const SITE_BYTES_MAX = 320
const WITH_SITE = /^[0-9A-Za-z]{43}([0-9A-Za-z]{1,440})$/
const TIME_LENGTH = 7
const RANDOM_LENGTH = 12
const OPEN_LENGTH = TIME_LENGTH + RANDOM_LENGTH
const CODE_LENGTH = NONCE_LENGTH - OPEN_LENGTH
const ALPHABET = '0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz'
const BASE = BigInt(ALPHABET.length)
const FORM = new RegExp(`^[0-9A-Za-z]{${NONCE_LENGTH},}$`)

interface NonceBinding {
  readonly namespace: string
  /** The wallet's address, as normalized by `parseWallet`. Empty if the caller had not named a wallet yet. */
  readonly wallet: string
}

export interface NonceTimes {
  readonly issuedMs: number
  readonly expiresMs: number
}

/** The fields of a verified nonce. */
export interface ReadNonce extends NonceTimes {
  /** The site that the challenge was for. Undefined if it named none, or comes from an earlier version. */
  readonly site: LoginSite | undefined
}

export function makeNonce(
  key: string,
  binding: NonceBinding & { readonly site?: LoginSite | undefined },
  nowMs: number,
): string {
  const random = BigInt(`0x${randomBytes(16).toString('hex')}`)
  const open = digits(BigInt(nowMs), TIME_LENGTH) + digits(random, RANDOM_LENGTH)
  const site = siteForNonce(binding.site)
  return open + codeOf(key, { ...binding, open, site }) + site
}

/** Verifies and decodes a nonce, without checking expiry. Undefined if it was not made with this key and binding. */
export function readNonce(key: string, nonce: string, binding: NonceBinding): ReadNonce | undefined {
  if (!FORM.test(nonce)) return undefined
  const open = nonce.slice(0, OPEN_LENGTH)
  const code = codeOf(key, { ...binding, open, site: nonce.slice(NONCE_LENGTH) })
  if (!isSameDigest(Buffer.from(nonce.slice(OPEN_LENGTH, NONCE_LENGTH)), Buffer.from(code))) return undefined
  return { ...timesOf(Number(fromBase62(nonce.slice(0, TIME_LENGTH)))), site: siteInNonce(nonce) }
}

export function timesOf(issuedMs: number): NonceTimes {
  return { issuedMs, expiresMs: issuedMs + NONCE_MS }
}

function codeOf(
  key: string,
  { open, namespace, wallet, site }: NonceBinding & { readonly open: string; readonly site: string },
): string {
  // An empty site is omitted, so that nonces of earlier versions stay valid.
  const bound = ['nonce', open, namespace, wallet, ...(site === '' ? [] : [site])]
  const code = createHmac('sha256', key).update(JSON.stringify(bound)).digest('hex')
  return digits(BigInt(`0x${code}`), CODE_LENGTH)
}

/** The last `length` base-62 digits of `value`, zero-padded. */
function digits(value: bigint, length: number): string {
  return toBase62(value).padStart(length, '0').slice(-length)
}

/** Encodes the site in base 62. Empty if there is no site, or it is too long to be real. */
function siteForNonce(site: LoginSite | undefined): string {
  if (site === undefined) return ''
  const { domain, uri } = site
  // To save space, replace the domain within the URI by a space character. This is reversible, because domains and URIs
  // contain no spaces.
  const bytes = Buffer.from(`${domain} ${uri.replace(domain, ' ')}`)
  return bytes.length > SITE_BYTES_MAX ? '' : toBase62(BigInt(`0x${bytes.toString('hex')}`))
}

export function siteInNonce(nonce: string): LoginSite | undefined {
  const [, text] = WITH_SITE.exec(nonce) ?? []
  if (text === undefined) return undefined
  const hex = fromBase62(text).toString(16)
  const [domain = '', ...rest] = Buffer.from(hex.padStart(hex.length + (hex.length % 2), '0'), 'hex')
    .toString()
    .split(' ')
  return { domain, uri: rest.join(' ').replace(' ', () => domain) }
}

function toBase62(value: bigint): string {
  let text = ''
  for (let rest = value; rest > 0n; rest /= BASE) text = ALPHABET[Number(rest % BASE)] + text
  return text
}

/** Decodes a base-62 number. `text` must consist of letters and digits. */
export function fromBase62(text: string): bigint {
  return Array.from(text).reduce((value, digit) => value * BASE + BigInt(ALPHABET.indexOf(digit)), 0n)
}
