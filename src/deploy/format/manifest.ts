/**
 * The manifest, which describes one immutable deployment. `debros deploy` validates it before running migrations, and
 * the node validates it again.
 */
import { Cron } from 'croner'
import { z } from 'zod'
import { DebrosError, errorMessage } from '../../base/index.ts'

const MIB = 1024 * 1024

export const DEPLOY_LIMITS = {
  chunkBytes: MIB,
  files: 20_000,
  bytes: 1024 * MIB,
  serverBytes: 64 * MIB,
  manifestBytes: 16 * MIB,
  secretsBytes: 256 * 1024,
  versions: 10,
  schedules: 20,
} as const

/** Paths that are reserved for the gateway, even on an app's host name. */
export const RESERVED_PATH =
  /^\/(?:v[123](?:-protobuf)?|health|status|metrics|console|\.well-known\/acme-challenge)(?:\/|$)/

export const SECRET_NAME = z.string().regex(/^[A-Z][A-Z0-9_]{0,99}$/, 'must be like SMTP_URL')
export const CHUNK_HASHES = z.array(z.string().regex(/^[0-9a-f]{64}$/))

/** A file's size and chunk hashes. All chunks but the last are full-sized. */
export const CONTENT = z.strictObject({ size: z.int().min(0), chunks: CHUNK_HASHES })
export type Content = z.output<typeof CONTENT>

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
        .refine((path) => !RESERVED_PATH.test(path), 'belongs to the gateway'),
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

export const MANIFEST = z
  .strictObject({
    ...APP_SETTINGS,
    files: z.record(
      z.string().startsWith('/'),
      CONTENT.extend({ type: z.string().regex(/^[ -~]+$/), gzip: CONTENT.optional() }),
    ),
    server: CONTENT.refine(({ size }) => size <= DEPLOY_LIMITS.serverBytes, 'exceeds 64 MiB').optional(),
  })
  .superRefine(({ files, server, schedules }, context) => {
    const all = Object.entries(files)
    if (all.length > DEPLOY_LIMITS.files) context.addIssue(`there are more than ${DEPLOY_LIMITS.files} files`)
    if (all.reduce((sum, [, { size }]) => sum + size, 0) > DEPLOY_LIMITS.bytes)
      context.addIssue('the files exceed 1 GiB')
    const [hidden] = all.find(([path]) => RESERVED_PATH.test(path)) ?? []
    if (hidden !== undefined) context.addIssue(`the path of the file ${hidden} belongs to the gateway`)
    if (server === undefined && schedules.length > 0) context.addIssue('schedules need a "server"')
  })
export type Manifest = z.output<typeof MANIFEST>

export function deployedContents({ files, server }: Manifest): Content[] {
  return [server, ...Object.values(files).flatMap((file) => [file, file.gzip])].filter(
    (one) => one !== undefined,
  )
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
