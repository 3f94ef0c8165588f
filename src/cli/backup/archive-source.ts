/**
 * Finds and rebuilds restore points from the nodes' archives or an off-site archive. A node that was down for a while
 * has gaps, so every node is tried. The log is replayed in this process, to keep that load off the nodes.
 */

import type { FoundMoment } from '../../api/index.ts'
import { type ArchiveEnd, checkNotFuture, NEWEST_MS } from '../../backup/format/index.ts'
import type { OffSiteArchive, Replay, TableWatch } from '../../backup/index.ts'
import { DebrosError, hasErrorCode, silentLogger } from '../../base/index.ts'
import type { SkippedPosition } from '../../cluster/index.ts'
import { currentTunnel } from '../connect/tunnel.ts'
import type { NodeResponse } from '../http/endpoint.ts'
import { asObject, readJson, responseText, succeeded } from '../http/responses.ts'
import type { Io } from '../io.ts'
import { TransferProgress } from '../terminal/progress.ts'
import type { BackupCall } from './backup-call.ts'
import { formatLocalTime, type GivenRestorePoint } from './restore-point.ts'
import { withTemporaryDirectory } from './temporary-directory.ts'

const NOT_FOUND = 404
/**
 * The maximum attempts to rebuild a restore point. Retrying helps because an archive deletes any file that it finds
 * corrupt while sending it, so the next attempt uses an earlier base snapshot or another node.
 */
const REPLAY_ATTEMPTS = 5

/** A log index, with its timestamp if the entry was looked up by time. */
export type RestorePoint = Pick<FoundMoment, 'index'> & Partial<FoundMoment>

export interface ArchiveSource {
  /** Finds the log entry for a time. Throws `ARCHIVE_MOMENT_MISSING` if the archive does not cover that time. */
  find(given: GivenRestorePoint): Promise<RestorePoint>
  /**
   * Streams the archive frames needed to rebuild the state as of a log index. Throws `ARCHIVE_MOMENT_MISSING` if the
   * archive does not cover that index.
   */
  open(index: number): Promise<{ readonly chunks: AsyncIterable<Buffer>; readonly close: () => void }>
}

/** An archive source that reads from the archives of the running nodes. */
export function nodeArchives(call: BackupCall): ArchiveSource {
  return {
    find: async (given) => {
      if ('index' in given) return given
      const response = await fetchFromArchives(call, { at: new Date(given.atMs).toISOString() })
      return asObject(await readJson(response)) as unknown as FoundMoment // the node responds with this type
    },
    open: async (index) => {
      const response = await fetchFromArchives(call, { index: String(index) })
      return { chunks: response.body, close: () => response.discard() }
    },
  }
}

interface OfflineArchiveOptions {
  readonly from: string
  readonly timeline?: number | undefined
  readonly key: string | undefined
  readonly signal: AbortSignal
}

/** Keeps an off-site archive, or a stopped node's archive, open while `use` runs. */
export async function withOfflineArchive<T>(
  { from, ...init }: OfflineArchiveOptions,
  io: Io,
  use: (source: ArchiveSource, newest: () => RestorePoint) => Promise<T>,
): Promise<T> {
  return await withTemporaryDirectory(async (directory) => {
    const { openOffSiteArchive, openLocalArchive } = await import('../../backup/index.ts')
    const local = init.timeline === undefined ? await openLocalArchive(from) : undefined
    const archive = local ?? (await openOffSiteArchive(from, io.env, { directory, ...init }))
    using offSite = 'timelines' in archive ? archive : undefined
    const { length = 0 } = offSite?.timelines ?? {}
    if (length > 1 && init.timeline === undefined)
      io.out(`The archive has ${length} timelines: --list-timelines shows them, and --timeline chooses one.`)
    const source: ArchiveSource = {
      find: async (given) => ('index' in given ? given : await archive.restorePointAt(given.atMs)),
      open: async (index) => {
        const { chunks, close } = await archive.openThrough(index)
        const which =
          offSite?.timeline === offSite?.timelines.at(-1)?.id ? 'the newest' : 'which was abandoned'
        if (length > 1) io.out(`Using timeline ${offSite?.timeline}, ${which}.`)
        return { chunks: buffersOf(chunks), close: () => void close() }
      },
    }
    return await use(source, () => ({ index: archive.newestIndex }))
  })
}

/** Reads only the catalog of an off-site archive, so no decryption key or node is needed. */
async function openCatalog(from: string, io: Io, directory = ''): Promise<OffSiteArchive> {
  const { openOffSiteArchive } = await import('../../backup/index.ts')
  const { signal } = new AbortController()
  return await openOffSiteArchive(from, io.env, { directory, key: undefined, signal })
}

export async function readArchiveEnd(from: string, io: Io): Promise<ArchiveEnd> {
  using archive = await openCatalog(from, io)
  return archive.end
}

export async function listTimelines(from: string, io: Io): Promise<void> {
  using archive = await openCatalog(from, io)
  for (const { id, cluster, spans, isStranded } of archive.timelines) {
    const state = isStranded ? 'stranded' : id === archive.timeline ? 'newest' : 'abandoned'
    io.out(`Timeline ${id} of cluster ${cluster} (${state})`)
    for (const { from, to } of spans)
      io.out(
        `  ${formatLocalTime(from.timeMs)} to ${formatLocalTime(to.timeMs)}, log entries ${from.index} to ${to.index}`,
      )
  }
}

export async function giveUpTimeline(from: string, id: number, io: Io): Promise<void> {
  await withTemporaryDirectory(async (directory) => {
    using archive = await openCatalog(from, io, directory)
    await archive.giveUp(id)
  })
  io.out(`Gave up timeline ${id}. The leader deletes it after database.archive_keep.`)
}

async function* buffersOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  for await (const { buffer, byteOffset, byteLength } of chunks)
    yield Buffer.from(buffer, byteOffset, byteLength)
}

/**
 * Resolves a restore point to a log index. Rejects a time in the future, and one that is ambiguous because
 * clocks were set back.
 */
export async function resolveRestorePoint(
  source: ArchiveSource,
  given: GivenRestorePoint,
): Promise<RestorePoint> {
  if ('atMs' in given && given.atMs > Date.now())
    checkNotFuture(given.atMs, (await source.find({ atMs: NEWEST_MS })).timeMs ?? 0)
  const point = await source.find(given)
  const { index, laterBefore } = point
  if (laterBefore !== undefined)
    throw new DebrosError(
      'CONFIG_INVALID',
      `that time is ambiguous, because clocks were set back: log entry ${laterBefore.index} is dated ${formatLocalTime(laterBefore.timeMs)}, but the later entry ${index} has an earlier time. Give --at a log index instead; "debros history" shows what happened in between`,
    )
  return point
}

/**
 * Rebuilds the state as of a log index, and passes it to `use`. `newWatch` is called for each attempt. An entry of
 * `skipEntry` is left out only once it has failed, so that a wrong number cannot drop a healthy write.
 */
export async function withReplay<T>(
  { signal, showProgress, skipEntry = [], warn }: Omit<BackupCall, 'endpoint'>,
  { source, index, newWatch }: { source: ArchiveSource; index: number; newWatch?: () => TableWatch },
  use: (replay: Replay, directory: string, watch: TableWatch | undefined) => Promise<T>,
): Promise<T> {
  const { Replay, replayGuard } = await import('../../backup/index.ts')
  let guard = replayGuard()
  const skipped: SkippedPosition[] = []
  for (let attempt = 1; ; attempt++) {
    const { suspectFrom } = guard
    try {
      return await withTemporaryDirectory(async (directory) => {
        const { chunks, close } = await source.open(index)
        const replay = new Replay({ logger: silentLogger, directory })
        const watch = newWatch?.()
        try {
          using progress = new TransferProgress(showProgress)
          await replay.run(progress.count(chunks), {
            through: index,
            signal,
            guard,
            skipped,
            ...(watch && { watch }),
          })
          const healthy = skipEntry.find((one) => !skipped.some(({ index }) => index === one))
          // A table's history takes several replays, and the entry is in only one of them.
          if (healthy !== undefined && watch === undefined)
            throw new DebrosError(
              'SKIP_REFUSED',
              `this replay does not fail at log entry ${healthy}: omit --skip-entry ${healthy}`,
            )
          return await use(replay, directory, watch)
        } finally {
          close()
          await replay.stop()
        }
      })
    } catch (error) {
      const { remedy } = guard
      const given = skipEntry.filter((one) => one === remedy?.index).length
      if (remedy !== undefined && given > Number(remedy.losesOthers)) {
        warn?.(remedy.description)
        skipped.push(remedy)
        guard = replayGuard()
        attempt = 0
        continue
      }
      // After a batch has failed, the next attempt finds out which of its entries did.
      const isNewFailure =
        guard.suspectFrom !== suspectFrom &&
        Number.isFinite(guard.suspectFrom) &&
        !hasErrorCode(error, 'ENTRY_FAILED')
      if (attempt === REPLAY_ATTEMPTS || !(isNewFailure || hasErrorCode(error, 'ARCHIVE_DAMAGED')))
        throw error
    }
  }
}

/** Returns the response of the first node whose archive has the restore point. */
async function fetchFromArchives(
  { endpoint, signal }: Pick<BackupCall, 'endpoint' | 'signal'>,
  query: Readonly<Record<string, string>>,
): Promise<NodeResponse> {
  const first = await endpoint.call({ path: 'archive', query, timeout: 'silence', signal })
  // An app's page would otherwise be reported as a corrupt archive.
  if (first.status === 200 && first.headers['content-type']?.startsWith('text/')) {
    first.discard()
    throw new DebrosError(
      'CONFIG_INVALID',
      `${endpoint.host} responds with a page. --api takes a node's HTTP API, not an app's URL`,
    )
  }
  if (first.status !== NOT_FOUND) return await succeeded(first)
  const reason = (await responseText(first)).trim()
  if (currentTunnel() !== undefined) {
    const others = 'The tunnel reaches only this member; try another with --on'
    throw new DebrosError('ARCHIVE_MOMENT_MISSING', `${reason}. ${others}`)
  }
  const nodes = Object.values(asObject(await readJson(await endpoint.call({ path: 'nodes', signal }))))
  let others = 'No other reachable node has this restore point'
  for (const { api_addr: api } of nodes.map(asObject)) {
    if (typeof api !== 'string' || !URL.canParse(api)) continue
    const url = new URL('archive', api.endsWith('/') ? api : `${api}/`)
    url.search = new URLSearchParams(query).toString()
    const response = await endpoint.get(url, signal).catch(() => undefined) // try the next node
    if (response?.status === 200) return response
    if (response?.status === 401) others = `${api} may have it, but needs a user: give one with --user-file`
    response?.discard()
  }
  throw new DebrosError('ARCHIVE_MOMENT_MISSING', `${reason}. ${others}`)
}
