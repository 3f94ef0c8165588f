/** Completes the options of a node that hosts apps. Other nodes do not load this module. */
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { OriginList } from '../../base/index.ts'
import { Hosting } from '../../deploy/index.ts'
import type { NodeConfig } from '../../node/config/index.ts'
import { CONTROL_FILE, LISTENER_FILE, OPERATOR_FILE } from '../connect/local-nodes.ts'
import { DefaultUsers } from './default-users.ts'
import type { ServeNodeInit } from './serve-node.ts'

export async function withApps(init: ServeNodeInit, config: NodeConfig): Promise<ServeNodeInit> {
  const { sites, acmeDirectory, redirectsHttp } = config.apps
  const { trustedProxies = [], tls, allowedOrigins } = init.gateway ?? {}
  const certificateFile = trustedProxies.length === 0 ? tls?.certFile : undefined
  const hosting = new Hosting({ sites, acmeDirectory, certificateFile, trustedProxies })
  const users = init.node.authorizer === undefined ? new DefaultUsers(config.node.dataDir) : undefined
  return {
    ...init,
    gateway: init.gateway && {
      ...init.gateway,
      allowedOrigins: allowedOrigins && withAliases(allowedOrigins, sites),
    },
    async started(node) {
      if (users === undefined) await rm(join(config.node.dataDir, OPERATOR_FILE), { force: true })
      await writeFile(join(config.node.dataDir, CONTROL_FILE), hosting.localUrl ?? '')
      // Last, because commands take it as proof that the other file is current.
      await writeFile(
        join(config.node.dataDir, LISTENER_FILE),
        `${process.pid} ${config.http.host}:${config.http.port}`,
      )
      await init.started?.(node)
    },
    // The node holds its directory for a while longer, but another program can then take its ports.
    closing: () => rm(join(config.node.dataDir, LISTENER_FILE), { force: true }),
    node: {
      ...init.node,
      hosting,
      ...(users && { authorizer: users, onClusterSecret: (secret) => users.use(secret) }),
    },
    plainHttp: redirectsHttp
      ? { headers: {}, answer: (request) => hosting.router.answerPlain(request) }
      : undefined,
  }
}

/** An app serves the same pages at all of its origins, so allowing the primary one allows the others. */
function withAliases(allowed: readonly string[], sites: NodeConfig['apps']['sites']): string[] {
  const list = new OriginList(allowed)
  return [...allowed, ...sites.flatMap(({ url, aliases = [] }) => (list.names(url) ? aliases : []))]
}
