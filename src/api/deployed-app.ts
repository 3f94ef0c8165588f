/** The state of a deployed app, as `debros deploy list`, `debros logs` and the console show it. */

export interface AppLogLine {
  readonly timeMs: number
  readonly node: string
  readonly text: string
}

/** The position in each node's log. */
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

export interface AppOverview {
  readonly url: string
  readonly current: number | undefined
  readonly versions: readonly { readonly number: number; readonly timeMs: number }[]
  /** Only their names. */
  readonly secrets: readonly string[]
  readonly schedules: readonly {
    readonly cron: string
    readonly timezone: string
    readonly last?: ScheduleRun | undefined
  }[]
  readonly certificateExpiresMs: number | undefined
  /** Whether a restored deployment awaits activation. */
  readonly isRestored: boolean
}

/** Read-only. It does not check rights. */
export interface AppMonitor {
  overview(): AppOverview
  logs(cursors: AppLogCursors): Promise<AppLogPage>
}
