/**
 * The cluster secret, which nodes need in order to join. Every member stores it in its data directory. So a member can
 * admit nodes whatever options it is restarted with, and the secret can be taken from any member. A member that lacks
 * the secret fetches it from the others. They can trust that member, because they know its key, and it proved knowledge
 * of the secret when it joined. From level 7, only the first secret is sent, since a member's key may have leaked with it.
 * Its digest is a file that joiners copy. A log entry would make an empty cluster look worth a backup.
 *
 * This is the node's own copy. `SecretWatch` compares it with the replicated state.
 */
import { randomBytes } from 'node:crypto'
import { assert, DETERMINISM_LEVEL, DebrosError, errorMessage, type Logger } from '../../base/index.ts'
import {
  allSecrets,
  type ClusterSecrets,
  chooseSecret,
  fingerprintOf,
  formatSecrets,
  parseSecrets,
  pause,
} from '../../base/system/index.ts'
import type { RpcService } from '../../p2p/index.ts'
import type { Member } from '../../raft/index.ts'
import { decodeFrame, SecretResponse } from '../../wire/index.ts'
import type { DataDir } from '../data-dir.ts'

const METHOD = 'member/secret'
const FIRST_METHOD = 'member/secret-first'
const DIGEST = /^[0-9a-f]{64}$/
const ASK_TIMEOUT_MS = 2_000
const PAUSE_MS = 5_000
/** Bounded, because older clusters have no digest to copy. */
const COPY_ROUNDS_MAX = 12

type Rpc = Pick<RpcService, 'handle' | 'call'>

interface ClusterSecretComponents {
  readonly dataDir: Pick<DataDir, 'clusterSecret' | 'replacedSecrets' | 'firstSecret' | 'location'>
  readonly logger: Logger
}

interface ClusterSecretInit {
  readonly given: string | undefined
  /** Reads `given` again, if it came from a file. */
  readonly reread?: (() => Promise<string | undefined>) | undefined
  /** Whether to store the secret and share it with members. False if the secret is public. */
  readonly isKept: boolean
  /** Whether this node is in a cluster or about to join one. If not, and it has no secret, it generates one. */
  readonly hasOthers: boolean
}

export class ClusterSecret {
  readonly #components: ClusterSecretComponents
  readonly #init: ClusterSecretInit
  #given: ClusterSecrets | undefined
  #stored: ClusterSecrets | undefined
  #value: string | undefined
  /** Whether this process has generated the secret, so that no other cluster can have it. */
  isGenerated = false
  #isWrong = false
  #isShared = false
  #isFetched = false
  #hasKeepFailed = false

  private constructor(components: ClusterSecretComponents, init: ClusterSecretInit) {
    this.#components = components
    this.#init = init
    this.#given = init.given === undefined ? undefined : parseSecrets(init.given)
  }

  /**
   * Uses the configured secret, or else the stored one. A new cluster without either generates one. The caller must
   * hold the data directory's lock.
   */
  static async open(components: ClusterSecretComponents, init: ClusterSecretInit): Promise<ClusterSecret> {
    const secret = new ClusterSecret(components, init)
    await secret.#readStored()
    secret.#value = chooseSecret(secret.#given, secret.#stored)
    if (secret.#value === undefined && !init.hasOthers) await secret.#generate()
    return secret
  }

  async #readStored(): Promise<void> {
    const text = (await this.#components.dataDir.clusterSecret.read())?.trim()
    this.#stored = text ? parseSecrets(text) : undefined
  }

  /** Reads the files again, so that an operator's change needs no restart. */
  async reload(): Promise<void> {
    await this.#readStored()
    const text = await this.#init.reread?.()
    if (text !== undefined) this.#given = parseSecrets(text)
  }

  /** The secret. Undefined while this node lacks it, or has another than the cluster. */
  get value(): string | undefined {
    return this.#isWrong ? undefined : this.#value
  }

  /** Whether this node has yet to get a secret from another member, and to store it. */
  get isMissing(): boolean {
    const isUnsaved =
      this.#isFetched && this.#init.isKept && this.#stored === undefined && !this.#hasKeepFailed
    return this.#value === undefined || isUnsaved
  }

  /** Every secret that this node has, the one in use first. */
  get known(): readonly string[] {
    const listed = [this.#given, this.#stored].flatMap((secrets) => (secrets ? allSecrets(secrets) : []))
    return [...new Set([this.#value ?? [], listed].flat())]
  }

  /** The secret in the node's settings, or else in its data directory. */
  get configured(): string | undefined {
    return (this.#given ?? this.#stored)?.current
  }

  /** The secret that the operator has provided for a rotation. */
  get next(): string | undefined {
    return [this.#given?.next, this.#stored?.next].find(
      (one) => one && one !== this.#value && !this.isRetired(one),
    )
  }

  /** Whether the data directory's file has yet to be rewritten with the secret in use. */
  get isUnstored(): boolean {
    return this.#init.isKept && this.#stored?.current !== this.#value
  }

  /** Whether the last attempt to store the secret has failed. */
  get hasKeepFailed(): boolean {
    return this.#hasKeepFailed
  }

  isRetired(secret: string): boolean {
    return [this.#given, this.#stored].some((secrets) => secrets?.previous.includes(secret))
  }

  /** Uses this secret from now on. Undefined means that none of the known ones is the cluster's. */
  use(secret: string | undefined, { isShared }: { readonly isShared: boolean }): void {
    this.#isWrong = secret === undefined
    this.#isShared = isShared
    this.#value = secret ?? this.#value
  }

  /** Returns the secret to present to other nodes, which check it. Throws `CLUSTER_SECRET_MISSING`. */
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
   * `other` says what happens to another secret that is stored already.
   */
  async keep(other: 'stays' | 'replaced' | 'retired' = 'stays'): Promise<boolean> {
    const { dataDir, logger } = this.#components
    const current = this.value
    if (current === undefined || !this.#init.isKept) return false
    try {
      await this.#readStored()
      const stored = this.#stored
      const given = this.#given?.previous.filter((one) => one !== current) ?? []
      if (stored?.current === current && given.every((one) => stored.previous.includes(one))) {
        this.#hasKeepFailed = false
        return true
      }
      if (stored !== undefined && other === 'stays') return false
      if (other === 'replaced' && stored !== undefined && stored.current !== current)
        await this.#saveReplaced(stored.current)
      // Retired secrets stay in the file: they open older backups, and expose a stale setting at the next start.
      const retired =
        other === 'retired' && stored?.current !== current ? [stored?.current, this.#given?.current] : []
      const previous = new Set(
        [...retired, ...given, ...(stored?.previous ?? [])].flatMap((one) => one ?? []),
      )
      previous.delete(current)
      const next = stored?.next === current ? undefined : stored?.next
      await dataDir.clusterSecret.write(formatSecrets({ current, next, previous: [...previous] }))
      await this.reload()
      this.#hasKeepFailed = false
      return true
    } catch (error) {
      const fields = { file: `${dataDir.location}/cluster.secret`, error: errorMessage(error) }
      if (!this.#hasKeepFailed)
        logger.warn(fields, 'could not store the cluster secret; after a restart, this node may not have it')
      this.#hasKeepFailed = true
      return false
    }
  }

  /** Earlier backups need it. It is not listed as retired, so that an operator can undo a mistaken setting. */
  async #saveReplaced(secret: string): Promise<void> {
    const { dataDir, logger } = this.#components
    const text = (await dataDir.replacedSecrets.read())?.trim()
    const previous = text ? allSecrets(parseSecrets(text)) : []
    if (previous.includes(secret)) return
    await dataDir.replacedSecrets.write(formatSecrets({ current: secret, next: undefined, previous }))
    logger.warn(
      { file: `${dataDir.location}/cluster.secret.replaced` },
      'the configured cluster secret replaces the stored one; keep this file, which opens earlier backups',
    )
  }

  /** Call this when bootstrapping a cluster. */
  async recordAsFirst(): Promise<void> {
    if (this.#init.isKept && this.#value !== undefined)
      await this.#components.dataDir.firstSecret.write(digestOf(this.#value))
  }

  /** The secret for a member, or ''. */
  async #shared(featureLevel: number): Promise<string> {
    const { value } = this
    if (!this.#init.isKept || !this.#isShared || value === undefined) return ''
    const first = await this.#components.dataDir.firstSecret.read()
    if (first) return first === digestOf(value) ? value : ''
    // Older clusters have no digest. They share until their level is raised, because the earliest versions stored no secret.
    if (featureLevel >= DETERMINISM_LEVEL) return ''
    if (this.#stored !== undefined && this.#stored.current !== value) return ''
    return (await this.#components.dataDir.replacedSecrets.read()) ? '' : value
  }

  /** Gives the secret to other members. If this node has none, asks them until one responds. */
  async share({ rpc }: { readonly rpc: Rpc }, init: ShareInit): Promise<void> {
    const { firstSecret } = this.#components.dataDir
    rpc.handle(METHOD, 'member', async () =>
      SecretResponse.encode({ secret: await this.#shared(init.featureLevel()) }),
    )
    rpc.handle(FIRST_METHOD, 'member', async () => Buffer.from((await firstSecret.read()) ?? ''))
    await Promise.all([this.#fetch(rpc, init), this.#copyFirst(rpc, init)])
  }

  /** If this fails, the node leaves sharing to the others until its next start. */
  async #copyFirst(rpc: Rpc, { selfId, members, signal }: ShareInit): Promise<void> {
    const { dataDir, logger } = this.#components
    const options = { timeoutMs: ASK_TIMEOUT_MS, signal }
    for (let round = 0; round < COPY_ROUNDS_MAX && !signal.aborted; round++) {
      for (const member of members().filter(({ id }) => id !== selfId)) {
        try {
          if (!this.#init.isKept || DIGEST.test((await dataDir.firstSecret.read()) ?? '')) return
          const first = Buffer.from(
            await rpc.call(member, FIRST_METHOD, new Uint8Array(), options),
          ).toString()
          if (DIGEST.test(first)) return await dataDir.firstSecret.write(first)
        } catch (error) {
          logger.debug({ from: member.id, error: errorMessage(error) }, "could not copy the secret's digest")
        }
      }
      await pause(PAUSE_MS, signal)
    }
  }

  async #fetch(rpc: Rpc, { selfId, members, signal }: ShareInit): Promise<void> {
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
        if (secret === '' || this.#value !== undefined) continue
        this.#value = secret
        this.#isFetched = true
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
        `do not send it, copy cluster.secret from another node to ${dataDir.location}, and restart this one`,
    )
  }

  async #generate(): Promise<void> {
    assert(this.#value === undefined, 'a known secret is never replaced')
    this.#value = randomBytes(32).toString('hex')
    this.isGenerated = true
    if (!(await this.keep())) return
    const { dataDir, logger } = this.#components
    logger.info(
      { file: `${dataDir.location}/cluster.secret` },
      'generated a cluster secret; joining nodes need a copy of this file',
    )
  }
}

/** Differs from the fingerprint, which any member can ask for, and could then pass off as the first. */
function digestOf(secret: string): string {
  return fingerprintOf(`first:${secret}`)
}

interface ShareInit {
  readonly featureLevel: () => number
  readonly selfId: string
  readonly members: () => readonly Member[]
  readonly signal: AbortSignal
}
