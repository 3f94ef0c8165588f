import type { AppMonitor } from '../api/index.ts'
import type { AppCertificates } from './certificates/certificates.ts'
import type { HostedApp } from './hosted-app.ts'
import { callMembers } from './members.ts'
import { lastRunOf } from './schedules.ts'

export function monitorOf(app: HostedApp, certificates: AppCertificates): AppMonitor {
  return {
    overview() {
      const { current, versions, secrets } = app.state
      const expiries = certificates.expiries(app)
      return {
        url: app.site.url,
        current,
        versions: versions.map(({ number, timeMs }) => ({ number, timeMs })),
        secrets: Object.keys(secrets).sort(),
        schedules: (app.live?.manifest.schedules ?? []).map((one) => ({ ...one, last: lastRunOf(app, one) })),
        certificateExpiresMs: expiries[0]?.expiresMs,
        certificates: expiries,
        certificateProblems: certificates.certificateProblems(app),
        isRestored: current === undefined && app.records.get('restored').version > 0,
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
