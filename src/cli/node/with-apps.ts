/** Completes the options of a node that hosts apps. Other nodes do not load this module. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { OriginList } from '../../base/index.ts'
import { planIoWorkers } from '../../base/system/index.ts'
import { Hosting } from '../../deploy/index.ts'
import type { NodeConfig } from '../../node/config/index.ts'
import { CONTROL_FILE } from '../connect/local-nodes.ts'
import type { ServeNodeInit } from './serve-node.ts'

export async function withApps(init: ServeNodeInit, config: NodeConfig): Promise<ServeNodeInit> {
  const { sites, acmeDirectory, redirectsHttp } = config.apps
  const { trustedProxies = [], tls, allowedOrigins } = init.gateway ?? {}
  const certificateFile = trustedProxies.length === 0 ? tls?.certFile : undefined
  const ioWorkers = planIoWorkers(init.gateway?.threads ?? init.http.threads)?.count ?? 0
  const hosting = new Hosting({ sites, acmeDirectory, certificateFile, trustedProxies, ioWorkers })
  return {
    ...init,
    gateway: init.gateway && {
      ...init.gateway,
      allowedOrigins: allowedOrigins && withAliases(allowedOrigins, sites),
    },
    async started(node) {
      await writeFile(join(config.node.dataDir, CONTROL_FILE), hosting.localUrl ?? '')
      await init.started?.(node)
    },
    // Server code runs on this machine, so local callers need a user too.
    node: { ...init.node, hosting, authorizer: init.node.authorizer ?? init.http.remoteUsers },
    plainHttp: redirectsHttp
      ? { headers: {}, answer: (request) => hosting.apps.answerPlain(request) }
      : undefined,
  }
}

/** An app serves the same pages at all of its origins, so allowing the primary one allows the others. */
function withAliases(allowed: readonly string[], sites: NodeConfig['apps']['sites']): string[] {
  const list = new OriginList(allowed)
  return [...allowed, ...sites.flatMap(({ url, aliases = [] }) => (list.names(url) ? aliases : []))]
}
