/** The changes that a deploy key can make to an app. Each computes a new state, which `switchTo` commits. */
import { randomBytes } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { errorMessage, READ_ONLY_CODE_LEVEL } from '../base/index.ts'
import type { Member } from '../raft/index.ts'
import { clockOf } from './cluster-clock.ts'
import {
  ALREADY_ACTIVATED,
  type Content,
  DEPLOY_LIMITS,
  type DeployCalls,
  deployedContents,
  deployFailed,
  MANIFEST,
  NOTHING_RESTORED,
  parseAs,
  type Switched,
  treesOf,
} from './format/index.ts'
import { currentManifestOf, type HostedApp } from './hosted-app.ts'
import { callMembers } from './members.ts'
import type { PreparedState } from './running-app.ts'
import { scheduleName } from './schedules.ts'
import type { AppSecrets, AppState } from './types.ts'

/** Steps that only a new deployment takes. Each stops it by rejecting. */
interface DeploymentSteps {
  beforeStart(state: AppState): Promise<void>
  /** Runs while only the first node has started it. */
  afterFirstStart(): Promise<void>
}

/**
 * Starts the app with the changed state on all reachable nodes. Commits that state only if every start succeeds and
 * there was no concurrent change to the app.
 */
export async function switchTo(
  app: HostedApp,
  change: (state: AppState) => AppState | Promise<AppState>,
  steps?: DeploymentSteps,
): Promise<Switched> {
  const { records, node, site } = app
  const secret = node.secret()
  const before = withRestored(app)
  const { version } = records.get('state')
  const state = await change(before)
  if (Buffer.byteLength(JSON.stringify(state.secrets)) > DEPLOY_LIMITS.secretsBytes)
    throw deployFailed('the secrets exceed 256 KiB')
  const reachable = (await callMembers(app, 'ping', null)).flatMap(({ member, result }) =>
    result ? member : [],
  )
  const isNewDeployment =
    state.versions.at(-1) !== before.versions.at(-1) && state.activatedRestore === before.activatedRestore
  const toPrepare: PreparedState = { ...state, isNewDeployment }
  const [first, ...others] = reachable.toSorted(
    (a, b) => Number(b.id === node.selfId) - Number(a.id === node.selfId),
  )
  if (first === undefined) throw deployFailed('no node is ready to start the app; retry')
  if (isNewDeployment) await steps?.beforeStart(state)
  // Other code may run its own migrations before it listens, which two nodes must not do at once.
  const startsAlone = state.current !== before.current
  if (startsAlone && (await prepareOn(app, toPrepare, [first])) === 0)
    throw deployFailed(`${first.id} stopped responding while the app started, so nothing was switched; retry`)
  if (isNewDeployment) await steps?.afterFirstStart()
  if ((await prepareOn(app, toPrepare, startsAlone ? others : reachable)) === 0 && !startsAlone)
    throw deployFailed('no node is ready to start the app; retry')
  const timed = await withScheduleTimes(app, before, state)
  if (node.secret() !== secret)
    throw deployFailed('the cluster secret was rotated; retry with a new deploy key')
  if (!(await records.swap('state', version, timed)))
    throw deployFailed('another change of the app came first; retry')
  const synced = await callMembers(app, 'sync', null, reachable)
  await collect(app, [state, before]).catch((error: unknown) => {
    node.logger.warn(
      { error: errorMessage(error) },
      'could not delete unused deployment files; retrying at the next deployment',
    )
  })
  const switched = new Set(synced.flatMap(({ member, error }) => (error === undefined ? member.id : [])))
  const skipped = node.consensus.config.members.flatMap(({ id }) => (switched.has(id) ? [] : id))
  return { url: site.url, current: state.current, skipped }
}

/** Returns how many of these members have started the app. The others have gone silent. Throws if a start fails. */
async function prepareOn(app: HostedApp, state: PreparedState, members: readonly Member[]): Promise<number> {
  const prepared = await callMembers(app, 'prepare', state, members)
  const failed = prepared.find(({ error }) => error !== undefined)
  if (failed)
    throw deployFailed(
      `the app did not start on ${failed.member.id}, so nothing was switched: ${failed.error}`,
    )
  const silent = members.filter((one) => !prepared.some(({ member }) => member === one))
  const [slow] = await callMembers(app, 'ping', null, silent)
  if (slow) throw deployFailed(`the app did not start in time on ${slow.member.id}, so nothing was switched`)
  return prepared.length
}

/** Notes the time for each schedule that a change adds, so that none runs a tick from the time of its absence. */
async function withScheduleTimes(app: HostedApp, before: AppState, after: AppState): Promise<AppState> {
  const namesIn = async (state: AppState): Promise<string[]> => {
    const content = currentManifestOf(state)
    return content ? (await app.contents.manifest(content)).schedules.map(scheduleName) : []
  }
  const [old, names] = [await namesIn(before), await namesIn(after)]
  if (names.some((name) => !old.includes(name))) await clockOf(app).measure()
  const { nowMs } = clockOf(app).read(Infinity) // if in doubt the later time, which `runSchedule` can correct
  const times = names.map((name) => [name, old.includes(name) ? before.schedulesAddedMs?.[name] : nowMs])
  return { ...after, schedulesAddedMs: Object.fromEntries(times) }
}

/**
 * The app's state, merged with any state restored from a backup. So the first change after a restore also adds the
 * restored version to the app's history. The version is not started, but later backups include it.
 */
function withRestored(app: HostedApp): AppState {
  const [{ state }, restored] = [app, restoredOf(app)]
  const generation = Math.max(state.generation, restored?.generation ?? 0)
  if (restored === undefined || state.versions.length > 0) return { ...state, generation }
  return {
    generation,
    versions: versionsToRestore(restored),
    restoredSecrets: restored.restoredSecrets,
    secrets: { ...restored.secrets, ...state.secrets },
  }
}

/** Returns the versions that a restore keeps: only the one that ran last, if any. */
function versionsToRestore({ versions, current }: AppState): AppState['versions'] {
  return versions.filter(({ number }) => number === (current ?? number)).slice(-1)
}

async function collect(app: HostedApp, states: readonly AppState[]): Promise<void> {
  app.records.checkReadable('restored') // its files would look unused
  const used = new Set<string>()
  const restored = restoredOf(app)
  const kept = states.flatMap(({ versions }) => versions).concat(restored ? versionsToRestore(restored) : [])
  for (const { manifest } of kept)
    for (const { chunks } of [manifest, ...deployedContents(await app.contents.manifest(manifest))])
      for (const hash of chunks) used.add(hash)
  await app.node.deployments.collect(app.site.namespace, [...used])
}

export function restoredOf({ records }: HostedApp): AppState | undefined {
  return records.get<AppState>('restored').value
}

export async function checkUploaded({ node, site }: HostedApp, contents: readonly Content[]): Promise<void> {
  const sizes = await node.deployments.chunkSizes(site.namespace)
  const isWhole = ({ chunks, size }: Content): boolean =>
    chunks.reduce((sum, hash) => sum + (sizes.get(hash) ?? Number.NaN), 0) === size
  if (!contents.every(isWhole)) throw deployFailed('some files have not arrived; deploy again')
}

export async function withVersion(app: HostedApp, state: AppState, content: Content): Promise<AppState> {
  if (content.size > DEPLOY_LIMITS.manifestBytes) throw deployFailed('the list of files exceeds 16 MiB')
  const manifest = await app.contents.manifest(content)
  if (!isDeepStrictEqual(parseAs(MANIFEST, 'the deployment', manifest), manifest))
    throw deployFailed('the manifest lacks settings')
  const isNewKind =
    (manifest.worker ?? manifest.processes) !== undefined || treesOf(manifest).some(({ scratch }) => scratch)
  if (isNewKind && app.node.featureLevel.inForce < READ_ONLY_CODE_LEVEL)
    throw deployFailed('this deployment needs a finalized upgrade; run "debros cluster finalize"')
  await checkUploaded(app, [content, ...deployedContents(manifest)])
  const secrets = { ...state.secrets }
  for (const name of manifest.generatedSecrets) secrets[name] ??= rotated(undefined)
  // An identical deployment adds no version, so that retries do not evict versions from the rollback history.
  if (isDeepStrictEqual(content, currentManifestOf(state))) return { ...state, secrets }
  const number = (state.versions.at(-1)?.number ?? 0) + 1
  const version = { number, timeMs: Date.now(), manifest: content, replaced: state.current }
  const dropped =
    state.versions.length < DEPLOY_LIMITS.versions
      ? undefined
      : state.versions.find((one) => one.number !== state.current)
  return {
    ...state,
    secrets,
    current: number,
    versions: [...state.versions.filter((one) => one !== dropped), version],
  }
}

/**
 * The state after a rollback to version `to`. The default is the version that the current one replaced, which skips
 * versions that were already rolled back.
 */
export function rolledBack(state: AppState, to: number | undefined): AppState {
  const current = to ?? state.versions.find(({ number }) => number === state.current)?.replaced
  if (state.versions.some(({ number }) => number === current)) return { ...state, current }
  throw deployFailed(
    `there is no ${to === undefined ? 'earlier version' : `version ${to}`}; see "debros deploy list"`,
  )
}

/**
 * Returns the state after activating the deployment restored from a backup. This cluster's secrets normally override
 * restored ones. But the restored data can only be decrypted with the restored generated secrets, so each of those wins
 * unless the current secret already includes it as an older version.
 */
export async function activated(app: HostedApp, state: AppState): Promise<AppState> {
  app.records.checkReadable('restored')
  const { version, value: restored } = app.records.get<AppState>('restored')
  const content = restored && versionsToRestore(restored)[0]?.manifest
  if (restored && content) {
    if (state.activatedRestore === version) throw deployFailed(ALREADY_ACTIVATED)
    // Reseal it, so that it no longer needs a `previous:` secret.
    if (!(await app.records.swap('restored', version, restored)))
      throw deployFailed('a restore came first; retry')
    const { generatedSecrets } = await app.contents.manifest(content)
    const merged = mergeSecrets(state.secrets, restored.secrets, generatedSecrets)
    const secrets = mergeSecrets(merged, restored.restoredSecrets ?? {}, generatedSecrets)
    const next = { ...state, secrets, restoredSecrets: undefined, activatedRestore: version + 1 }
    return await withVersion(app, next, content)
  }
  throw deployFailed(NOTHING_RESTORED)
}

/** A generated secret that a restored one displaces gets another name, because data may be encrypted with it too. */
function mergeSecrets(own: AppSecrets, restored: AppSecrets, generated: readonly string[]): AppSecrets {
  const secrets = { ...restored, ...own }
  for (const name of generated) {
    const [old, interim] = [restored[name], own[name]]
    if (old === undefined || interim === undefined || interim.endsWith(old)) continue
    let number = 1
    while (`${name}_BEFORE_RESTORE_${number}` in secrets) number++
    Object.assign(secrets, { [name]: old, [`${name}_BEFORE_RESTORE_${number}`]: interim })
  }
  return secrets
}

/** Backups hold only an app's state. So until activation, it carries the secrets that the restored data needs. */
export async function keepRestoredSecrets(app: HostedApp): Promise<void> {
  const { version, value: state } = app.records.get<AppState>('state')
  const restored = restoredOf(app)
  const restoredSecrets = restored?.restoredSecrets ?? restored?.secrets
  if (
    state?.current !== undefined &&
    app.awaitsActivation &&
    !isDeepStrictEqual(state.restoredSecrets, restoredSecrets)
  )
    await app.records.swap('state', version, { ...state, restoredSecrets })
}

export function withSecret(
  app: HostedApp,
  state: AppState,
  { name, change, value = '' }: DeployCalls['secret'][0],
): AppState {
  const { [name]: old, ...others } = state.secrets
  const isGenerated = app.live?.manifest.generatedSecrets.includes(name) === true
  if (old === undefined && change !== 'set') throw deployFailed(`there is no secret ${name}`)
  if (/^(?:TURSO_)?DATABASE_URL$/.test(name) && /^(?:file:|sqlite:|[./])/.test(value))
    throw deployFailed(
      `a file on a node does not last, so ${name} cannot name one. Leave it unset: nodes set it to the cluster's database`,
    )
  if (isGenerated && change !== 'rotate')
    throw deployFailed(
      `${name} is generated, and data may be encrypted under it. Use "debros deploy secret rotate"`,
    )
  if (!isGenerated && change === 'rotate')
    throw deployFailed(`${name} is not in "generatedSecrets"; set a new value instead`)
  return {
    ...state,
    secrets: change === 'delete' ? others : { ...others, [name]: isGenerated ? rotated(old) : value },
  }
}

/**
 * Prepends a new version to a generated secret, in Better Auth's format `2:new,1:old`. Old versions are retained to
 * decrypt existing data.
 */
function rotated(old: string | undefined): string {
  const version = Number(/^(\d+):/.exec(old ?? '')?.[1] ?? 0) + 1
  return [`${version}:${randomBytes(32).toString('hex')}`, old ?? []].flat().join()
}
