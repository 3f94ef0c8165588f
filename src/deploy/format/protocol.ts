/** The calls of `debros deploy`: `POST /v1/deploy/APP/CALL`, with a deploy key as the bearer token. */

import type { AppCertificate, AppLogLine, AppLogPage, AppOverview, ScheduleRun } from '../../api/index.ts'
import type { Content } from './content.ts'

export type { AppLogLine, AppOverview, ScheduleRun }

export interface Switched {
  readonly url: string
  readonly current: number | undefined
  /** Members that did not respond, or do not host the app. */
  readonly skipped: readonly string[]
}

/** What a native module must be built for, in npm's terms. */
export interface NodePlatform {
  readonly os: string
  readonly cpu: string
  readonly libc?: 'glibc' | 'musl'
  /** Node's version, and that of its binary interface. */
  readonly version: string
  readonly abi: string
}

type Nothing = Record<string, never>

/** The request and the response of each call. */
export interface DeployCalls {
  list: [Nothing, AppOverview]
  /** A short-lived API key for migrations. */
  session: [Nothing, { readonly id: string; readonly text: string }]
  missing: [{ readonly hashes: readonly string[] }, { readonly hashes: readonly string[] }]
  chunk: [Uint8Array, Nothing]
  /** See `encodeChunks`. Nodes of 0.3.0 lack this call and the next. */
  chunks: [Uint8Array, Nothing]
  platforms: [Nothing, { readonly platforms: readonly NodePlatform[] }]
  deploy: [{ readonly manifest: Content }, Switched]
  rollback: [{ readonly to?: number | undefined }, Switched]
  activate: [Nothing, Switched]
  secret: [
    { readonly name: string; readonly change: 'set' | 'delete' | 'rotate'; readonly value?: string },
    Switched,
  ]
  /** The earliest generation of deploy keys that is still valid. */
  generation: [Nothing, { readonly generation: number }]
  revoke: [Nothing, { readonly generation: number }]
  /** `which` is a host name, `site` for the primary one, or `console`. */
  renew: [{ readonly which: string }, Required<AppCertificate>]
  logs: [Pick<AppLogPage, 'cursors'>, AppLogPage]
}

/** The errors of `activate` that leave nothing to do. */
export const ALREADY_ACTIVATED = 'the restored deployment was activated already'
export const NOTHING_RESTORED = 'no deployment of this app was restored'
