/**
 * The manifest, which describes one immutable deployment. `debros deploy` validates it before running migrations, and
 * the node validates it again.
 */
import { Cron } from 'croner'
import { z } from 'zod'
import { DebrosError, errorMessage } from '../../base/index.ts'
import { CODE_TREE, type CodeTree } from './code-tree.ts'
import { CONTENT, type Content, DEPLOY_LIMITS } from './content.ts'
import { SITE_RULES } from './site-rules.ts'

/** Paths that go to the gateway even on an app's host name, unless one of its routes names them. */
const RESERVED_PATH =
  /^\/(?:v[123](?:-protobuf)?|health|status|metrics|console|\.well-known\/acme-challenge)(?:\/|$)/

/** The cluster could not be managed without these. */
const ALWAYS_RESERVED_PATH = /^\/(?:v1\/(?:deploy|ready|client)|console|\.well-known\/acme-challenge)(?:\/|$)/

export const SECRET_NAME = z.string().regex(/^[A-Z][A-Z0-9_]{0,99}$/, 'must be like SMTP_URL')
export const HEALTH_PATH = z.string().regex(/^\/[!-~]*$/, 'must be a path, such as /healthz')

const PROCESSES_WANTED = { error: `must be a number from 1 to ${DEPLOY_LIMITS.processes}, or "auto"` }
export const PROCESSES = z.union(
  [z.int(PROCESSES_WANTED).min(1).max(DEPLOY_LIMITS.processes), z.literal('auto')],
  PROCESSES_WANTED,
)

const SCHEDULE = z.strictObject({ cron: z.string().max(200), timezone: z.string().default('UTC') })
export type AppSchedule = z.output<typeof SCHEDULE>

export function cronOf({ cron, timezone }: AppSchedule): Cron {
  return new Cron(cron, { timezone })
}

function checkSchedule(schedule: AppSchedule, context: z.RefinementCtx): void {
  try {
    if (schedule.cron.includes(':') || cronOf(schedule).nextRun() === null) context.addIssue('never recurs')
  } catch (error) {
    context.addIssue(errorMessage(error))
  }
}

/** The fields of `debros.json` that become part of a deployment. */
export const APP_SETTINGS = {
  routes: z
    .array(
      z
        .string()
        .regex(/^\/[\w./~-]*$/, 'must be a path prefix without wildcards, such as /api')
        .refine((path) => !ALWAYS_RESERVED_PATH.test(path), 'belongs to the gateway'),
    )
    .max(100)
    .default(['/api']),
  schedules: z
    .array(
      z
        .preprocess((cron) => (typeof cron === 'string' ? { cron } : cron), SCHEDULE)
        .superRefine(checkSchedule),
    )
    .max(DEPLOY_LIMITS.schedules)
    .default([]),
  login: z.record(z.string(), z.unknown()).optional(),
  generatedSecrets: z.array(SECRET_NAME).max(100).default([]),
  memoryMiB: z.int().min(192).max(16_384).default(512),
}

/** Give a new field no default: a node rejects a manifest that parsing changes, and earlier manifests lack the field. */
export const MANIFEST = z
  .strictObject({
    ...APP_SETTINGS,
    files: z.record(
      z.string().startsWith('/'),
      CONTENT.extend({
        type: z.string().regex(/^[ -~]+$/),
        gzip: CONTENT.optional(),
        br: CONTENT.optional(),
      }),
    ),
    server: CONTENT.refine(({ size }) => size <= DEPLOY_LIMITS.serverBytes, 'exceeds 64 MiB').optional(),
    /** Instead of `server`. Its entry starts a Node server, or exports `fetch`. */
    code: CODE_TREE.optional(),
    /** A module that exports `scheduled`, if the server does not. */
    scheduler: CODE_TREE.optional(),
    /** What to request before the switch to this deployment. */
    health: HEALTH_PATH.optional(),
    site: SITE_RULES.optional(),
    /** Set if the code's queries must use HTTP. */
    databaseSocket: z.literal(false).optional(),
    /** A script that runs once, before this deployment first starts. */
    release: CODE_TREE.optional(),
    /** A script that keeps running, on one node at a time. */
    worker: CODE_TREE.optional(),
    childProcesses: z.literal(true).optional(),
    /** How many processes serve requests on each node, if not one. */
    processes: PROCESSES.optional(),
  })
  .superRefine(({ files, server, code, scheduler, schedules }, context) => {
    const all = Object.entries(files)
    if (all.length > DEPLOY_LIMITS.files) context.addIssue(`there are more than ${DEPLOY_LIMITS.files} files`)
    if (all.reduce((sum, [, { size }]) => sum + size, 0) > DEPLOY_LIMITS.bytes)
      context.addIssue('the files exceed 1 GiB')
    const [hidden] = all.find(([path]) => RESERVED_PATH.test(path)) ?? []
    if (hidden !== undefined) context.addIssue(`the path of the file ${hidden} belongs to the gateway`)
    if (server && code) context.addIssue('there are two servers')
    if (!(server || code || scheduler) && schedules.length > 0) context.addIssue('schedules need a "server"')
  })
export type Manifest = z.output<typeof MANIFEST>

export function treesOf({ code, scheduler, release, worker }: Manifest): CodeTree[] {
  return [code, scheduler, release, worker].filter((tree) => tree !== undefined)
}

export function deployedContents(manifest: Manifest): Content[] {
  const { files, server } = manifest
  return [
    server,
    ...treesOf(manifest).flatMap((tree) => Object.values(tree.files)),
    ...Object.values(files).flatMap((file) => [file, file.gzip, file.br]),
  ].filter((one) => one !== undefined)
}

export function hasServer({ server, code }: Manifest): boolean {
  return server !== undefined || code !== undefined
}

export function isReserved(path: string): boolean {
  return RESERVED_PATH.test(path)
}

function isUnder(route: string, path: string): boolean {
  return `${path}/`.startsWith(route.replace(/\/?$/, '/'))
}

/** Whether a path on the app's host name goes to the gateway, given the routes of the app's server code. */
export function isGatewayPath(path: string, routes: readonly string[]): boolean {
  if (!isReserved(path)) return false
  return ALWAYS_RESERVED_PATH.test(path) || !routes.some((route) => isReserved(route) && isUnder(route, path))
}

export function routesOf(manifest: Manifest | undefined): readonly string[] {
  return manifest !== undefined && hasServer(manifest) ? manifest.routes : []
}

/** Whether the path goes to the server code even if there is a static file. The route `/` only gets what is left. */
export function isRouted(path: string, routes: readonly string[]): boolean {
  return routes.some((route) => route !== '/' && isUnder(route, path))
}

export function deployFailed(message: string): DebrosError {
  return new DebrosError('DEPLOY_FAILED', message)
}

/** Validates a value against a schema, or throws `DEPLOY_FAILED`. Error messages name fields, but never their values. */
export function parseAs<Schema extends z.ZodType>(
  schema: Schema,
  what: string,
  value: unknown,
): z.output<Schema> {
  const parsed = schema.safeParse(value)
  if (parsed.success) return parsed.data
  const issues = parsed.error.issues
    .slice(0, 5)
    .map(({ path, message }) => `${path.join('.')} ${message}`.trim())
  throw deployFailed(`${what} is invalid: ${issues.join('; ')}`)
}
