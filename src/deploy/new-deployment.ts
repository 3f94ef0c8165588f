/** Switches to a new version. One lock in the cluster covers its release script and its first start, which may migrate. */
import { addAbortListener } from 'node:events'
import { DebrosError, errorMessage } from '../base/index.ts'
import { pause } from '../base/system/index.ts'
import { unlessLate } from '../server/http/index.ts'
import { READ_ONLY_ADVICE } from './advice.ts'
import { switchTo, withVersion } from './changes.ts'
import { type DeployCalls, type DeployProgress, deployFailed, type Switched } from './format/index.ts'
import { currentManifestOf, type HostedApp } from './hosted-app.ts'
import { type RecordLock, withLock } from './locks.ts'
import { checkPage } from './page-check.ts'
import { runScript } from './scripts.ts'
import type { AppSecrets, AppState } from './types.ts'

const LOCK_NAME = 'deployment'
const PENDING_SECRETS = 'pending secrets'
/** Longer than the lock of a failed node lasts. */
const LOCK_WAIT_MS = 30_000
const LOCK_POLL_MS = 250
const UNLOCK_MS = 2_000

type Report = (progress: DeployProgress) => void

export interface DeployCaller {
  readonly report: Report
  /** Catches up with the cluster, and rejects if the caller's key has been revoked. */
  readonly authorize: () => Promise<void>
}

export function deploy(
  app: HostedApp,
  { manifest, page, needsHome }: DeployCalls['deploy'][0],
  { report, authorize }: DeployCaller,
): Promise<Switched> {
  return locked(app, async (lock) => {
    // Another node may take the lock over, and must be the only one that starts new code.
    using _listening = addAbortListener(lock.signal, () => app.dropPrepared())
    await authorize()
    const checkLock = (): void => {
      if (lock.signal.aborted) throw deployFailed('the cluster had no quorum, so nothing was switched; retry')
    }
    const change = async (state: AppState) =>
      await withLastingSecrets(app, state, await withVersion(app, state, manifest))
    const switched = await switchTo(app, change, {
      async beforeStart(state) {
        await runRelease(app, state, lock, report)
        checkLock()
      },
      async afterFirstStart() {
        if (page !== undefined) await lookAtPage(app, { isStrict: page === 'strict', needsHome }, report)
        await lookAtFiles(app, report)
        checkLock()
      },
    })
    const { version, value } = app.records.get<AppSecrets>(PENDING_SECRETS)
    if (Object.keys(value ?? {}).some((name) => name in app.state.secrets)) {
      const left = Object.entries(value ?? {}).filter(([name]) => !(name in app.state.secrets))
      await app.records.swap(PENDING_SECRETS, version, Object.fromEntries(left)).catch(() => {}) // the next one retries
    }
    return switched
  })
}

/** Code may encrypt data with a new generated secret before the deployment fails, so the retry must get the same one. */
async function withLastingSecrets(app: HostedApp, before: AppState, after: AppState): Promise<AppState> {
  const { version, value: pending = {} } = app.records.get<AppSecrets>(PENDING_SECRETS)
  const added = Object.entries(after.secrets).filter(([name]) => !(name in before.secrets))
  const lasting = Object.fromEntries(added.map(([name, value]) => [name, pending[name] ?? value]))
  const isStored = added.every(([name]) => name in pending)
  if (!isStored && !(await app.records.swap(PENDING_SECRETS, version, { ...pending, ...lasting })))
    throw deployFailed('another change of the app came first; retry')
  return { ...after, secrets: { ...after.secrets, ...lasting } }
}

async function locked<T>(app: HostedApp, work: (lock: RecordLock) => Promise<T>): Promise<T> {
  for (const untilMs = performance.now() + LOCK_WAIT_MS; performance.now() < untilMs; ) {
    const begun = Promise.withResolvers<{ readonly working: Promise<T> } | undefined>()
    const unlocked = withLock(app.records, LOCK_NAME, {}, async (lock) => {
      const working = work(lock)
      begun.resolve({ working })
      await working.catch(() => {}) // the caller gets the error, and the lock is released all the same
      return {}
    }).then(() => begun.resolve(undefined), begun.reject)
    const { working } = (await begun.promise) ?? {}
    // Without a quorum, the lock expires by itself.
    if (working !== undefined) return await working.finally(() => unlessLate(unlocked, UNLOCK_MS))
    if (!(await pause(LOCK_POLL_MS, app.node.stopping))) throw deployFailed('the node is stopping; retry')
    await app.records.refresh()
  }
  throw deployFailed('another deployment of this app is in progress; retry when it has ended')
}

async function runRelease(app: HostedApp, state: AppState, lock: RecordLock, report: Report): Promise<void> {
  const content = currentManifestOf(state)
  const manifest = content && (await app.contents.manifest(content))
  if (manifest?.release === undefined) return
  const script = { label: 'release', code: manifest.release, manifest, secrets: state.secrets, lock, report }
  const {
    exitCode,
    how,
    killed: why,
  } = await runScript(app, script).catch((error: unknown) => {
    throw deployFailed(`the release script did not start, so nothing was switched: ${errorMessage(error)}`)
  })
  if (exitCode === 0) return
  if (why === undefined) throw deployFailed(`the release script failed, so nothing was switched: ${how}`)
  throw new DebrosError('DEPLOY_FAILED', `the release script was killed ${why}, and nothing was switched`, {
    outcome: 'unknown',
  })
}

async function lookAtPage(
  app: HostedApp,
  { isStrict, needsHome }: { isStrict: boolean; needsHome: boolean | undefined },
  report: Report,
): Promise<void> {
  const release = app.upcoming
  if (release === undefined) throw deployFailed('another change of the app came first; retry')
  const page = await checkPage(app, release)
  report({ page })
  // A prerendered home page hides that the server rejects all requests, so its own answer counts too.
  const isRejected =
    needsHome && (page.status === 400 || (release.manifest.health === '/' && release.healthStatus === 400))
  if (!isRejected && (!isStrict || page.missing.length === 0)) return
  const output = await (await release.process())?.lastOutput()
  app.dropPrepared()
  const log = output ? `\nThe app's last output:${output}` : ''
  const problem = isRejected
    ? `has status 400, so nothing was switched. The server may not accept the host name ${new URL(app.site.url).hostname}. If that status is intended, set "health" in debros.json`
    : 'lacks scripts or styles, so nothing was switched. To deploy it anyway, set "strict": false in debros.json'
  throw deployFailed(`the home page ${problem}${log}`)
}

/** Code that keeps its data in a file usually creates that as it starts, or with its first request. */
async function lookAtFiles(app: HostedApp, report: Report): Promise<void> {
  const process = await app.upcoming?.process()
  if (process?.hasDeniedWrite)
    report({ output: `A write of the app has failed. ${READ_ONLY_ADVICE}`, isError: true })
}
