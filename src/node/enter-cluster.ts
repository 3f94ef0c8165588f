/** How a starting node gets its cluster: it already has one, bootstraps one, or joins one. */
import { randomUUID } from 'node:crypto'
import { DebrosError, hasErrorCode, type Logger } from '../base/index.ts'
import {
  type Accepted,
  Bootstrap,
  type BootstrapOutcome,
  type BootstrapQuestion,
  type ClusterSecret,
  checkNoHttp,
  type DataDir,
  type Heard,
  type JoinAddresses,
  type JoinHandler,
  joinCluster,
} from '../cluster/index.ts'
import { askWaiting } from '../p2p/index.ts'
import type { Member, NodeIdentity } from '../raft/index.ts'
import { invalidInit, type ResolvedNodeInit } from './init.ts'
import { rememberForeignKeys } from './legacy/older-settings.ts'
import type { Network } from './open-network.ts'

/** Timeout for polling another node during bootstrap. The next round retries. */
const ASK_TIMEOUT_MS = 2_000

const ROUND_MS_MAX = 1_000

interface EnterComponents {
  readonly network: Network
  readonly dataDir: DataDir
  readonly joinHandler: JoinHandler
  readonly joinAddresses: JoinAddresses
  readonly secret: ClusterSecret
  readonly logger: Logger
}

interface EnterOptions {
  readonly self: Member
  /** The cluster that the data directory belongs to. */
  readonly stored: NodeIdentity | undefined
  readonly signal: AbortSignal
}

interface Entered {
  readonly clusterId: string
  /** This node is the cluster's first member. */
  readonly bootstraps: boolean
  /** The response to this node's request to join, if it has just joined. */
  readonly accepted: Accepted | undefined
}

/**
 * Determines the node's cluster: resumes the stored one, or else bootstraps or joins one. Resuming sends no join
 * request. A node that joined but lost contact before receiving any log entries has to ask again, with {@link
 * askToJoin}.
 */
export async function enterCluster(
  components: EnterComponents,
  init: ResolvedNodeInit,
  { self, stored, signal }: EnterOptions,
): Promise<Entered> {
  const { dataDir, joinAddresses } = components
  if (stored?.clusterId !== undefined) {
    return { clusterId: stored.clusterId, bootstraps: false, accepted: undefined }
  }
  const consent = await dataDir.readBootstrap()
  const claimedId = consent?.founder === self.peerId ? consent.clusterId : undefined
  if (claimedId !== undefined || !joinAddresses.exist) {
    if (claimedId === undefined && init.joinOnly)
      throw invalidInit('joinOnly needs the addresses of the members')
    if (!init.voter) {
      throw invalidInit('a learner cannot found a cluster; give it the address of a member to join')
    }
    return { clusterId: claimedId ?? randomUUID(), bootstraps: true, accepted: undefined }
  }
  if (init.bootstrapExpect > 0) {
    const outcome = await bootstrapTogether(components, init, self, signal)
    if (outcome.type === 'bootstraps')
      return { clusterId: outcome.clusterId, bootstraps: true, accepted: undefined }
    return await recordJoin(outcome.accepted)
  }
  return await recordJoin(await askToJoin(components, init, { self, clusterId: undefined, signal }))

  async function recordJoin(accepted: Accepted): Promise<Entered> {
    await rememberForeignKeys(dataDir, accepted.olderForeignKeys ?? init.foreignKeys ?? false)
    await dataDir.writeIdentity({ nodeId: self.id, clusterId: accepted.clusterId })
    return { clusterId: accepted.clusterId, bootstraps: false, accepted }
  }
}

interface AskToJoinOptions {
  readonly self: Member
  /** The cluster that the node must join. Undefined accepts any cluster. */
  readonly clusterId: string | undefined
  readonly signal: AbortSignal
}

/** Retries join requests until one is accepted. Errors: `JOIN_*`, `NODE_INIT_INVALID`. */
export async function askToJoin(
  { network, joinAddresses, secret: clusterSecret, logger }: EnterComponents,
  init: ResolvedNodeInit,
  { self, clusterId, signal }: AskToJoinOptions,
): Promise<Accepted> {
  const { id: nodeId, address, voter } = self
  const secret = clusterSecret.required()
  const { joinIntervalMs, joinAttempts, joinCredentials: credentials } = init
  const { joinAddresses: given, discoverAddresses } = init
  if (given.length > 0 && given.every((one) => one === address) && !discoverAddresses) {
    throw invalidInit('the only address it is to join is its own')
  }
  if (!joinAddresses.exist) {
    throw new DebrosError(
      'JOIN_ADDRESS_MISSING',
      'this node was taken into a cluster but has no log yet; start it with the address of a member to join',
    )
  }
  const addresses = async () => (await joinAddresses.now()).filter((one) => one !== address)
  logger.info({ addresses: await addresses() }, 'joining the cluster')
  return await joinCluster(
    { ...network, logger },
    {
      addresses,
      secret,
      request: { nodeId, address, voter, clusterId, ...(credentials && { credentials }) },
      intervalMs: joinIntervalMs,
      attempts: joinAttempts,
      signal,
    },
  )
}

/** Connects {@link Bootstrap} to network and disk. Resolves once this node has won the bootstrap, or has joined. */
async function bootstrapTogether(
  components: EnterComponents,
  init: ResolvedNodeInit,
  self: Member,
  signal: AbortSignal,
): Promise<BootstrapOutcome> {
  const { network, dataDir, joinHandler, joinAddresses, logger } = components
  const secret = components.secret.required()
  const { joinIntervalMs: intervalMs, joinCredentials: credentials } = init
  const { id: nodeId, address, voter } = self
  const request = { nodeId, address, voter, clusterId: undefined, ...(credentials && { credentials }) }
  const probed = new Set<string>()

  const ask = async (asked: string, question: BootstrapQuestion): Promise<Heard> => {
    let peerId = ''
    const onAsked = (key: string): void => {
      peerId = key
    }
    const options = { address: asked, secret, timeoutMs: ASK_TIMEOUT_MS, signal, onAsked }
    try {
      const waiting = await askWaiting(network, { ...options, request: { ...request, ...question } })
      return { peerId, waiting }
    } catch (error) {
      if (hasErrorCode(error, 'PEER_IS_SELF')) {
        const waiting = { type: 'waiting', nodeId, foundingId: undefined, member: false } as const
        return { peerId: self.peerId, waiting }
      }
      if (!signal.aborted && !probed.has(asked)) {
        probed.add(asked)
        await checkNoHttp(asked, error, signal, network.proxy)
      }
      throw error
    }
  }
  const join = (addresses: readonly string[]) =>
    joinCluster(
      { ...network, logger },
      { addresses: async () => addresses, secret, request, intervalMs, attempts: 1, signal },
    )

  const bootstrap = new Bootstrap(
    { store: dataDir, ask, join, authorizer: init.authorizer, logger },
    {
      self,
      credentials,
      signal,
      addresses: () => joinAddresses.now(),
      expect: init.bootstrapExpect,
      timeoutMs: init.bootstrapExpectTimeoutMs,
      roundMs: Math.min(intervalMs, ROUND_MS_MAX),
    },
  )
  await bootstrap.open()
  joinHandler.onBootstrap((asked) => bootstrap.answer(asked))
  logger.info(
    { expect: init.bootstrapExpect },
    'waiting for the expected nodes before bootstrapping or joining a cluster',
  )
  const outcome = await bootstrap.run()
  joinHandler.onBootstrap(async () => {
    throw new DebrosError('JOIN_NOT_MEMBER', 'the node that was asked is just becoming a member', {
      retryable: true,
    })
  })
  return outcome
}
