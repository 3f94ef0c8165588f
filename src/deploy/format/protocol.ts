/** The calls of `debros deploy`: `POST /v1/deploy/APP/CALL`, with a deploy key as the bearer token. */
import type { AppSchedule, Content } from './manifest.ts'

export interface AppLogLine {
  readonly timeMs: number
  readonly node: string
  readonly text: string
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
  readonly secrets: readonly string[]
  readonly schedules: readonly (AppSchedule & { readonly last?: ScheduleRun | undefined })[]
  readonly certificateExpiresMs: number | undefined
  /** Whether a restored deployment awaits activation. */
  readonly isRestored: boolean
}

export interface Switched {
  readonly url: string
  readonly current: number | undefined
  /** Members that did not respond, or do not host the app. */
  readonly skipped: readonly string[]
}

type Nothing = Record<string, never>

/** The request and the response of each call. */
export interface DeployCalls {
  list: [Nothing, AppOverview]
  /** A short-lived API key for migrations. */
  session: [Nothing, { readonly id: string; readonly text: string }]
  missing: [{ readonly hashes: readonly string[] }, { readonly hashes: readonly string[] }]
  chunk: [Uint8Array, Nothing]
  deploy: [{ readonly manifest: Content }, Switched]
  rollback: [{ readonly to?: number | undefined }, Switched]
  activate: [Nothing, Switched]
  secret: [
    { readonly name: string; readonly change: 'set' | 'delete' | 'rotate'; readonly value?: string },
    Switched,
  ]
  revoke: [Nothing, { readonly generation: number }]
  /** Cursors are by node. */
  logs: [
    { readonly cursors: Readonly<Record<string, number>> },
    { readonly cursors: Readonly<Record<string, number>>; readonly lines: readonly AppLogLine[] },
  ]
}
