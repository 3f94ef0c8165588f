/**
 * A timeline is stranded if it has log entries that its own cluster has lost, as when all disks are reset to a snapshot.
 * It is then the only copy of acknowledged writes, so it does not expire until the operator gives it up.
 *
 * The operator's consent is an object beside the catalog, so that only leaders ever write the catalog.
 */
import type { ObjectStore } from '../stores/object-store.ts'
import type { Archive } from './archive.ts'
import { lastIndexIn } from './base-snapshots.ts'
import type { Timeline } from './catalog.ts'
import { survey } from './history-mark.ts'

/** Whether a leader that has committed up to `commitIndex` provably lacks some of the timeline's entries. */
export async function hasLostEntries(
  archive: Pick<Archive, 'framesAfter'>,
  timeline: Timeline,
  commitIndex: number,
): Promise<boolean> {
  if (commitIndex < lastIndexIn(timeline)) return true
  // The log may have outgrown the timeline while the destination was unreachable.
  const { mark } = timeline
  const own = mark && (await survey(archive, mark.from, mark.to))
  return own !== undefined && own.mark?.hash !== mark?.hash
}

/** The name includes the timeline's end, so that a consent never covers later writes. */
export function consentFor(timeline: Timeline): string {
  return `given-up-${timeline.id}-${lastIndexIn(timeline)}`
}

/** The stranded timelines that the operator has given up. */
export async function givenUp(
  store: ObjectStore,
  timelines: readonly Timeline[],
  signal: AbortSignal,
): Promise<Timeline[]> {
  const stranded = timelines.filter(({ isStranded }) => isStranded)
  const versions = await Promise.all(stranded.map((one) => store.versionOf(consentFor(one), signal)))
  return stranded.filter((_, at) => versions[at] !== null)
}
