import type { AppHealth } from '../api/index.ts'
import type { AppLog } from './app-log.ts'
import type { AppRecords } from './records.ts'
import type { AppRelease } from './release.ts'
import type { AppSite, AppState, HostingNode } from './types.ts'

/** Only new deployments get a health check. A rollback or a new secret may be the cure for a failing one. */
export type PreparedState = AppState & { readonly isNewDeployment?: boolean }

/** An app on this node, as its certificates, its schedules and other members use it. `HostedApp` explains the members. */
export interface RunningApp {
  readonly node: HostingNode
  readonly site: AppSite
  readonly records: AppRecords
  readonly log: AppLog
  readonly state: AppState
  readonly live: AppRelease | undefined
  readonly health: AppHealth
  readonly hasSecret: boolean
  readonly revocations: number
  catchUp(): Promise<void>
  sync(): Promise<void>
  prepare(state: PreparedState): Promise<void>
  challengeResponse(host: string, token: string): string | undefined
}
