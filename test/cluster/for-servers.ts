/** For tests that stand in for a server, or that compare whole lists of results. */
import { type DatabaseResponse, type DebrosNode, StatementsError } from '../../src/index.ts'

const CHECKED = [
  'database',
  'batches',
  'storage',
  'pubsub',
  'identity',
  'login',
  'apps',
  'namespaces',
  'cluster',
]

/** The node without the layer that `forApplication` puts in front of its services. */
export function forServers(node: DebrosNode): DebrosNode {
  return new Proxy(node, {
    get(_, name: string) {
      const member = node[name]
      if (CHECKED.includes(name)) return Object.getPrototypeOf(member)
      return typeof member === 'function' ? member.bind(node) : member
    },
  })
}

/** The response of `execute` or `request`, also if a statement has failed. */
export function responseOf(call: Promise<DatabaseResponse>): Promise<DatabaseResponse> {
  return call.catch((error) => (error instanceof StatementsError ? error : Promise.reject(error)))
}
