/** An app's one health state, which `doctor`, `deploy list`, the console and the metrics all show. */
import type { AppHealth, AppProblem } from '../api/index.ts'
import type { AppCertificates } from './certificates/certificates.ts'
import type { ResponseCounts } from './recent-responses.ts'
import { describeUnreadable } from './records.ts'
import type { RunningApp } from './running-app.ts'
import { scheduleProblems } from './schedules.ts'
import { workerProblems } from './worker.ts'

interface CheckedApp extends RunningApp {
  readonly certificates: AppCertificates
  readonly isLoaded: boolean
  readonly isDeleted: boolean
  readonly awaitsActivation: boolean
  readonly recentResponses: ResponseCounts
}

/** Recent errors are a problem from this count and above this share, which is also the alert's. */
const ERRORS = { count: 5, share: 0.05 }
const NOT_DEPLOYED = 'has no deployment yet'

/**
 * Why a load balancer should avoid this node. Errors, schedules and certificates are no reason: they affect all nodes
 * alike. Nor is a missing deployment, which has to arrive through the balancer.
 */
export function obstacleOf(app: CheckedApp): AppProblem | undefined {
  const { cluster, router, stopping, guard } = app.node
  const problem = (kind: AppProblem['kind'], text: string): AppProblem => ({ kind, text })
  if (stopping.aborted) return problem('process', 'is stopping')
  if (!app.hasSecret) return problem('secret', "lacks the cluster's secret")
  if (router.hasLostLeader) return problem('quorum', 'has no quorum')
  if (!cluster.ready || !app.isLoaded || guard.stuck)
    return problem('quorum', 'has not caught up with the cluster')
  const isDeployed = app.state.current !== undefined || app.records.unreadable.includes('state')
  if (app.live === undefined && isDeployed && !app.isDeleted)
    return problem('deployment', 'cannot load its deployment')
  return app.live?.canServe === false ? problem('process', 'has no running process') : undefined
}

/** The app's health on this node. */
export function healthOf(app: CheckedApp): AppHealth {
  const obstacle = obstacleOf(app)
  const problems = [obstacle ?? [], app.isLoaded && app.hasSecret ? otherProblems(app) : []].flat()
  const isDown = obstacle !== undefined || app.live === undefined || app.certificates.isMissing(app)
  if (isDown) return { state: 'down', problems }
  return { state: problems.length > 0 ? 'degraded' : 'healthy', problems }
}

function otherProblems(app: CheckedApp): AppProblem[] {
  const { live, records, recentResponses } = app
  const { failed, total } = recentResponses
  const problems: AppProblem[] = []
  const add = (kind: AppProblem['kind'], ...texts: readonly string[]): void => {
    for (const text of texts) problems.push({ kind, text })
  }
  if (records.unreadable.length > 0) add('secret', describeUnreadable(records.unreadable))
  else if (app.isDeleted) add('deployment', 'is stopped, because its namespace was deleted')
  else if (app.awaitsActivation) add('deployment', 'was restored, and awaits "debros deploy activate"')
  else if (app.state.current === undefined) add('deployment', NOT_DEPLOYED)
  if (live?.hasFailedRecently) add('process', 'has crashed in the last minute')
  add('process', ...workerProblems(app))
  add('certificate', ...app.certificates.certificateProblems(app))
  add('schedule', ...scheduleProblems(app))
  if (failed >= ERRORS.count && failed > ERRORS.share * total)
    add('errors', `failed ${failed} of ${total} requests in the last five minutes`)
  return problems
}

/** Combines the members' reports. A member without one does not respond, or does not host the app. */
export function combinedHealth(reports: ReadonlyMap<string, AppHealth | undefined>): AppHealth {
  const silent: AppProblem = { kind: 'quorum', text: 'does not respond, or lacks its --app' }
  const found = [...reports].flatMap(([node, health]) =>
    (health?.problems ?? [silent]).map((problem) => ({ node, problem })),
  )
  const problems = new Map<string, Required<AppProblem>>()
  for (const { node, problem } of found)
    problems.set(problem.text, { ...problem, nodes: [...(problems.get(problem.text)?.nodes ?? []), node] })
  const isUp = [...reports.values()].some((health) => health !== undefined && health.state !== 'down')
  if (!isUp) return { state: 'down', problems: [...problems.values()] }
  return { state: problems.size > 0 ? 'degraded' : 'healthy', problems: [...problems.values()] }
}

/** Whether the node is ready for an app that was never deployed. The app is down then, but that is no reason to alert. */
export function awaitsFirstDeployment(app: CheckedApp): boolean {
  return obstacleOf(app) === undefined && otherProblems(app).some(({ text }) => text === NOT_DEPLOYED)
}

/** For `doctor`. Awaiting the first deployment is no fault. */
export function findingsOf(app: CheckedApp): string[] {
  const { state, problems } = healthOf(app)
  const texts = problems.flatMap(({ text }) => (text === NOT_DEPLOYED ? [] : `it ${text}`))
  return texts.length === 0
    ? []
    : [`${app.site.namespace} is ${state} on ${app.node.selfId}: ${texts.join('; ')}`]
}
