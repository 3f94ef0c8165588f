/** Asks the members which feature level they support, and says what keeps the cluster from a level. */
import { FIRST_LEVEL, otherRevision } from '../../base/index.ts'
import type { Rpc } from '../../p2p/index.ts'
import type { Member } from '../../raft/index.ts'
import type { NodeInfo } from '../../wire/index.ts'
import { askNodeInfo } from '../membership/node-info.ts'

export interface MemberLevel {
  readonly id: string
  /** The newest level that it supports. A member that does not respond counts as the first level. */
  readonly featureLevel: number
  /** Undefined if it does not respond. */
  readonly info?: Pick<NodeInfo, 'version' | 'lacksSecret'>
}

export async function askLevel(rpc: Rpc, member: Member, signal: AbortSignal): Promise<MemberLevel> {
  const { id } = member
  const info = await askNodeInfo(rpc, member, { signal }).catch(() => undefined)
  if (info === undefined) return { id, featureLevel: FIRST_LEVEL }
  const other = otherRevision(info)
  if (other === undefined) return { id, featureLevel: info.featureLevel, info }
  return {
    id,
    featureLevel: info.featureLevel - 1,
    info: { ...info, version: `${info.version} with ${other}` },
  }
}

/** Whether it runs 0.5.0 or earlier. Those versions serve callers at every level, and never raise it to 8 themselves. */
export function isOlder({ info }: MemberLevel): boolean {
  return info !== undefined && info.lacksSecret === undefined
}

/** One instruction for each member that does not support this level. */
export function membersBelow(featureLevel: number, members: readonly MemberLevel[]): string[] {
  return members
    .filter((member) => member.featureLevel < featureLevel)
    .map(({ id, info }) =>
      info === undefined
        ? `${id} does not respond: start it, or run "debros cluster remove ${id}"`
        : `${id} runs ${info.version}: upgrade or remove it`,
    )
}

/**
 * One instruction for each member that has yet to get the cluster secret. The earliest versions stored none, and members
 * stop sharing it once the level is raised. If no member has it, there is nothing to wait for.
 */
export function membersWithoutSecret(members: readonly MemberLevel[]): string[] {
  // An older member does not say whether it has the secret.
  const holder = members.find(({ info }) => info?.lacksSecret === false) ?? members.find(isOlder)
  if (holder === undefined) return []
  return members
    .filter(({ info }) => info?.lacksSecret === true)
    .map(
      ({ id }) =>
        `${id} lacks the cluster secret: give it the cluster.secret of ${holder.id}, and restart it`,
    )
}
