/**
 * The cluster secret, which nodes need in order to join. Every member stores it in its data directory. So a member can
 * admit nodes whatever options it is restarted with, and the secret can be taken from any member. A member that lacks
 * the secret fetches it from the others. They can trust that member, because they know its key, and it proved knowledge
 * of the secret when it joined.
 */
import { randomBytes } from 'node:crypto'
import { assert, DebrosError, errorMessage, type Logger } from '../../base/index.ts'
import { pause } from '../../base/system/index.ts'
import type { RpcService } from '../../p2p/index.ts'
import type { Member } from '../../raft/index.ts'
import { decodeFrame, SecretResponse } from '../../wire/index.ts'
import type { DataDir } from '../data-dir.ts'

const METHOD = 'member/secret'
const ASK_TIMEOUT_MS = 2_000
const PAUSE_MS = 5_000

export interface ClusterSecretComponents {
  readonly dataDir: Pick<DataDir, 'clusterSecret' | 'location'>
  readonly logger: Logger
}

export interface ClusterSecretInit {
  readonly given: string | undefined
  /** Whether to store the secret and share it with members. False if the secret is public. */
  readonly isKept: boolean
  /** Whether this node is in a cluster or about to join one. If not, and it has no secret, it generates one. */
  readonly hasOthers: boolean
}

export class ClusterSecret {
  readonly #components: ClusterSecretComponents
  readonly #isKept: boolean
  #value: string | undefined

  private constructor(components: ClusterSecretComponents, value: string | undefined, isKept: boolean) {
    this.#components = components
    this.#value = value
    this.#isKept = isKept
  }

  /**
   * Uses the configured secret, or else the stored one. A new cluster without either generates one. The caller must
   * hold the data directory's lock.
   */
  static async open(
    components: ClusterSecretComponents,
    { given, isKept, hasOthers }: ClusterSecretInit,
  ): Promise<ClusterSecret> {
    const stored = (await components.dataDir.clusterSecret.read())?.trim() || undefined
    const secret = new ClusterSecret(components, given ?? stored, isKept)
    if (secret.#value === undefined && !hasOthers) await secret.#generate()
    return secret
  }

  /** The secret. Undefined while this node has yet to fetch it from another member. */
  get value(): string | undefined {
    return this.#value
  }

  /** Returns the secret, or throws `CLUSTER_SECRET_MISSING`. */
  required(): string {
    if (this.#value !== undefined) return this.#value
    throw new DebrosError(
      'CLUSTER_SECRET_MISSING',
      `joining a cluster takes its secret: copy cluster.secret from the data directory of a member to ` +
        `${this.#components.dataDir.location}, name another file with --cluster-secret-file, or set DEBROS_CLUSTER_SECRET`,
    )
  }

  /**
   * Persists the secret once this node is a member, and resolves with whether it is stored. Never rejects: the node
   * works without a stored secret, and the file may be a read-only mount.
   */
  async keep(): Promise<boolean> {
    const { dataDir, logger } = this.#components
    const { clusterSecret } = dataDir
    if (this.#value === undefined || !this.#isKept) return false
    try {
      if ((await clusterSecret.read())?.trim() !== this.#value) await clusterSecret.write(`${this.#value}\n`)
      return true
    } catch (error) {
      const fields = { file: `${dataDir.location}/cluster.secret`, error: errorMessage(error) }
      logger.warn(fields, 'could not store the cluster secret; after a restart, this node may not have it')
      return false
    }
  }

  /** Gives the secret to other members. If this node has none, asks them until one responds. */
  async share(
    { rpc }: { readonly rpc: Pick<RpcService, 'handle' | 'call'> },
    { selfId, members, signal }: ShareInit,
  ): Promise<void> {
    rpc.handle(METHOD, 'member', async () =>
      SecretResponse.encode({ secret: this.#isKept ? this.required() : '' }),
    )
    let hasWarned = false
    while (this.#value === undefined && !signal.aborted) {
      const others = members().filter(({ id }) => id !== selfId)
      if (others.length === 0) await this.#generate()
      for (const member of others) {
        const options = { timeoutMs: ASK_TIMEOUT_MS, signal }
        const secret = await rpc
          .call(member, METHOD, new Uint8Array(), options)
          .then((answer) => decodeFrame('secret response', () => SecretResponse.decode(answer)).secret)
          .catch(() => '') // it may be down, or run a version that lacks this RPC
        if (secret === '') continue
        this.#value = secret
        await this.keep()
        this.#components.logger.info(
          { from: member.id },
          'fetched the missing cluster secret from another member',
        )
        return
      }
      if (this.#value !== undefined) return
      if (!hasWarned) this.#warnMissing()
      hasWarned = true
      await pause(PAUSE_MS, signal)
    }
  }

  #warnMissing(): void {
    const { dataDir, logger } = this.#components
    logger.warn(
      {},
      'the cluster secret is missing, so this node cannot accept joins. Requesting it from the other members; if they ' +
        `do not have it either, copy cluster.secret from another node to ${dataDir.location}, and restart this one`,
    )
  }

  async #generate(): Promise<void> {
    assert(this.#value === undefined, 'a known secret is never replaced')
    this.#value = randomBytes(32).toString('hex')
    if (!(await this.keep())) return
    const { dataDir, logger } = this.#components
    logger.info(
      { file: `${dataDir.location}/cluster.secret` },
      'generated a cluster secret; joining nodes need a copy of this file',
    )
  }
}

export interface ShareInit {
  readonly selfId: string
  readonly members: () => readonly Member[]
  readonly signal: AbortSignal
}
