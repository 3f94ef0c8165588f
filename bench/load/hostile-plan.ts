/** The plan for hostile tenants. */
export interface HostilePlan {
  /** The module of the client library. */
  readonly library: string
  /** Multiaddrs of the nodes to use. */
  readonly bootstrapPeers: readonly string[]
  /** `127.0.0.1:port`. */
  readonly gatewayAddress: string
  /** 0: one restricted caller instead. */
  readonly wallets: number
}
