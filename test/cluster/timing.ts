/** Values for the internal option `timing` of nodes and clients, with which a stalled process changes no result. */
import { TIMING, type Timing } from '../../src/base/index.ts'

const LONG_MS = 60_000

export const PATIENT_CATCH_UP: Partial<Timing> = { credentialsWaitMs: LONG_MS, sizesWaitMs: LONG_MS }
export const PATIENT_READS: Partial<Timing> = { readTimeMs: LONG_MS }
/** A client's timeout ends its retries, but not an attempt to connect. */
export const PATIENT_CONNECTS: Partial<Timing> = { connectMsMin: LONG_MS }
export const LONG_LEASES: Partial<Timing> = {
  leaseMs: { ...TIMING.leaseMs, idle: LONG_MS, contended: LONG_MS },
}
/** The request rates of namespaces and their callers allow their burst, and never refill. */
export const STOPPED_CLOCK: Partial<Timing> = { nowMs: () => 0 }
