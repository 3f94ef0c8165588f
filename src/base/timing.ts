/**
 * The clock, and the short timeouts that can fire spuriously when a process stalls. Tests override both through the
 * `timing` option of a node or client, which is not in the public types.
 */
export interface Timing {
  /** The monotonic clock that refills the rate limiters of namespaces and their callers. */
  readonly nowMs: () => number
  /** How long a node waits to catch up on credentials, such as an API key that it does not know yet. */
  readonly credentialsWaitMs: number
  /** How long a node waits to catch up before it reports the sizes of namespaces. */
  readonly sizesWaitMs: number
  /** The default time limit for reads by restricted callers, and for reads in namespaces that wallets have claimed. */
  readonly readTimeMs: number
  /**
   * Write lease timeouts. A lease expires after being unused for `idle` ms, or after `contended` ms if other writers
   * are waiting. See write-leases.ts.
   */
  readonly leaseMs: { readonly idle: number; readonly contended: number; readonly renewal: number }
  /** The minimum time that a client allows for a connection attempt, even if its timeout is shorter. */
  readonly connectMsMin?: number
}

export interface TimingOption {
  readonly timing?: Partial<Timing>
}

export const TIMING: Timing = {
  nowMs: () => performance.now(),
  credentialsWaitMs: 2_000,
  sizesWaitMs: 500,
  readTimeMs: 1_000,
  leaseMs: { idle: 1_000, contended: 5_000, renewal: 250 },
}
