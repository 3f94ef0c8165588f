/** Collects usage from all members: the leader counts the time of writes, and each node its own requests and reads. */
import type { NamespaceUsage } from '../api/index.ts'
import type { Identity } from '../auth/index.ts'
import { decodeText } from '../base/index.ts'
import { type Consensus, NODE_INFO_TIMEOUT_MS } from '../cluster/index.ts'
import type { Rpc } from '../p2p/index.ts'

/** The request is a JSON list of names, and the response has the usage of each. */
const METHOD = 'namespaces/usage'

/** For each name, the usage on every member that responds. */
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
