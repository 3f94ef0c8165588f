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

/** A run of `debros deploy run`. */
export interface ScriptRun {
  readonly id: string
  readonly script: string
  readonly timeMs: number
  readonly node: string
  /** Such as `exit code 0`. Missing while it runs, and for ever if its node has failed. */
  readonly result?: string
}

export interface WorkerState {
  readonly isRunning: boolean
  /** Where it runs or ran last, and as which of the app's versions. Missing until its first start. */
  readonly node?: string
  readonly version?: number | undefined
  /** How often it has ended since it last ran for a minute. */
  readonly failures: number
}

export interface AppCertificate {
  readonly host: string
  /** Missing if the host has no certificate yet. */
  readonly expiresMs?: number
}

export const APP_STATES = ['healthy', 'degraded', 'down'] as const
export const APP_PROBLEM_KINDS = [
  'quorum',
  'secret',
  'deployment',
  'process',
  'certificate',
  'schedule',
  'errors',
] as const

export interface AppProblem {
  readonly kind: (typeof APP_PROBLEM_KINDS)[number]
  /** Continues a sentence about the app. */
  readonly text: string
  /** The nodes that report it. Missing in a single node's report. */
  readonly nodes?: readonly string[]
}

export interface AppHealth {
  /** `down`: it cannot be used. `degraded`: it can, but has problems. */
  readonly state: (typeof APP_STATES)[number]
  readonly problems: readonly AppProblem[]
}

/** How server code reaches the database. All but `http` use a Unix socket. */
export type QueryPath = 'hook' | 'fetch' | 'library' | 'http'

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
  /** Undefined if the app has none. */
  readonly worker?: WorkerState | undefined
  /** The latest last. Missing before version 0.6.0. */
  readonly runs?: readonly ScriptRun[]
  readonly certificateExpiresMs: number | undefined
  /** Of the app's host names and its console. */
  readonly certificates: readonly AppCertificate[]
  readonly health: AppHealth
  /** Those that the live version has used so far. Undefined without server code. */
  readonly queryPaths?: readonly QueryPath[] | undefined
  /** The cluster's feature level. The deploy command of 0.5.0 needs it to choose how it packages an app. */
  readonly featureLevel: number
  /** Whether a restored deployment awaits activation. */
  readonly isRestored: boolean
}

/** A read-only view of a deployed app. It does not check the caller's rights. */
export interface AppMonitor {
  overview(): Promise<AppOverview>
  logs(cursors: AppLogCursors): Promise<AppLogPage>
}
