/** The state of a deployed app, as `debros deploy list`, `debros logs` and the console show it. */

export interface AppLogLine {
  readonly timeMs: number
  readonly node: string
  readonly text: string
}

/** How far the app's log has been read on each node. */
export type AppLogCursors = Readonly<Record<string, number>>

export interface AppLogPage {
  readonly cursors: AppLogCursors
  readonly lines: readonly AppLogLine[]
}

export interface ScheduleRun {
  readonly scheduledTime: number
  readonly node: string
  readonly error?: string | undefined
}

export interface AppCertificate {
  readonly host: string
  /** Missing if the host has no certificate yet. */
  readonly expiresMs?: number
}

export interface AppOverview {
  readonly url: string
  readonly current: number | undefined
  readonly versions: readonly { readonly number: number; readonly timeMs: number }[]
  /** The names of the app's secrets, without their values. */
  readonly secrets: readonly string[]
  readonly schedules: readonly {
    readonly cron: string
    readonly timezone: string
    readonly last?: ScheduleRun | undefined
  }[]
  readonly certificateExpiresMs: number | undefined
  /** Of the app and its console. Nodes of 0.3.0 send neither this nor the problems. */
  readonly certificates?: readonly AppCertificate[]
  readonly certificateProblems?: readonly string[]
  /** Whether a restored deployment awaits activation. */
  readonly isRestored: boolean
}

/** A read-only view of a deployed app. It does not check the caller's rights. */
export interface AppMonitor {
  overview(): AppOverview
  logs(cursors: AppLogCursors): Promise<AppLogPage>
}
