/**
 * Keeps a node on the cluster's secret: the one with the replicated fingerprint, or, before there is one, the one that
 * opens the apps' state. A node that lacks it still votes, but does nothing that depends on it.
 */
import { DebrosError, errorMessage, type Logger } from '../../base/index.ts'
import { abortable, BackgroundJob, fingerprintOf, repeat } from '../../base/system/index.ts'
import type { ClusterSecret, Consensus } from '../../cluster/index.ts'
import { type DeploymentReader, type StoredRecord, unsealRecord } from '../../services/index.ts'

const POLL_MS = 2_000
const WRONG =
  "lacks the cluster's secret, so it serves no apps, accepts no joins and encrypts no backups. Give it the " +
  'cluster.secret of a healthy member; if no copy is left, see "debros cluster reset-secret"'
const UNSTORED =
  "cannot store the cluster's secret in its cluster.secret, and keeps retrying. Free space, or make the file writable. " +
  'If you edit it yourself, keep the old secret in a line "previous:OLD", which opens earlier backups'
const STALE =
  "is configured with a secret that is not the cluster's, and ignores it. Update its secret's file or variable; " +
  'only "debros cluster rotate-secret" changes the secret'

interface SecretWatchComponents {
  readonly secret: ClusterSecret
  readonly deployments: Pick<DeploymentReader, 'fingerprint' | 'sealedState'>
  readonly consensus: Pick<Consensus, 'resumed' | 'status'>
  readonly logger: Logger
  readonly handOver: () => Promise<void>
  /** Gets the new secret, or undefined if this node lacks it. */
  readonly onChange: (secret: string | undefined) => Promise<void>
}

export class SecretWatch extends BackgroundJob {
  readonly #components: SecretWatchComponents
  #checking: Promise<unknown> = Promise.resolve()
  /** Until then, the local state may be older than the node's secret. */
  #hasCaughtUp = false
  #checkedIndex = -1
  #fingerprintVersion = 0
  #announced: string | undefined
  #kept: string | undefined
  #logged: string | undefined

  constructor(components: SecretWatchComponents) {
    super()
    this.#components = components
    this.#announced = components.secret.value
  }

  protected async run(): Promise<void> {
    await repeat(POLL_MS, this.signal, async () => {
      const { resumed, status } = this.#components.consensus
      if (resumed && (status.applied !== this.#checkedIndex || this.#logged !== undefined))
        await this.#tryCheck()
      // A failed transfer is retried in the next round.
      if (!this.hasSecret && status.role === 'leader')
        await abortable(this.#components.handOver(), this.signal).catch(() => {})
    })
  }

  /** Call this once the node has caught up with a leader. */
  async caughtUp(): Promise<void> {
    this.#hasCaughtUp = true
    this.#checkedIndex = -1
    await this.#tryCheck()
  }

  get hasSecret(): boolean {
    return this.#components.secret.value !== undefined
  }

  /** Whether a new secret is waiting for its rotation. */
  get isRotating(): boolean {
    return this.#components.secret.next !== undefined
  }

  /** What the operator must fix, worded to follow the node's name. */
  get problem(): string | undefined {
    const { value, configured = value, isUnstored, hasKeepFailed } = this.#components.secret
    if (value === undefined) return WRONG
    if (isUnstored && hasKeepFailed) return UNSTORED
    return configured === value ? undefined : STALE
  }

  /** Returns the cluster's secret, or throws `CLUSTER_SECRET_WRONG`. */
  required(): string {
    const { value } = this.#components.secret
    if (value !== undefined) return value
    throw new DebrosError('CLUSTER_SECRET_WRONG', `this node ${WRONG}`)
  }

  /** Compares the node's secrets with the state that it has applied. */
  check({ rereads } = { rereads: false }): Promise<void> {
    const done = this.#checking.then(() => this.#check(rereads))
    this.#checking = done.catch(() => {}) // the caller gets the error
    return done
  }

  async #tryCheck(): Promise<void> {
    await this.check().catch((error: unknown) => {
      if (!this.signal.aborted)
        this.#components.logger.warn(
          { error: errorMessage(error) },
          'could not check the cluster secret; retrying',
        )
    })
  }

  async #check(rereads: boolean): Promise<void> {
    const { secret, deployments, consensus, logger } = this.#components
    const [{ applied }, isCurrent] = [consensus.status, this.#hasCaughtUp && consensus.resumed]
    // If the file is unreadable, the problem stays, and is reported.
    if (rereads || this.problem !== undefined) await secret.reload().catch(() => {})
    const fingerprint = await deployments.fingerprint()
    const version = fingerprint?.version ?? 0
    // A repair replays the log from an older snapshot, which must not undo a rotation.
    if (version < this.#fingerprintVersion) return
    this.#fingerprintVersion = version
    const sealed = fingerprint ? undefined : await deployments.sealedState()
    // If a rotation came between the two reads, going on would share the new secret, and forget the old one.
    if (sealed?.fingerprint !== undefined) return await this.#check(rereads)
    const found = sealed
      ? this.#secretOfRecords(sealed.records)
      : secret.known.find((one) => fingerprintOf(one) === fingerprint?.value)
    if (!isCurrent && found !== undefined && secret.isRetired(found)) return
    secret.use(found, { isShared: isCurrent && !fingerprint?.isRotated })
    if (found !== this.#announced) await this.#announce(found)
    this.#checkedIndex = found === this.#announced ? applied : -1
    if (!isCurrent) return
    // Versions before the fingerprint cannot read a file with retired secrets.
    const isKept = found === this.#kept || (await secret.keep(fingerprint ? 'retired' : 'replaced'))
    this.#kept = isKept ? found : undefined
    const { problem } = this
    if (problem !== undefined && problem !== this.#logged) logger.warn({}, `this node ${problem}`)
    this.#logged = problem
  }

  async #announce(secret: string | undefined): Promise<void> {
    const { onChange, logger } = this.#components
    try {
      await onChange(secret)
      this.#announced = secret
    } catch (error) {
      logger.warn(
        { error: errorMessage(error) },
        "could not store the default users' new passwords; retrying",
      )
    }
  }

  #secretOfRecords(all: readonly StoredRecord[]): string | undefined {
    const { secret } = this.#components
    const own = all.filter(({ name }) => name !== 'restored')
    const states = own.filter(({ name }) => name === 'state')
    const records = states.length > 0 ? states : own
    return secret.known.find(
      (one) => records.length === 0 || records.some((record) => unsealRecord([one], record) !== undefined),
    )
  }
}
