/** Rotates or resets the cluster secret. The operator gives each node the new secret; only fingerprints travel. */
import type { SecretChange, SecretChanged } from '../../api/index.ts'
import type { CatchUp } from '../../auth/index.ts'
import { DebrosError, errorMessage } from '../../base/index.ts'
import { fingerprintOf, SECRET_LENGTH_MIN, seal } from '../../base/system/index.ts'
import type { ClusterSecret, Consensus, FeatureLevel } from '../../cluster/index.ts'
import type { Rpc } from '../../p2p/index.ts'
import { type DeploymentStore, type StoredRecord, unsealRecord } from '../../services/index.ts'
import type { SecretWatch } from './secret-watch.ts'

const METHOD = 'member/fingerprints'
const LIMITS = { timeoutMs: 10_000 }
/** Locks are renewed all the time, and any change of a record fails an attempt. */
const ATTEMPTS = 20

/** The fingerprints of a member's secrets. */
interface Fingerprints {
  readonly current?: string | undefined
  readonly configured?: string | undefined
  readonly next?: string | undefined
  readonly isUnstored?: boolean
  readonly known?: readonly string[]
  /** The records that none of them decrypts. */
  readonly unreadable?: readonly string[]
}

type MemberFingerprints = Fingerprints & { readonly id: string; readonly error?: string }

interface SecretChangesComponents {
  readonly selfId: string
  readonly secret: ClusterSecret
  readonly secretWatch: SecretWatch
  readonly deployments: DeploymentStore
  readonly consensus: Pick<Consensus, 'config' | 'transferLeadership'>
  readonly featureLevel: Pick<FeatureLevel, 'untilServed'>
  readonly catchUp: CatchUp
  readonly rpc: Rpc
}

export class SecretChanges {
  readonly #components: SecretChangesComponents

  constructor(components: SecretChangesComponents) {
    this.#components = components
    components.rpc.handle(METHOD, 'member', async () =>
      Buffer.from(JSON.stringify(await this.#fingerprints())),
    )
  }

  /** See `ClusterService.changeSecret`. */
  async change(change: SecretChange): Promise<SecretChanged> {
    const { featureLevel, deployments, secret } = this.#components
    await featureLevel.untilServed(LIMITS)
    const members = await this.#askMembers()
    const failed = members.find(({ error }) => error !== undefined)
    if (failed) throw refused(`cannot check node ${failed.id}: ${failed.error}. Fix or remove it`)
    const target = change.kind === 'rotate' ? this.#next(members) : this.#survivor(members)
    const fingerprint = fingerprintOf(target)
    // The stored fingerprint may be absent, until any concurrent write of a record pins the secret in use.
    const before =
      secret.value === undefined ? (await deployments.fingerprint())?.value : fingerprintOf(secret.value)
    const retired = change.kind === 'rotate' ? [fingerprintOf(secret.required())] : []

    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const state = await deployments.sealedState()
      if (state.fingerprint !== undefined && state.fingerprint !== before)
        throw refused('the secret was changed meanwhile')
      if (state.retired.includes(fingerprint)) throw refused('this secret was retired; generate a new one')
      const resealed = state.records.map((record) => reseal(record, secret.known, target))
      const readable = resealed.filter(({ value }) => value.length > 0)
      const unreadable = resealed.flatMap((record) => (record.value.length > 0 ? [] : describe(record)))
      if (change.kind === 'reset') this.#checkReset(members, unreadable, change.discard)
      const records = change.kind === 'reset' ? resealed : readable
      if (!(await deployments.reseal({ revision: state.revision, records, fingerprint, retired }))) continue
      const after = await this.#askMembers()
      return {
        resealed: readable.length,
        discarded: change.kind === 'reset' ? unreadable : [],
        pending: idsOf(after, ({ current, isUnstored = false }) => current !== fingerprint || isUnstored),
        stale: idsOf(after, ({ configured = fingerprint }) => configured !== fingerprint),
      }
    }
    throw refused("the apps' records keep changing; retry")
  }

  /** Transfers leadership to a voter with the cluster's secret, if any. Leaders admit nodes, and encrypt the backups. */
  async handOver(): Promise<void> {
    const { consensus, secret } = this.#components
    const healthy = idsOf(await this.#askMembers(), ({ current }) => current !== undefined)
    const successor = healthy.find((id) => consensus.config.voters.includes(id))
    if (successor !== undefined && secret.value === undefined)
      await consensus.transferLeadership(successor, LIMITS)
  }

  #next(members: readonly MemberFingerprints[]): string {
    const { secret, secretWatch, selfId } = this.#components
    secretWatch.required()
    const { next } = secret
    const lacking = idsOf(members, (member) => member.next === undefined)
    if (next === undefined || lacking.length > 0)
      throw refused(
        `there is no unused new secret on ${lacking.join(', ')}. Unless an earlier attempt has rotated it, add a line "next:NEW" to the secret's file, or add it to the variable and restart the node`,
      )
    if (next.length < SECRET_LENGTH_MIN)
      throw refused(`the new secret must have at least ${SECRET_LENGTH_MIN} characters`)
    const differing = idsOf(members, (member) => member.next !== fingerprintOf(next))
    if (differing.length > 0)
      throw refused(`the new secret on ${differing.join(', ')} differs from that on ${selfId}`)
    return next
  }

  /** The secret to continue with after a reset. */
  #survivor(members: readonly MemberFingerprints[]): string {
    const { secret, selfId } = this.#components
    const healthy = idsOf(members, ({ current }) => current !== undefined)
    if (secret.value === undefined && healthy.length > 0)
      throw refused(`the secret is not lost: copy cluster.secret from ${healthy.join(' or ')}`)
    const own = secret.value ?? secret.configured ?? secret.required()
    const differing = idsOf(members, ({ known }) => !known?.includes(fingerprintOf(own)))
    if (differing.length > 0) throw refused(`first give ${differing.join(', ')} the same secret as ${selfId}`)
    return own
  }

  #checkReset(
    members: readonly MemberFingerprints[],
    unreadable: readonly string[],
    isConfirmed: boolean,
  ): void {
    const { secret, selfId } = this.#components
    if (secret.value !== undefined && unreadable.length === 0)
      throw refused(`${selfId} can decrypt everything`)
    const richer = idsOf(members, (member) => unreadable.some((one) => !member.unreadable?.includes(one)))
    if (richer.length > 0)
      throw refused(
        `a secret on ${richer.join(', ')} decrypts more. Give all nodes the same "previous:" lines`,
      )
    if (isConfirmed) return
    const list = unreadable.join('; ') || 'none'
    throw refused(
      `add --discard to continue with this secret, and delete these unreadable records for good: ${list}`,
    )
  }

  async #askMembers(): Promise<readonly MemberFingerprints[]> {
    const { consensus, rpc, selfId } = this.#components
    const responses = consensus.config.members.map(async (member) => {
      const { id } = member
      try {
        if (id === selfId) return { ...(await this.#fingerprints()), id }
        return {
          ...JSON.parse(Buffer.from(await rpc.call(member, METHOD, new Uint8Array(), LIMITS)).toString()),
          id,
        }
      } catch (error) {
        return { id, error: errorMessage(error) }
      }
    })
    return await Promise.all(responses)
  }

  async #fingerprints(): Promise<Fingerprints> {
    const { catchUp, deployments, secret, secretWatch } = this.#components
    await catchUp.applied(LIMITS)
    await secretWatch.check()
    await secret.reload()
    const [current, configured, next] = [secret.value, secret.configured, secret.next].map(
      (one) => one && fingerprintOf(one),
    )
    const { records } = await deployments.sealedState()
    const unreadable = records
      .filter((record) => unsealRecord(secret.known, record) === undefined)
      .map(describe)
    const { known, isUnstored } = secret
    return { current, configured, next, unreadable, isUnstored, known: known.map(fingerprintOf) }
  }
}

/** The record under the new secret, or empty if it cannot be read. */
function reseal(record: StoredRecord, known: readonly string[], target: string): StoredRecord {
  const content = unsealRecord(known, record)
  return {
    ...record,
    value: content === undefined ? new Uint8Array() : seal(target, record.app, record.name, content),
  }
}

function describe({ app, name }: StoredRecord): string {
  if (name === 'state') return `${app}: all versions and secrets`
  return `${app}: ${name === 'restored' ? 'the restored deployment and its secrets' : name}`
}

function idsOf(members: readonly MemberFingerprints[], matches: (member: Fingerprints) => boolean): string[] {
  return members.filter(matches).map(({ id }) => id)
}

function refused(why: string): DebrosError {
  return new DebrosError('SECRET_CHANGE_REFUSED', `nothing was changed: ${why}`)
}
