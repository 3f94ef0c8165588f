import type { AppHealth, AppMonitor, AppOverview, QueryPath } from '../api/index.ts'
import { APP_CONNECTION, LINK_FRAME } from '../base/system/index.ts'
import { hasServer } from './format/index.ts'
import { combinedHealth } from './health.ts'
import type { HostedApp } from './hosted-app.ts'
import { callMembers } from './members.ts'
import { lastRunOf } from './schedules.ts'
import { scriptRunsOf } from './scripts.ts'
import { workerOf } from './worker.ts'

const QUERY_PATHS: Readonly<Record<string, QueryPath>> = {
  [LINK_FRAME.statement]: 'hook',
  [LINK_FRAME.pipeline]: 'hook',
  [LINK_FRAME.fetched]: 'fetch',
  [APP_CONNECTION.tunnel]: 'library',
}

export function monitorOf(app: HostedApp): AppMonitor {
  return {
    async overview() {
      const [health, queryPaths] = await Promise.all([clusterHealth(app), queryPathsOf(app)])
      const { current, versions, secrets } = app.state
      const expiries = app.certificates.expiries(app)
      return {
        url: app.site.url,
        current,
        versions: versions.map(({ number, timeMs }) => ({ number, timeMs })),
        secrets: Object.keys(secrets).sort(),
        schedules: (app.live?.manifest.schedules ?? []).map((one) => ({ ...one, last: lastRunOf(app, one) })),
        worker: workerOf(app),
        runs: scriptRunsOf(app),
        certificateExpiresMs: expiries[0]?.expiresMs,
        certificates: expiries,
        health,
        queryPaths,
        featureLevel: app.node.featureLevel.inForce,
        isRestored: app.awaitsActivation,
      }
    },
    async logs(after) {
      const cursors = { ...after }
      const responses = await callMembers(app, 'logs', cursors)
      for (const { member, result } of responses) if (result) cursors[member.id] = result.cursor
      return {
        cursors,
        lines: responses.flatMap(({ result }) => result?.lines ?? []).sort((a, b) => a.timeMs - b.timeMs),
      }
    },
  }
}

async function queryPathsOf(app: HostedApp): Promise<AppOverview['queryPaths']> {
  const manifest = app.live?.manifest
  if (manifest === undefined || !hasServer(manifest)) return undefined
  if (manifest.databaseSocket === false) return ['http']
  const uses = (await callMembers(app, 'socketUses', null)).flatMap(({ result = [] }) => result)
  return [...new Set(uses.flatMap((kind) => QUERY_PATHS[kind] ?? []))].sort()
}

async function clusterHealth(app: HostedApp): Promise<AppHealth> {
  const reports = new Map<string, AppHealth | undefined>(
    app.node.consensus.config.members.map(({ id }) => [id, undefined]),
  )
  for (const { member, result } of await callMembers(app, 'health', null)) reports.set(member.id, result)
  return combinedHealth(reports)
}
