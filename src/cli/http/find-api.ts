/**
 * Finds the HTTP API of the cluster that a command means, if `--api` does not give it. A cluster that is named by an address
 * for clients tells its id and its members' APIs. Those may be loopback or private addresses, which from here can lead to
 * another cluster, so an API is used, and gets a password, only after it has reported the same id.
 */
import type { Command } from 'commander'
import { DebrosError, errorMessage } from '../../base/index.ts'
import { type ConnectionOptions, defaultApis, httpUrls } from '../connect/api-options.ts'
import { connectOrFailFast } from '../connect/client-command.ts'
import { clientConfig } from '../connect/client-options.ts'
import { describeConnectionError } from '../connect/connection-errors.ts'
import { namespaceOfKey } from '../connect/implied-namespace.ts'
import { namedCluster, onlyForShell } from '../connect/named-cluster.ts'
import { openClient } from '../connect/open-client.ts'
import { ownCluster } from '../connect/operator.ts'
import { isExposed } from '../connect/plain-http.ts'
import type { Io } from '../io.ts'
import { connectionInit } from './connection.ts'

const ASK_MS = 10_000

/** Sets the command's `--api`, unless it means the default nodes of this machine. Rejects if it finds none. */
export async function findApi(command: Command, io: Io): Promise<void> {
  // For the shell, this variable stands for an option, as in rqlite's.
  if (command.name() === 'shell' && io.env.RQLITE_HOST) return
  const named = namedCluster({}, io.env)
  const use = (urls: readonly string[]): void => void command.setOptionValueWithSource('api', urls, 'env')
  if (named?.kind === 'shell') throw onlyForShell('--api')
  // The usual ports may be another cluster's while the nodes whose data is here are stopped.
  if (named === undefined && ownCluster()?.apis.length !== 0) return await checkKey(command, io)
  const listed = apisOfVariable(command, io)
  if (named?.kind === 'api') {
    await checkKey(command, io)
    return use(listed)
  }
  try {
    use(await apisOfCluster(command.opts(), listed, io))
  } catch (cause) {
    if (!(cause instanceof DebrosError) || /CONFIG_INVALID$/.test(cause.code)) throw cause
    const [whose, otherwise] =
      named === undefined
        ? ['whose data is here', 'start its nodes']
        : [`that ${named.by} names`, `unset ${named.by} to use this machine's`]
    const message =
      `cannot find the HTTP API of the cluster ${whose}: ${errorMessage(cause)}\n` +
      `Nothing was done. Give its address with --api, use "debros cluster tunnel --" after "cluster up", or ${otherwise}.`
    throw new DebrosError('NODE_UNREACHABLE', message, { cause, retryable: true })
  }
}

/** The HTTP API takes no API keys. So if one chooses the namespace, this checks as a client that it is this cluster's. */
async function checkKey(command: Command, io: Io): Promise<void> {
  const { namespace, user, userFile, all } = command.opts()
  const isChosen = (namespace ?? user ?? userFile ?? all) !== undefined
  const hasNamespace = command.options.some(({ long }) => long === '--namespace')
  if (isChosen || !hasNamespace || namespaceOfKey(io.env.DEBROS_API_KEY) === undefined) return
  await using client = await openClient(clientConfig({ timeout: ASK_MS }, io))
  await connectOrFailFast(client).catch((cause: unknown) => {
    if (!(cause instanceof DebrosError)) throw cause
    const message = `cannot use DEBROS_API_KEY with this cluster: ${cause.message}\nNothing was done. Name the key's cluster with DEBROS_URL or --api, or unset the variable.`
    throw new DebrosError(cause.code, message, { cause })
  })
}

/** The URLs in `RQLITE_NODES`. A user in them signs the command in, unless it has another. */
function apisOfVariable(command: Command, { env }: Io): readonly string[] {
  const { RQLITE_NODES: text = '' } = env
  if (text.trim() === '') return []
  const users = /(?<=^|,|\/\/)([^/,]*)@/g
  const [, user] = new RegExp(users).exec(text) ?? []
  try {
    if (
      user !== undefined &&
      (command.opts().user ?? command.opts().userFile ?? env.DEBROS_USER) === undefined
    )
      command.setOptionValueWithSource('user', decodeURIComponent(user.trim()), 'env')
    return httpUrls(text.replace(users, ''))
  } catch (cause) {
    throw new DebrosError('CONFIG_INVALID', `RQLITE_NODES: ${errorMessage(cause)}`, { cause })
  }
}

/** Asks the cluster as a client. Returns those of `listed`, or else of its own and this machine's APIs, that belong to it. */
async function apisOfCluster(
  options: ConnectionOptions,
  listed: readonly string[],
  io: Io,
): Promise<readonly string[]> {
  const { user, userFile, ...certificates } = options // a --key-file of these commands is not an API key
  const config = clientConfig({ user, userFile, timeout: ASK_MS, allowHttp: true }, io)
  // These commands have no --allow-http, so they need other advice.
  if ([config.url ?? []].flat().some((url) => URL.canParse(String(url)) && isExposed(new URL(url))))
    throw new DebrosError('CONFIG_INVALID', 'DEBROS_URL is not encrypted. Use an https URL, or give --api')
  await using client = await openClient(config)
  await connectOrFailFast(client)
  const network = client.network()
  const [{ clusterId, nodeId }, members] = await Promise.all([network.getStatus(), network.getPeers()])
  // Whoever names an HTTPS URL does not expect a password or a backup to cross the network unencrypted.
  const wantsTls = /^(?:https|wss):/i.test(String(config.url))
  const advertised = members
    .toSorted((a, b) => Number(b.id === nodeId) - Number(a.id === nodeId))
    .flatMap(({ apiUrl }) =>
      URL.canParse(apiUrl) && !(wantsTls && isExposed(new URL(apiUrl))) ? apiUrl : [],
    )
  // This signs in only to a verified local node, as its own operator.
  const { fetch } = connectionInit(certificates, {})
  const problemAt = async (url: string): Promise<string | undefined> => {
    const status = `${url.replace(/\/+$/, '')}/status?key=store.cluster_id`
    const response = await fetch(status, { signal: AbortSignal.timeout(ASK_MS) })
    if (!response.ok && response.status !== 401) return `status ${response.status}`
    const id = response.ok ? await response.json() : response.headers.get('x-debros-cluster-id')
    if (id === null) return 'does not tell its cluster without a password, like version 0.5.0'
    return id === clusterId ? undefined : 'another cluster'
  }
  const local = defaultApis().filter((url) => !advertised.includes(url))
  const tried: string[] = []
  for (const urls of listed.length > 0 ? [listed] : [advertised, local]) {
    const problems = await Promise.all(urls.map((url) => problemAt(url).catch(describeConnectionError)))
    const found = urls.filter((_, i) => problems[i] === undefined)
    // Failover needs one scheme for all.
    if (found.length > 0) return found.filter((url) => url.split(':')[0] === found[0]?.split(':')[0])
    tried.push(...urls.map((url, i) => `${url} (${problems[i]})`))
  }
  throw new DebrosError('NODE_UNREACHABLE', `tried ${tried.join(', ')}`, { retryable: true })
}
