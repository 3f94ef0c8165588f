/**
 * What the planner compares before it acts. No plan or advice may lose a write that a reachable copy has, or remove an app
 * or a backup, unless a flag asks for exactly that. Pure, like the planner.
 */

import { CLUSTER_SECRET_FILE_NAME } from '../../api/access/index.ts'
import { type ArchiveEnd, archiveIsNewer } from '../../backup/format/index.ts'
import { parseAppSite, settingAt } from '../../node/config/index.ts'
import { formatLocalTime } from '../backup/restore-point.ts'
import { shellQuoted } from '../shell-quoting.ts'
import { backupConfigOf, placeOf } from './backup-url.ts'
import { upRefused } from './errors.ts'
import { BACKUP_FILE, DATA, SERVICE } from './layout.ts'
import { awaitsTakeOver, byName, peerAddressOf, settingsIn } from './node-files.ts'
import type { Found, FoundArchive, FoundCluster, MemberHost, Request } from './situation.ts'

/** A lower value deletes restore points or backups at once. */
const RETENTION = ['database.archive_keep', 'database.archive_disk', 'database.backup_keep'] as const

export function appsOn({ facts }: MemberHost): string[] {
  return [settingsIn(facts.files)['gateway.apps'] ?? []].flat().map(String)
}

export function namespacesOf(apps: readonly string[]): string[] {
  return [...new Set(apps.flatMap((app) => parseAppSite(app)?.namespace ?? []))]
}

/** Where the member backs up to, if it does. */
export function backupPlaceOn({ facts: { files } }: MemberHost): string | undefined {
  if (!settingsIn(files)['database.auto_backup_file']) return undefined
  try {
    return placeOf(JSON.parse(files['backup.json']))
  } catch {
    return `what ${BACKUP_FILE} names` // edited by hand
  }
}

function wantedPlace({ wanted }: Pick<Request, 'wanted'>): string | undefined {
  return wanted?.backup === undefined ? undefined : placeOf(backupConfigOf(wanted.backup))
}

/** The settings of retention that the file would lower. */
function loweredRetention(hosts: readonly MemberHost[], settings: object): string[] {
  return RETENTION.filter((path) => {
    const { schema, fallback } = settingAt(path)
    const amountIn = (all: Record<string, unknown>): number =>
      Number(schema.safeParse(all[path] ?? fallback).data)
    return hosts.some(({ facts }) => amountIn(byName(settings)) < amountIn(settingsIn(facts.files)))
  })
}

/** Throws if the file would take an app or the backups away. It may be of another project, or of an older branch. */
export function checkKeepsServices({ hosts, id }: FoundCluster, { intent, wanted, consent }: Request): void {
  if (wanted === undefined) return
  const apps = [...new Set(hosts.flatMap(appsOn))]
  const places = [...new Set(hosts.flatMap((one) => backupPlaceOn(one) ?? []))]
  const place = wantedPlace({ wanted })
  if (
    intent === 'new' &&
    (`${apps.toSorted()}` !== `${wanted.apps.toSorted()}` || `${places}` !== (place ?? ''))
  )
    throw upRefused(
      `the hosts already have a cluster, ${id}, with ${apps.length > 0 ? `the apps ${apps.join(', ')}` : 'no app'} and ${places.length > 0 ? `backups to ${places.join(', ')}` : 'no backups'}.\n` +
        'To add an app or change the backups, edit the cluster.yaml that started it, and run "debros cluster up" there.',
    )
  const kept = [...namespacesOf(wanted.apps), ...(consent.dropApp ?? [])]
  const losses = namespacesOf(apps)
    .filter((app) => !kept.includes(app))
    .map((app) => [`stop serving the app ${app}`, `--drop-app ${app}`])
  const left = places.filter((one) => one !== place).join(', ')
  if (left !== '' && place === undefined && !consent.stopBackups)
    losses.push([`stop the backups to ${left}`, '--stop-backups'])
  if (left !== '' && place !== undefined && !consent.moveBackups)
    losses.push([`move the backups from ${left} to ${place}`, '--move-backups'])
  const lowered = consent.shortenRetention ? [] : loweredRetention(hosts, wanted.settings)
  if (lowered.length > 0)
    losses.push([`delete older backups by lowering ${lowered.join(' and ')}`, '--shorten-retention'])
  if (losses.length > 0)
    throw upRefused(
      `this file would ${losses.map(([loss]) => loss).join(', and ')}. It may be from an older branch.\n` +
        `If you mean that, add: ${losses.map(([, flag]) => flag).join(' ')}`,
    )
}

/** Whether the member may belong to the file's cluster. A run in CI may not have saved the cluster's id. */
export function isRecordedCluster({ node, facts }: MemberHost, recordedId: string | undefined): boolean {
  const ids = [node.clusterId, ...node.ancestors, facts.record?.restore?.replaces]
  return recordedId === undefined || ids.includes(recordedId)
}

/** Throws if the file's cluster may live on, on hosts that the file no longer lists. */
export function checkNoOtherCopy({ unlisted, recordedId, consent }: Request): void {
  const old = unlisted.find(
    (one) => one.kind === 'unreadable' || (one.kind === 'member' && isRecordedCluster(one, recordedId)),
  )
  if (old !== undefined)
    throw upRefused(
      `${old.host.ssh} still has this file's cluster, which may have newer data than any backup. Put it back into "hosts". ` +
        'For a drill or a second cluster, use another --file.',
    )
  const silent = unlisted.filter(
    (one): one is Found & { why: string } =>
      one.kind === 'unreachable' && !consent.lost?.includes(one.host.ssh),
  )
  if (silent.length > 0)
    throw upRefused(
      `these machines of the file's cluster could not be examined, and may still run it:\n${silent.map(({ why }) => `  ${why}\n`).join('')}` +
        'A second cluster would take writes that the first never sees. Check with your provider. If they are gone for good, add:\n' +
        `  ${silent.map(({ host }) => `--lost ${shellQuoted(host.ssh)}`).join(' ')}`,
    )
}

/** Throws unless the survivors may be moved aside for the bucket's data. The cluster may live on elsewhere. */
export function checkMayAbandon(
  cluster: FoundCluster,
  found: readonly Found[],
  request: Request & { readonly archive: ArchiveEnd },
): void {
  const { archive, unlisted, consent } = request
  const place = cluster.hosts.map(backupPlaceOn).find((one) => one && one !== wantedPlace(request))
  if (place !== undefined)
    throw upRefused(
      `the newer data is at ${place}, which the file does not name. It may be from an older branch. Correct "backup", and run this command again.`,
    )
  checkKeepsServices(cluster, request)
  const examined = [...found, ...unlisted].map(({ host }) => host.name)
  const unseen = [
    ...cluster.members.map(({ id }) => id).filter((id) => !examined.includes(id)),
    ...archive.clusters.slice(-1).filter((id) => id !== cluster.id),
  ].filter((id) => !consent.lost?.includes(id))
  if (unseen.length > 0)
    throw upRefused(
      `the cluster may still run as ${unseen.join(', ')}, whose machines the file does not list. A second cluster would take writes that the first never sees.\n` +
        `Add them to "hosts". If they are gone for good, add: ${unseen.map((id) => `--lost ${shellQuoted(id)}`).join(' ')}`,
    )
}

/** The archive that was read is the hosts' own. If they have missed a change of the destination, it proves nothing. */
export function comparableArchive(cluster: FoundCluster, request: Request): FoundArchive {
  if (awaitsTakeOver({ backup: request.wanted?.backup, restore: cluster.restore })) return request.archive
  const place = wantedPlace(request)
  const other = cluster.hosts.find((one) => backupPlaceOn(one) !== place)
  if (place === undefined || other === undefined || isBehindArchive(cluster, request.archive))
    return request.archive
  return { why: `the file names ${place}, to which ${other.host.name} does not back up` }
}

/** Whether the bucket has writes that no host has. */
export function isBehindArchive({ hosts }: FoundCluster, archive: FoundArchive): archive is ArchiveEnd {
  return archive !== undefined && 'clusters' in archive && archiveIsNewer(archive, hosts[0].node)
}

export function describeLag({ hosts: [{ host, node }] }: FoundCluster, archive: ArchiveEnd): string {
  const time = archive.newestTimeMs === undefined ? '' : ` (${formatLocalTime(archive.newestTimeMs)})`
  return archive.clusters.at(-1) === node.clusterId
    ? `The bucket has newer data than the machines: it reaches log entry ${archive.newestIndex}${time}, and ${host.name} ends at ${node.position[1]}.`
    : `The bucket has newer data than the machines: a later cluster, ${archive.clusters.at(-1)}, has written it${time}. Check whether that still runs.`
}

/** Says how the copies differ, and how to take the newer one. `problems` are those of hosts that cannot be examined. */
export function restoreAdvice(
  cluster: FoundCluster,
  archive: ArchiveEnd,
  problems: readonly string[],
): string[] {
  const first =
    problems.length > 0 ? ', put empty machines into "hosts" in place of the lost ones, and run' : ''
  return [
    describeLag(cluster, archive),
    `To bring back the bucket's data, and move that of the machines aside${first}:`,
    '  debros cluster up --restore',
  ]
}

/** For a cluster that already runs on older data. Both sides may have writes by now, so nothing is chosen for the user. */
export function strandedAdvice(timeline: number): string {
  const restore = `debros cluster exec -- restore --from ${BACKUP_FILE} --key-file ${DATA}/${CLUSTER_SECRET_FILE_NAME} --timeline ${timeline}`
  return [
    `the machines have gone back to older data, as if their disks were reset. The later writes are only in the bucket, in timeline ${timeline}.`,
    'If instead a copy of the machines has run with the same bucket, they are the writes of that copy.',
    'Act before a lifecycle rule deletes them. To get a namespace with them beside the live one, or to replace the live data, including what was written since the reset:',
    `  ${restore} --namespace NAME --as NAME-lost`,
    `  ${restore} --replace`,
    'Then, or to give them up: debros cluster up --ignore-archive',
  ].join('\n')
}

export function noMajority(
  cluster: FoundCluster,
  archive: FoundArchive,
  problems: readonly string[],
): string {
  const { hosts, id, members } = cluster
  const [{ host, node }] = hosts
  const voters = members.filter(({ votes }) => votes).map((one) => one.id)
  const peers = JSON.stringify([{ id: host.name, address: peerAddressOf(host) }])
  const isNewer = isBehindArchive(cluster, archive)
  const why = archive !== undefined && 'why' in archive ? archive.why : undefined
  const flag = isNewer || why !== undefined ? ' --ignore-archive' : archive ? ` --archive ${BACKUP_FILE}` : ''
  const choice = isNewer
    ? [
        ...restoreAdvice(cluster, archive, problems),
        `Or give up the newer writes, and recover from ${host.name}.`,
      ]
    : why !== undefined
      ? [
          `The bucket may have newer data than the machines, but cannot be read: ${why}`,
          `Repair that, and run this command again. Or give up what only the bucket has, and recover from ${host.name}.`,
        ]
      : [`Recover from ${host.name}, which has the newest log. Writes that only the others had are lost.`]
  return [
    `the cluster has no majority: of its voters (${voters.join(', ')}), only ${hosts.map(({ host }) => host.name).join(', ')} can be started.`,
    ...problems,
    'If the others can come back with their data, start them, and run this command again. If they are lost for good:',
    ...choice,
    'Read docs/operating/recovery.md#lost-majority first. Then:',
    ...hosts.map(
      ({ host }) => `  debros cluster exec --on ${host.name} --shell -- systemctl stop ${SERVICE}`,
    ),
    `  echo '${peers}' | debros cluster exec --on ${host.name} -- recover --data-dir ${DATA} --peers - --confirm ${id}${node.featureLevel === undefined ? '' : flag}`,
    '  debros cluster up',
  ].join('\n')
}
