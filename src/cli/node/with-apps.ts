/** Completes the options of a node that hosts apps. Other nodes do not load this module. */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { CLUSTER_SECRET_FILE_NAME, createAuthorizer } from '../../api/access/index.ts'
import { DebrosError } from '../../base/index.ts'
import { operatorOf } from '../../deploy/format/index.ts'
import { Hosting } from '../../deploy/index.ts'
import { createClusterSecret, type NodeConfig, readClusterSecret } from '../../node/config/index.ts'
import { LISTENER_FILE, OPERATOR_FILE } from '../connect/open-client.ts'
import type { ServeNodeInit } from './serve-node.ts'

export async function withApps(init: ServeNodeInit, config: NodeConfig): Promise<ServeNodeInit> {
  const { sites, acmeDirectory, redirectsHttp } = config.apps
  const hosting = new Hosting({ sites, acmeDirectory, trustedProxies: init.gateway?.trustedProxies ?? [] })
  const authorizer = init.node.authorizer ?? (await operatorOnly(config, init.node.clusterSecret))
  return {
    ...init,
    async started(node) {
      await writeFile(
        join(config.node.dataDir, LISTENER_FILE),
        `${process.pid} ${config.http.host}:${config.http.port}`,
      )
      await init.started?.(node)
    },
    node: { ...init.node, authorizer, hosting },
    plainHttp: redirectsHttp ? { headers: {}, answer: (request) => hosting.answerPlain(request) } : undefined,
  }
}

/**
 * Creates an authorizer that requires the operator's credentials, and writes them to the data directory for CLI
 * commands to read. Loopback callers cannot be trusted, because an app's server code can be tricked into calling
 * loopback (SSRF).
 */
async function operatorOnly(config: NodeConfig, given: string | undefined) {
  const { dataDir, joinAddresses } = config.node
  if (given === undefined && joinAddresses.length === 0)
    await createClusterSecret(join(dataDir, CLUSTER_SECRET_FILE_NAME))
  const secret = given ?? (await readClusterSecret({ ...config, dataDir }))?.value
  if (secret === undefined)
    throw new DebrosError(
      'CLUSTER_SECRET_MISSING',
      "joining a cluster needs its secret: give a member's cluster.secret with --cluster-secret-file",
    )
  const operator = operatorOf(secret)
  await mkdir(dataDir, { recursive: true, mode: 0o700 })
  await writeFile(join(dataDir, OPERATOR_FILE), `${operator.username}:${operator.password}\n`, {
    mode: 0o600,
  })
  // Granting `join` to everybody is safe, because joining still requires the cluster secret.
  const everybody = { username: '*', perms: ['ready', 'join', 'join-read-only'] }
  return createAuthorizer(JSON.stringify([{ ...operator, perms: ['all'] }, everybody]))
}
