/**
 * Collects namespace usage from all members. The leader accounts for write time, and each node for the requests and
 * reads that it serves.
 */
import type { NamespaceUsage } from '../api/index.ts'
import type { Identity } from '../auth/index.ts'
import { decodeText } from '../base/index.ts'
import { type Consensus, NODE_INFO_TIMEOUT_MS } from '../cluster/index.ts'
import type { Rpc } from '../p2p/index.ts'

/** The RPC method that takes a JSON list of namespaces, and returns the usage of each. */
const METHOD = 'namespaces/usage'

/** Returns each namespace's usage on every member that responds. */
export type ClusterUsage = (names: readonly string[]) => Promise<ReadonlyMap<string, NamespaceUsage[]>>

export function clusterUsage(
  rpc: Rpc,
  consensus: Consensus,
  { tenants }: Identity,
  selfId: string,
): ClusterUsage {
  const own = (names: readonly string[]): NamespaceUsage[] => names.map((name) => tenants.usage.of(name))
  const encode = (value: unknown): Uint8Array => Buffer.from(JSON.stringify(value))
  rpc.handle(METHOD, 'member', async (request) => encode(own(JSON.parse(decodeText(request)))))
  return async (names) => {
    const calls = consensus.config.members.map(async (member): Promise<NamespaceUsage[]> => {
      if (member.id === selfId) return own(names)
      const response = await rpc.call(member, METHOD, encode(names), { timeoutMs: NODE_INFO_TIMEOUT_MS })
      return JSON.parse(decodeText(response))
    })
    const responses = await Promise.all(calls.map((call) => call.catch(() => [])))
    return new Map(names.map((name, i) => [name, responses.flatMap((all) => all[i] ?? [])]))
  }
}
