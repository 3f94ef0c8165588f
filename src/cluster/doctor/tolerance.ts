/**
 * How many voters can fail without stopping writes. Responding to one node is not enough: the remaining majority must
 * all reach each other, because only the one with the longest log can win the election, and that may be any of them.
 */

interface LinkedMember {
  readonly id: string
  readonly voter: boolean
  readonly reachable: boolean
  /** Ids of the members to which it is connected. Undefined if it does not report them. */
  readonly connected?: readonly string[] | undefined
}

interface Tolerance {
  /** How many voters can fail, whichever they are. Undefined if that depends on links that no member reports. */
  readonly canFail: number | undefined
  /** The voters of which any one is known to be able to stop, because the others keep a quorum. */
  readonly canStop: readonly string[]
  /** The pairs of responding voters that are not connected. */
  readonly brokenLinks: readonly (readonly [string, string])[]
}

type IsLinked = (one: LinkedMember, other: LinkedMember) => boolean | undefined

export function toleranceOf(members: readonly LinkedMember[]): Tolerance {
  const voters = members.filter(({ voter }) => voter)
  const needed = Math.floor(voters.length / 2) + 1
  const up = voters.filter(({ reachable }) => reachable)
  // This is exact: all largest groups that are majorities share a member (Hajnal, 1965), whose failure shrinks them all.
  const spare = (among: readonly LinkedMember[], linked: IsLinked): number =>
    largestGroup(among, linked, needed) - needed
  const atLeast = Math.max(0, spare(up, isLinked))
  const mayBeLinked: IsLinked = (one, other) => isLinked(one, other) ?? true
  const canStop = (voter: LinkedMember): boolean => {
    const others = up.filter((one) => one !== voter)
    return spare(others, isLinked) >= 0
  }
  return {
    canFail: spare(up, mayBeLinked) > atLeast ? undefined : atLeast,
    canStop: voters.filter(canStop).map(({ id }) => id),
    brokenLinks: unlinkedPairs(up, mayBeLinked).map(([one, other]) => [one.id, other.id]),
  }
}

/** A connection works in both directions, so one report is enough. If two disagree, the connection has just ended. */
function isLinked(one: LinkedMember, other: LinkedMember): boolean | undefined {
  const reports = [one.connected?.includes(other.id), other.connected?.includes(one.id)]
  return reports.includes(false) ? false : reports.includes(true) || undefined
}

function unlinkedPairs(members: readonly LinkedMember[], linked: IsLinked): [LinkedMember, LinkedMember][] {
  return members.flatMap((one, i) =>
    members
      .slice(i + 1)
      .flatMap((other): [LinkedMember, LinkedMember][] => (linked(one, other) ? [] : [[one, other]])),
  )
}

/** The size of the largest group in which all are linked, or 0 if it is below `sizeMin`, which bounds the search. */
function largestGroup(members: readonly LinkedMember[], linked: IsLinked, sizeMin: number): number {
  if (members.length < sizeMin) return 0
  const [pair] = unlinkedPairs(members, linked)
  const without = pair?.map((left) => members.filter((one) => one !== left))
  return without ? Math.max(...without.map((rest) => largestGroup(rest, linked, sizeMin))) : members.length
}
