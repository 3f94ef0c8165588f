/** Asks the CA when to renew a certificate (RFC 9773). */
import { hash, X509Certificate } from 'node:crypto'
import type { AcmeDirectory, CertificateAuthority } from './authority.ts'
import { type IssuedCertificate, lifetimeMsOf } from './stored.ts'

/** The DER of the Authority Key Identifier extension, which Node does not parse. Captures a length and what follows. */
const AUTHORITY_KEY = /0603551d2304(?:81|82..)?..30(?:81|82..)?..80(..)(.*)/

export function renewalIdOf({ cert }: IssuedCertificate): string | undefined {
  const { raw, serialNumber } = new X509Certificate(cert)
  const [, length = '', rest] = AUTHORITY_KEY.exec(raw.toString('hex')) ?? []
  if (rest === undefined) return undefined
  const keyId = rest.slice(0, 2 * Number.parseInt(length, 16))
  const serial = serialNumber.replace(/^[89A-F]/, '00$&') // DER's integers are signed
  return [keyId, serial].map((hex) => Buffer.from(hex, 'hex').toString('base64url')).join('.')
}

/** Never rejects: without a suggestion, the certificate's lifetime decides. */
export async function suggestedRenewal(
  ca: CertificateAuthority,
  { renewalInfo }: AcmeDirectory,
  issued: IssuedCertificate,
  signal: AbortSignal,
): Promise<{ readonly renewMs?: number; readonly retryAfterMs?: number }> {
  type Info = { readonly suggestedWindow: Record<'start' | 'end', string> }
  try {
    const id = renewalInfo && renewalIdOf(issued)
    if (!id) return {}
    const { data, retryAfterMs } = await ca.request<Info>(
      'GET',
      `${renewalInfo.replace(/\/$/, '')}/${id}`,
      signal,
    )
    const startMs = Date.parse(data.suggestedWindow.start)
    const widthMs = Date.parse(data.suggestedWindow.end) - startMs
    if (!(widthMs > 0)) return { retryAfterMs }
    // A random time in the window, but the same on all nodes, and early enough for retries.
    const share = hash('sha256', id, 'buffer').readUInt16BE() / 2 ** 16
    const latestMs = issued.expiresMs - lifetimeMsOf(issued) / 10
    return { renewMs: Math.min(startMs + share * widthMs, latestMs), retryAfterMs }
  } catch (error) {
    return { retryAfterMs: Object(error).retryAfterMs }
  }
}
