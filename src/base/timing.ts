/**
 * The clock and the time limits that are short enough for a stalled process to change a result. Tests replace them
 * through the option `timing` of a node or a client, which is not part of the public types.
 */
export interface Timing {
  /** The monotonic clock by which the request rates of namespaces and their callers refill. */
  readonly nowMs: () => number
  /** How long a node waits to catch up on credentials, such as an API key that it does not know yet. */
  readonly credentialsWaitMs: number
  /** How long a node waits to catch up before it reports the sizes of namespaces. */
  readonly sizesWaitMs: number
  /** The default read time of restricted callers, and of namespaces that wallets have claimed. */
  readonly readTimeMs: number
  /** A write lease is lost after being `idle`, or after `contended` if others wait. See write-leases.ts. */
  readonly leaseMs: { readonly idle: number; readonly contended: number; readonly renewal: number }
  /** The minimum time for a client's attempt to connect, even if its timeout is shorter. */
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
