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

/** What a browser would get from a deployment's home page. A status of 0 means no response. */
export interface PageReport {
  /** After redirects. */
  readonly path: string
  readonly status: number
  /** How many same-origin scripts and styles were fetched. */
  readonly assets: number
  readonly missing: readonly { readonly path: string; readonly problem: string }[]
}

/**
 * A caller that accepts this type may get the response to `deploy` or `run` as lines of `DeployProgress`, with status 200. The
 * last line has the call's own status and body. Empty objects keep proxies from closing the connection.
 */
export const PROGRESS_TYPE = 'application/x-ndjson'

export interface DeployProgress {
  /** A line of a script's output, and whether it went to standard error. */
  readonly output?: string
  readonly isError?: boolean
  readonly page?: PageReport
  readonly result?: { readonly status: number; readonly body: object }
}

type Nothing = Record<string, never>

/** The request and the response of each call. */
export interface DeployCalls {
  list: [Nothing, AppOverview]
  /** A short-lived API key for migrations. */
  session: [Nothing, { readonly id: string; readonly text: string }]
  missing: [{ readonly hashes: readonly string[] }, { readonly hashes: readonly string[] }]
  chunk: [Uint8Array, Nothing]
  /** See `encodeChunks`. */
  chunks: [Uint8Array, Nothing]
  platforms: [Nothing, { readonly platforms: readonly NodePlatform[] }]
  /**
   * `page` asks for a check of the home page, and says whether missing assets stop the deployment. With `needsHome`, so
   * does the status 400.
   */
  deploy: [
    {
      readonly manifest: Content
      readonly page?: 'report' | 'strict' | undefined
      readonly needsHome?: boolean | undefined
    },
    Switched,
  ]
  /** `code` is the JSON of a `CodeTree`. */
  run: [{ readonly code: Content; readonly name: string }, { readonly exitCode: number }]
  rollback: [{ readonly to?: number | undefined }, Switched]
  activate: [Nothing, Switched]
  secret: [
    { readonly name: string; readonly change: 'set' | 'delete' | 'rotate'; readonly value?: string },
    Switched,
  ]
  /** Sets several with one restart. */
  secrets: [{ readonly values: Readonly<Record<string, string>> }, Switched]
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
