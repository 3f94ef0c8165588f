/** Hosts and steps, in words. */
import { formatTable } from '../terminal/table.ts'
import type { Host } from './cluster-file.ts'
import type { PlanStep } from './plan.ts'
import type { Found } from './situation.ts'

export function describeHosts(found: readonly Found[]): string {
  return `${formatTable(['NAME', 'SSH', 'PEER ADDRESS', 'STATE'], found.map(describeHost))}\n`
}

function describeHost(found: Found): string[] {
  const { name, ssh, address } = found.host
  if (found.kind !== 'member') return [name, ssh, address, stateOf(found)]
  const { running, commit } = found.node
  const why = running?.whyNotReady ? ` (${running.whyNotReady})` : ''
  return [name, ssh, address, `${stateOf(found)}${why}, commit ${commit}`]
}

export function stateOf(found: Found): string {
  if (found.kind !== 'member') return found.kind === 'foreign' ? 'installed otherwise' : found.kind
  const { running } = found.node
  if (!running) return 'stopped'
  if (!running.isCaughtUp) return 'not ready'
  return running.isLeader ? 'leader' : 'follower'
}

export function describeStep(step: PlanStep): string {
  const names = (hosts: readonly Host[]): string => hosts.map(({ name }) => name).join(', ')
  const list = (changes: readonly string[]): string => changes.map((one) => `\n       ${one}`).join('')
  switch (step.do) {
    case 'bootstrap':
      return `Install ${step.host.name}, and start a new cluster on it.`
    case 'start':
      return `Start ${names(step.hosts)}${step.changed.length > 0 ? `, with new files on ${names(step.changed)}` : ''}.${list(step.changes)}`
    case 'set aside':
      return `Stop ${step.host.name}, and move its data aside. It is from before the recovery, and may have writes that the cluster lacks.`
    case 'abandon':
      return `Stop ${step.host.name}, and move its data aside, because the bucket's is newer.`
    case 'join':
      return `Install ${step.host.name} with the members' version, and join it.`
    case 'remove':
      return `Disable the service of ${step.name}, and remove it from the cluster.`
    case 'restore':
      return 'Restore the backup unless that is done, without replacing any data, and activate the apps.'
    case 'give up':
      return `Give up the writes that only the bucket has${step.timelines ? `, in timeline ${step.timelines.join(' and ')}` : ''}. They then expire.`
    case 'update files':
      return `Update the join addresses of ${step.host.name}, without a restart.`
    case 'restart': {
      const downtime = step.hasDowntime
        ? ' With fewer than three machines, the cluster is unavailable during each restart.'
        : ''
      return `Restart ${names(step.hosts)} one at a time, the leader last.${downtime}${list(step.changes)}`
    }
  }
}
