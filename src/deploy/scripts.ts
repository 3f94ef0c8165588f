/** Runs a release script, or a one-off script of `debros deploy run`. Neither is ever retried. */
import { randomUUID } from 'node:crypto'
import { buffer } from 'node:stream/consumers'
import type { ScriptRun } from '../api/index.ts'
import { DebrosError, errorMessage } from '../base/index.ts'
import { checkUploaded } from './changes.ts'
import {
  CODE_TREE,
  type CodeTree,
  DEPLOY_LIMITS,
  type DeployCalls,
  type DeployProgress,
  deployFailed,
  type Manifest,
  parseAs,
} from './format/index.ts'
import type { HostedApp } from './hosted-app.ts'
import type { RecordLock } from './locks.ts'
import type { AppSecrets } from './types.ts'

const MINUTES_MAX = 15
const RUNS = 'runs'
const RUNS_KEPT = 20
const RECORD_ATTEMPTS = 10

interface Script {
  /** For the log. */
  readonly label: string
  readonly code: CodeTree
  readonly manifest: Manifest
  readonly secrets: AppSecrets
  readonly report: (progress: DeployProgress) => void
  readonly keepsOutput?: boolean
  /** The script is killed if this lock is lost. */
  readonly lock?: RecordLock
  /** Called once the script is ready. It does not run if this rejects. */
  readonly beforeRun?: () => Promise<void>
}

/** How a script ended. `killed` says why the node has killed it, and begins with "after" or "because". */
type Ending = { readonly exitCode: number | undefined; readonly how: string; readonly killed?: string }

/** Rejects only if the script has not run. */
export async function runScript(app: HostedApp, script: Script): Promise<Ending> {
  const { label, report, lock } = script
  const add = (output: string, isError = false): void => {
    app.log.add(`${label}: ${output}`, isError)
    report({ output, isError })
  }
  const timeLimit = AbortSignal.timeout(MINUTES_MAX * 60_000)
  const signal = AbortSignal.any([app.node.stopping, timeLimit, ...(lock ? [lock.signal] : [])])
  // With the server's key, its PRAGMA foreign_keys = OFF would stop the server's cascades too.
  const key = await app.issueKey({ name: 'a script of the app', lifetimeMs: 2 * MINUTES_MAX * 60_000 })
  try {
    const process = await app.startScript({ ...script, log: { add }, signal, apiKey: key.text })
    await script.beforeRun?.().catch(async (error: unknown) => {
      await process.kill()
      throw error
    })
    const ending = await process.runScript()
    if (ending.exitCode === 0 || !(signal.aborted || (lock && lock.leftMs() <= 0))) return ending
    const killed = timeLimit.aborted
      ? `after ${MINUTES_MAX} minutes`
      : 'because its node stopped or lost the quorum'
    return { ...ending, killed }
  } finally {
    // Not awaited, because it needs a quorum. The key expires anyway.
    app.node.identity.revoke(key.id, { namespace: app.site.namespace }).catch(() => {})
  }
}

export async function runOnce(
  app: HostedApp,
  { code: content, name }: DeployCalls['run'][0],
  report: Script['report'],
): Promise<DeployCalls['run'][1]> {
  const manifest = app.live?.manifest
  if (manifest === undefined) throw deployFailed('nothing is deployed yet, so the app has no environment')
  if (content.size > DEPLOY_LIMITS.manifestBytes) throw deployFailed('the list of files exceeds 16 MiB')
  const code = parseAs(CODE_TREE, 'the script', JSON.parse(`${await buffer(app.contents.read(content))}`))
  await checkUploaded(app, Object.values(code.files))
  const run: ScriptRun = { id: randomUUID(), script: name, timeMs: Date.now(), node: app.node.selfId }
  const { exitCode, how, killed } = await runScript(app, {
    ...{ label: name, code, manifest, secrets: app.state.secrets, report, keepsOutput: true },
    beforeRun: () => record(app, run),
  }).catch((error: unknown) => {
    throw deployFailed(`the script did not start: ${errorMessage(error)}`)
  })
  const result = killed ? `killed ${killed}` : exitCode === undefined ? how : `exit code ${exitCode}`
  await record(app, { ...run, result }).catch(() => {}) // the list then calls its result unknown
  if (killed === undefined && exitCode !== undefined) return { exitCode }
  const message = `the script was ${killed ? result : `killed: ${how}`}`
  throw new DebrosError('DEPLOY_FAILED', message, { outcome: 'unknown' })
}

export function scriptRunsOf({ records }: Pick<HostedApp, 'records'>): readonly ScriptRun[] {
  return records.get<ScriptRun[]>(RUNS).value ?? []
}

async function record(app: HostedApp, run: ScriptRun): Promise<void> {
  for (let attempt = 1; attempt <= RECORD_ATTEMPTS; attempt++) {
    const { version } = app.records.get(RUNS)
    const runs = [...scriptRunsOf(app).filter(({ id }) => id !== run.id), run].sort(
      (a, b) => a.timeMs - b.timeMs,
    )
    if (await app.records.swap(RUNS, version, runs.slice(-RUNS_KEPT))) return
    await app.catchUp()
  }
  throw deployFailed('too many other scripts are starting; retry')
}
