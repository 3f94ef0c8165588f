/** Obtains and renews certificates by ACME (RFC 8555). One node orders at a time, and any node responds to the challenge. */
import { X509Certificate } from 'node:crypto'
import { errorMessage } from '../base/index.ts'
import { abortable } from '../base/system/index.ts'
import type { HostedApp } from './hosted-app.ts'
import { type Lockable, withLock } from './locks.ts'
import { callMembers } from './members.ts'

const MINUTE_MS = 60_000
/** Backoff after failed orders. Let's Encrypt allows five failed validations per hour. */
const RETRY_MINUTES = [1, 5, 15, 45, 60]
const ORDER_MS = 5 * MINUTE_MS

export interface IssuedCertificate {
  readonly cert: string
  readonly key: string
  readonly renewMs: number
  readonly expiresMs: number
  readonly directoryUrl: string
}

interface CertificateState extends Lockable {
  readonly issued?: IssuedCertificate
  readonly failures?: number
  readonly retryMs?: number
  readonly problem?: string
}

export function certificateOf({ records }: HostedApp, host: string): CertificateState {
  return records.get<CertificateState>(`certificate ${host}`).value ?? {}
}

/** The response to the pending challenge, if it has this token. */
export function challengeResponse({ records }: HostedApp, host: string, token: string): string | undefined {
  const { value } = records.get<string>(`challenge ${host}`)
  return value?.startsWith(`${token}.`) ? value : undefined
}

export async function renewCertificate(
  app: HostedApp,
  host: string,
  directoryUrl: string,
  stopping: AbortSignal,
): Promise<void> {
  const state = certificateOf(app, host)
  const { issued, failures = 0, retryMs = 0 } = state
  // A certificate from another CA, such as a staging one, is due for replacement immediately. The backoff (`retryMs`)
  // still applies: otherwise, nodes configured with different CAs would replace each other's certificate every minute.
  if (Date.now() < Math.max(retryMs, issued?.directoryUrl === directoryUrl ? issued.renewMs : 0)) return
  const { logger } = app.node
  // Record the attempt as failed before it starts, so that the backoff applies even if this node crashes during the
  // order.
  const delayMs = (RETRY_MINUTES[Math.min(failures, RETRY_MINUTES.length - 1)] ?? 0) * MINUTE_MS
  const attempt = { ...state, failures: failures + 1, retryMs: Date.now() + delayMs }
  await withLock<CertificateState>(app.records, `certificate ${host}`, attempt, async (lock) => {
    const signal = AbortSignal.any([lock.signal, stopping, AbortSignal.timeout(ORDER_MS)])
    try {
      const next = await abortable(order(app, host, directoryUrl, signal), signal)
      logger.info({ host, expires: new Date(next.expiresMs).toISOString() }, 'obtained a TLS certificate')
      const hasOtherCa = issued !== undefined && issued.directoryUrl !== directoryUrl
      return { issued: next, retryMs: Date.now() + (hasOtherCa ? 48 * 60 : 1) * MINUTE_MS }
    } catch (error) {
      // If the CA did not respond, the ACME library throws a TypeError that hides the cause.
      const problem =
        error instanceof TypeError ? `no valid response from ${directoryUrl}` : errorMessage(error)
      logger.error(
        { host, error: problem },
        'ordering a TLS certificate failed; check DNS and port 80. It will be retried',
      )
      return { ...attempt, problem }
    }
  })
}

async function order(
  app: HostedApp,
  host: string,
  directoryUrl: string,
  signal: AbortSignal,
): Promise<IssuedCertificate> {
  const { default: acme } = await import('acme-client')
  const { records } = app
  const newKey = async (): Promise<string> => (await acme.crypto.createPrivateEcdsaKey()).toString()
  const account = records.get<string>('acme account')
  const accountKey = account.value ?? (await newKey())
  if (account.value === undefined) await records.swap('acme account', account.version, accountKey)
  const key = await newKey()
  const [, csr] = await acme.crypto.createCsr({ altNames: [host] }, key)
  // Disable the ACME library's retries: they would outlive the lock, and hide a rate limit behind a timeout.
  Object.assign(acme.axios.defaults, { timeout: MINUTE_MS, acmeSettings: { retryMaxAttempts: 0 } })
  const client = new acme.Client({ directoryUrl, accountKey, backoffMin: 1_000 })
  // This call only needs to obtain the account's URL, so errors are ignored. For an existing account, the library gets
  // the URL and then sends an empty update, which strict CAs reject. After any other failure the URL is missing, so
  // `auto` registers again and reports the error.
  await client.createAccount({ termsOfServiceAgreed: true }).catch(() => {})
  const cert = await client.auto({
    csr,
    termsOfServiceAgreed: true,
    challengePriority: ['http-01'],
    skipChallengeVerification: true, // many networks cannot reach their own public address
    async challengeCreateFn(_authorization, _challenge, response) {
      signal.throwIfAborted()
      const name = `challenge ${host}`
      if (!(await records.swap(name, records.get(name).version, response)))
        throw new Error('another node is ordering')
      await callMembers(app, 'sync', null)
    },
    challengeRemoveFn: async () => {}, // the response is no secret, and the next order replaces it
  })
  const { validFrom, validTo } = new X509Certificate(cert)
  const expiresMs = Date.parse(validTo)
  return { cert, key, directoryUrl, expiresMs, renewMs: expiresMs - (expiresMs - Date.parse(validFrom)) / 3 }
}
