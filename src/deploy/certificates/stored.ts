/**
 * A host's records. `certificate HOST CA` holds the state at one CA. `certificate HOST` is the lock, and holds the latest
 * certificate of any CA. A certificate that 0.3.0 stored is only in the latter.
 */
import type { Lockable } from '../locks.ts'
import type { AppRecords } from '../records.ts'

export interface IssuedCertificate {
  readonly cert: string
  readonly key: string
  /** The end of the second third of its lifetime. */
  readonly renewMs: number
  readonly expiresMs: number
  readonly directoryUrl: string
}

export interface LatestCertificate extends Lockable {
  readonly issued?: IssuedCertificate | undefined
}

export interface PendingOrder {
  readonly key: string
  readonly sinceMs: number
  /** Missing until the CA has accepted the order. */
  readonly url?: string
  /** The `latestRotation` when the key was made. */
  readonly rotation?: string | undefined
  /** Whether the CA may have issued the certificate. */
  readonly isFinalized?: boolean
  /** When the CA first rejected a request for the finalized order. */
  readonly rejectedMs?: number
}

/** All times are the CA's. */
export interface CertificateState {
  readonly issued?: IssuedCertificate | undefined
  readonly order?: PendingOrder | undefined
  /** The CA's advice cannot bring the renewal before this time. */
  readonly earliestRenewMs?: number
  readonly failures?: number
  readonly problem?: string
  /** The end of the backoff, which an operator may skip. */
  readonly retryMs?: number
  /** The end of the CA's `Retry-After`, which nobody may skip. */
  readonly busyUntilMs?: number
}

export function lifetimeMsOf(issued: IssuedCertificate | undefined): number {
  return issued === undefined ? Infinity : Math.round(3 * (issued.expiresMs - issued.renewMs))
}

export function latestCertificate(records: AppRecords, host: string): LatestCertificate {
  return records.get<LatestCertificate>(`certificate ${host}`).value ?? {}
}

export function certificateState(records: AppRecords, host: string, directoryUrl: string): CertificateState {
  const state = records.get<CertificateState>(`certificate ${host} ${directoryUrl}`).value ?? {}
  const { issued } = latestCertificate(records, host)
  const startMs = (one?: IssuedCertificate): number => (one?.expiresMs ?? 0) - lifetimeMsOf(one)
  return issued?.directoryUrl === directoryUrl && startMs(issued) > startMs(state.issued) ? { issued } : state
}

/** Returns a function that replaces the record. Both throw rather than overwrite what this node has not read. */
export function recordWriter<T>(records: AppRecords, name: string): (next: T) => Promise<void> {
  records.checkReadable(name)
  let { version } = records.get(name)
  return async (next) => {
    if (!(await records.swap(name, version, next))) throw new Error('another node is ordering')
    version++
  }
}
