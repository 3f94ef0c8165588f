/** `debros cluster host`: the part of `cluster up` that runs on a machine, as the node's user. */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import type { Command } from 'commander'
import { CLUSTER_SECRET_FILE_NAME } from '../../api/access/index.ts'
import { errorMessage, NEWEST_LEVEL, parseHostPort, silentLogger } from '../../base/index.ts'
import { parseSecrets } from '../../base/system/index.ts'
import type { Fetch } from '../../client/index.ts'
import {
  ALREADY_ACTIVATED,
  type DeployCalls,
  deployKeyOf,
  NOTHING_RESTORED,
} from '../../deploy/format/index.ts'
import {
  giveUpTimeline,
  readArchiveEnd,
  resolveRestorePoint,
  withOfflineArchive,
} from '../backup/archive-source.ts'
import { parseRestorePoint } from '../backup/restore-point.ts'
import { withTemporaryDirectory } from '../backup/temporary-directory.ts'
import { fetchStatus, quorumOf } from '../cluster/command-status.ts'
import type { CommandContext } from '../command-context.ts'
import { CONTROL_FILE, listenerOf, nodeSockets } from '../connect/local-nodes.ts'
import { HttpClient } from '../http/client.ts'
import { connectionInit, endpointAt } from '../http/connection.ts'
import { asArray, asObject, succeeded } from '../http/responses.ts'
import type { Io } from '../io.ts'
import { stepFailed } from './errors.ts'
import { BACKUP_FILE, DATA, PORTS } from './layout.ts'
import type { ArchiveReport, NodeReport } from './reports.ts'

const API = `http://127.0.0.1:${PORTS.api}`
const DEPLOY_CALL_TIMEOUT_MS = 300_000
const TIMEOUT_MS = 4_000
const LAST_GENERATION = 999_999_999

export function addHostCommands(parent: Command, { io, build }: CommandContext): void {
  const host = parent.command('host', { hidden: true })
  const reporting = (name: string, report: (args: string[]) => Promise<unknown>): void => {
    host
      .command(`${name} [args...]`)
      .action(async (args) => io.out(JSON.stringify((await report(args)) ?? null)))
  }
  reporting('inspect', async (apps) => ({
    commit: build.commit,
    featureLevel: NEWEST_LEVEL,
    ...(await inspect(apps, io)),
  }))
  reporting('found', async ([name = '']) =>
    (await import('../../node/index.ts')).prepareBootstrap(DATA, name),
  )
  reporting('archive', ([file = BACKUP_FILE]) => readArchiveEnd(file, io))
  reporting('check-archive', ([at]) => checkArchive(io, at))
  reporting('try-bucket', async ([file = BACKUP_FILE]) => {
    const { tryOffSite } = await import('../../backup/index.ts')
    return await withTemporaryDirectory((directory) => tryOffSite(file, io.env, directory))
  })
  reporting('give-up', ([id]) => giveUpTimeline(BACKUP_FILE, Number(id), io))
  reporting('backup', () => uploadBackup(io))
  reporting('listens', async ([address = '']) => checkListens(address))
  reporting('generation', ([app = '']) => generationOf(app))
  reporting('activate', ([app = '']) => activate(app))
}

async function inspect(apps: readonly string[], io: Io): Promise<Omit<NodeReport, 'commit'>> {
  const nothing = { ancestors: [], members: [], position: [0, 0] } as const
  try {
    const live = await askNode(apps, io).catch(async (error: unknown) => {
      // A node that is only slow must not be taken for stopped, and restarted.
      if (await isListening()) throw stepFailed(`its node runs, but does not respond: ${errorMessage(error)}`)
      return undefined
    })
    // Without the directory's lock, so that a node that is just starting is not disturbed.
    const stored = await (await import('../../node/index.ts')).peekDataDir(
      DATA,
      { withLog: !live },
      silentLogger,
    )
    if (stored === undefined) return nothing
    if (stored.pending)
      return { ...nothing, problem: 'a recovery is pending in raft/peers.json; start the node' }
    const { clusterId, ancestors, members, lastTerm, lastIndex } = stored
    const report = { clusterId, ancestors, members, position: [lastTerm, lastIndex] } as const
    return live === undefined || live.clusterId !== clusterId ? report : { ...report, ...live }
  } catch (error) {
    return { ...nothing, problem: errorMessage(error) }
  }
}

async function isListening(): Promise<boolean> {
  const socket = connect(PORTS.api, '127.0.0.1').setTimeout(TIMEOUT_MS, () => socket.emit('connect'))
  return await once(socket, 'connect')
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy())
}

async function askNode(apps: readonly string[], io: Io): Promise<Partial<NodeReport> | undefined> {
  const connection = connectionInit({}, io.env)
  const report = await fetchStatus(API, TIMEOUT_MS, connection, { sync: true })
  const at = (path: string): unknown =>
    path.split('.').reduce<unknown>((value, key) => asObject(value)[key], report.status)
  if (typeof at('store.cluster_id') !== 'string') return undefined
  const isServed = await Promise.all(
    apps.map((app) =>
      askGateway(`/v1/ready/${app}`, { signal: AbortSignal.timeout(TIMEOUT_MS) }).then(
        ({ ok }) => ok,
        () => false,
      ),
    ),
  )
  const problem = at('archive.off_site.last_error') ?? at('auto_backups.last_error')
  return {
    clusterId: String(at('store.cluster_id')),
    members: asArray(at('store.nodes'))
      .map(asObject)
      .map(({ id, suffrage, addr }) => ({
        id: String(id),
        votes: suffrage === 'voter',
        address: String(addr),
      })),
    position: [Number(at('store.raft.last_log_term')), Number(at('store.raft.last_log_index'))],
    running: {
      isCaughtUp: report.ready,
      whyNotReady: report.ready ? undefined : report.readiness.split('\n').at(-1)?.replace('[+]', ''),
      isLeader: at('store.raft.state') === 'Leader',
      canStop: quorumOf(report).can_stop,
      reaches: report.nodes.flatMap(({ id, reachable }) => (reachable === true ? String(id) : [])),
      readyApps: apps.filter((_, i) => isServed[i]),
      isFinalized: at('store.feature_level.in_force') === at('store.feature_level.supported'),
      lastWrite: Number(at('store.db_applied_index')),
      backupProblem: problem ? String(problem) : undefined,
      isArchiveUntried: at('archive.off_site.untried') === true,
      stranded: asArray(at('archive.off_site.stranded_timelines')).map(Number),
    },
  }
}

/** On loopback, so that it needs neither DNS nor a certificate. */
async function askGateway(path: string, init: Parameters<Fetch>[1]): Promise<Response> {
  if (listenerOf(DATA) === undefined) throw stepFailed('its node is not running')
  // Another program may take the port of a node that stops, and must not get a deploy key.
  const { fetch } = new HttpClient({ onlySockets: (port) => nodeSockets(DATA, port) })
  return await fetch(readFileSync(join(DATA, CONTROL_FILE), 'utf8') + path, init)
}

function checkListens(address: string): void {
  const { host = '', port = 0 } = parseHostPort(address) ?? {}
  if (nodeSockets(DATA, port).length > 0) return
  throw stepFailed(
    `its node does not listen there. Check that ${host} is an address of the machine, and that no other program has the port`,
  )
}

function secretText(): string {
  return readFileSync(join(DATA, CLUSTER_SECRET_FILE_NAME), 'utf8').trim()
}

/** Downloads and decrypts the restore point. */
async function checkArchive(io: Io, at: string | undefined): Promise<ArchiveReport> {
  const options = { from: BACKUP_FILE, key: secretText(), signal: new AbortController().signal }
  const point = await withOfflineArchive(options, { ...io, out() {} }, async (source, newest) => {
    const found = at === undefined ? newest() : await resolveRestorePoint(source, parseRestorePoint(at))
    ;(await source.open(found.index)).close()
    return found
  })
  return { ...(await readArchiveEnd(BACKUP_FILE, io)), point }
}

async function uploadBackup(io: Io): Promise<string> {
  const { readAutoBackupConfig, uploadFullBackup } = await import('../../backup/index.ts')
  const config = await readAutoBackupConfig(BACKUP_FILE, io.env)
  const endpoint = endpointAt({ api: [API] }, io.env)
  const backup = async () => ({
    chunks: (await succeeded(await endpoint.call({ path: 'backup', timeout: 'silence' }))).body,
  })
  const secret = parseSecrets(secretText()).current
  return await withTemporaryDirectory((directory) =>
    uploadFullBackup({ backup }, config, { secret, directory }),
  ).finally(() => endpoint.close())
}

/** With a key that no revocation has reached. It never leaves the machine. */
async function deployCall(app: string, name: keyof DeployCalls): Promise<Record<string, unknown>> {
  const key = deployKeyOf(parseSecrets(secretText()).current, app, LAST_GENERATION)
  const headers = { authorization: `Bearer ${key}` }
  const init = { method: 'POST', headers, body: '{}', signal: AbortSignal.timeout(DEPLOY_CALL_TIMEOUT_MS) }
  return asObject(await (await askGateway(`/v1/deploy/${app}/${name}`, init)).json())
}

async function generationOf(app: string): Promise<number> {
  const { generation, error } = await deployCall(app, 'generation')
  if (typeof generation === 'number') return generation
  throw stepFailed(String(error))
}

/** Returns false if there is nothing to activate. */
async function activate(app: string): Promise<boolean> {
  const { error } = await deployCall(app, 'activate')
  if (error === undefined || error === ALREADY_ACTIVATED) return true
  if (error === NOTHING_RESTORED) return false
  throw stepFailed(String(error))
}
