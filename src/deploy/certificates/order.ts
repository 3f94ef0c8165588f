/**
 * One attempt to complete an order, under the host's lock. The order's key and URL are stored before the CA can issue
 * anything, and the CA knows the rest, so any node can resume it.
 */
import { createPrivateKey, generateKeyPairSync, X509Certificate } from 'node:crypto'
import { DebrosError, errorMessage } from '../../base/index.ts'
import { pause } from '../../base/system/index.ts'
import type { HostedApp } from '../hosted-app.ts'
import { callMembers } from '../members.ts'
import { type AcmeAccount, type AcmeDirectory, AcmeError, type CertificateAuthority } from './authority.ts'
import { signingRequest } from './library.ts'
import { findOrderSlot, ORDER_SLOT_MS } from './order-cap.ts'
import { renewalIdOf } from './renewal-info.ts'
import {
  type CertificateState,
  certificateState,
  type IssuedCertificate,
  lifetimeMsOf,
  type PendingOrder,
  recordWriter,
} from './stored.ts'

/** The first delay is only for resuming an order, which costs none of the CA's limits. */
const BACKOFF_SECONDS = [10, 60, 300, 900, 2_700]
const BACKOFF_SECONDS_MAX = 3_600
const POLL_MS = { min: 1_000, max: 15_000 }
const ABANDON_MS = 86_400_000

interface Attempt {
  readonly app: HostedApp
  readonly host: string
  readonly ca: CertificateAuthority
  readonly directory: AcmeDirectory
  readonly signal: AbortSignal
}

interface Resource {
  readonly status: string
  readonly error?: { readonly detail?: string }
}
type Order = Resource & Record<'finalize' | 'certificate', string> & { authorizations: string[] }
type Authorization = Resource & { challenges: (Resource & Record<'type' | 'url' | 'token', string>)[] }

/** The CA has ended the order without a certificate. */
class OrderRejected extends Error {}

/** Stores the certificate or the failure. The error's outcome is unknown if the order may still succeed. */
export async function attemptOrder(attempt: Attempt): Promise<IssuedCertificate> {
  const { app, host, ca, directory, signal } = attempt
  const state = certificateState(app.records, host, ca.url)
  const save = recordWriter<CertificateState>(app.records, `certificate ${host} ${ca.url}`)
  let order: PendingOrder = state.order ?? { key: newKey(), sinceMs: ca.nowMs }
  const holdSlot = await findOrderSlot(app.node, ca, host, order)
  const unissuedMs = Math.min(ORDER_SLOT_MS.unissued, lifetimeMsOf(state.issued) / 2)
  const failures = (state.failures ?? 0) + 1
  // The attempt counts as failed from the start, so that the backoff survives a crash.
  const begun = { ...state, failures, retryMs: retryTime(ca, failures - 1, state.issued) }
  await save({ ...begun, order })
  try {
    const account = await ca.account(directory, await accountKey(app), signal)
    let { url } = order
    if (url === undefined) {
      await holdSlot(unissuedMs)
      url = await placeOrder(attempt, account, state.issued)
      order = { ...order, url, sinceMs: ca.nowMs }
      await save({ ...begun, order })
    }
    const cert = await complete(attempt, account, url, order.key, () => holdSlot(ORDER_SLOT_MS.issued))
    const issued = checked(attempt, cert, order.key)
    // A short-lived certificate frees its slot before its renewal is due.
    await holdSlot(Math.min(ORDER_SLOT_MS.issued, lifetimeMsOf(issued) / 2))
    await save({ issued, retryMs: retryTime(ca, 1, issued) })
    return issued
  } catch (error) {
    const { isFinal = error instanceof OrderRejected, retryAfterMs = 0 } =
      error instanceof AcmeError ? error : {}
    const isKept = !isFinal && ca.nowMs < order.sinceMs + ABANDON_MS
    const problem = errorMessage(error)
    if (error instanceof OrderRejected) await holdSlot(unissuedMs)
    await save({
      ...begun,
      problem,
      order: isKept ? order : undefined,
      retryMs: retryTime(ca, isKept ? failures - 1 : failures, state.issued),
      busyUntilMs: retryAfterMs && ca.nowMs + retryAfterMs + 1_000, // the CA's clock is known to a second
    })
    const outcome = isKept && order.url !== undefined ? 'unknown' : 'not-applied'
    throw new DebrosError('DEPLOY_FAILED', `${problem}; the cluster will retry`, { outcome })
  }
}

function retryTime({ nowMs }: CertificateAuthority, step: number, issued?: IssuedCertificate): number {
  // Even a short-lived certificate gets several attempts before it expires.
  const limitMs = issued && nowMs < issued.expiresMs ? lifetimeMsOf(issued) / 12 : Infinity
  return nowMs + Math.min(1_000 * (BACKOFF_SECONDS[step] ?? BACKOFF_SECONDS_MAX), limitMs)
}

function newKey(): string {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  return privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
}

async function accountKey({ records }: HostedApp): Promise<string> {
  const { value } = records.get<string>('acme account')
  const key = value ?? newKey()
  if (key !== value) await recordWriter(records, 'acme account')(key)
  return key
}

async function placeOrder(attempt: Attempt, account: AcmeAccount, old?: IssuedCertificate): Promise<string> {
  const { newOrder, renewalInfo } = attempt.directory
  const identifiers = [{ type: 'dns', value: attempt.host }]
  const replaces = old && renewalInfo ? renewalIdOf(old) : undefined
  try {
    return new URL(String((await account.post(newOrder, { identifiers, replaces })).headers.location)).href
  } catch (error) {
    // The CA may have forgotten the old certificate, or count it as replaced by an order whose URL was lost.
    if (replaces && error instanceof AcmeError && error.retryAfterMs === 0)
      return await placeOrder(attempt, account)
    throw error
  }
}

/** Continues from whichever status the order has, and returns the certificate chain. */
async function complete(
  attempt: Attempt,
  account: AcmeAccount,
  url: string,
  key: string,
  beforeIssuing: () => Promise<void>,
): Promise<string> {
  let response = await account.post<Order>(url)
  if (response.data.status === 'pending')
    for (const one of response.data.authorizations) await authorize(attempt, account, one)
  for (;;) {
    const { status, error, finalize, certificate } = response.data
    if (status === 'valid') return (await account.post<string>(certificate)).data
    if (status === 'invalid') throw new OrderRejected(error?.detail ?? 'the CA rejected the order')
    if (status === 'ready') {
      const csr = await signingRequest(attempt.host, key)
      await beforeIssuing()
      response = await account.post<Order>(finalize, { csr }).catch((cause) => {
        throw cause instanceof AcmeError && cause.isFinal ? new OrderRejected(cause.message) : cause
      })
    }
    await beforePolling(response.retryAfterMs, attempt.signal)
    response = await account.post<Order>(url)
  }
}

async function authorize({ app, host, signal }: Attempt, account: AcmeAccount, url: string): Promise<void> {
  for (let isFirst = true; ; isFirst = false) {
    const { data, retryAfterMs } = await account.post<Authorization>(url)
    if (data.status === 'valid') return
    const challenge = data.challenges.find(({ type }) => type === 'http-01')
    if (data.status !== 'pending' || challenge === undefined)
      throw new OrderRejected(`${challenge?.error?.detail ?? 'no HTTP validation'}; check DNS and port 80`)
    if (isFirst) {
      // The response is no secret, so it stays until the next order replaces it.
      await recordWriter(app.records, `challenge ${host}`)(`${challenge.token}.${account.thumbprint}`)
      await callMembers(app, 'sync', null)
      if (challenge.status === 'pending') await account.post(challenge.url, {})
    }
    await beforePolling(retryAfterMs, signal)
  }
}

async function beforePolling(retryAfterMs: number, signal: AbortSignal): Promise<void> {
  if (retryAfterMs > POLL_MS.max || !(await pause(Math.max(retryAfterMs, POLL_MS.min), signal)))
    throw new AcmeError('the CA is still processing the order', { retryAfterMs })
}

function checked({ host, ca }: Attempt, cert: string, key: string): IssuedCertificate {
  const parsed = new X509Certificate(cert)
  if (!parsed.checkHost(host) || !parsed.checkPrivateKey(createPrivateKey(key)))
    throw new AcmeError('the CA sent a certificate for another host or key', { isFinal: true })
  const expiresMs = Date.parse(parsed.validTo)
  const renewMs = expiresMs - (expiresMs - Date.parse(parsed.validFrom)) / 3
  return { cert, key, directoryUrl: ca.url, expiresMs, renewMs }
}
