/** rqlite's configuration files for automatic backup and automatic restore. */
import { z } from 'zod'
import { expandEnvironment } from '../../base/index.ts'
import {
  duration,
  type Environment,
  fields,
  parseServiceConfig,
  readServiceFile,
  version,
} from '../../base/system/index.ts'
import { bucketIn, fileOrBucket, type StorageConfig } from '../stores/config.ts'

export interface AutoBackupConfig {
  /** The absolute path of the backup directory, which is created if missing. '' if `storage` is set. */
  readonly directory: string
  /** The name of the backup file, or of the object if `storage` is set. */
  readonly name: string
  /** How often to check for changes. */
  readonly intervalMs: number
  /** Write a new file each time, with a timestamp prefixed to its name. @default false */
  readonly timestamp: boolean
  /** Compress with gzip. @default true */
  readonly compress: boolean
  /** Shrink the copy with VACUUM first. @default false */
  readonly vacuum: boolean
  /** With `timestamp`, how many files to keep in the directory. Older ones are deleted. @default all */
  readonly keep?: number | undefined
  /** Also make a backup of the whole cluster, next to the SQLite file. It is encrypted. @default false */
  readonly full?: boolean
  /** Write the SQLite file, which is not encrypted. @default true, except with `full` and `recipients` */
  readonly sqlite?: boolean
  /** Also keep an off-site archive at the destination, for point-in-time recovery. Requires `full`. @default false */
  readonly archive?: boolean
  /** The age public keys to encrypt for. @default a key derived from the cluster secret */
  readonly recipients?: readonly string[]
  /** The id of another cluster whose backups at the destination may be overwritten. */
  readonly takeOver?: string | undefined
  /** Upload backups to an object store, instead of writing them to a directory. */
  readonly storage?: StorageConfig | undefined
}

export interface AutoRestoreConfig {
  /** The absolute path of the backup directory. '' if `storage` is set. */
  readonly directory: string
  /** The name of a backup file or an off-site archive in the directory. If undefined, the newest whole state is used. */
  readonly name: string | undefined
  /** Timeout for reading or downloading the backup. @default 30_000 */
  readonly timeoutMs: number
  /** If the restore fails, start with an empty database instead of stopping. @default false */
  readonly continueOnFailure: boolean
  /** File with the key of an encrypted backup. @default the cluster's secret */
  readonly keyFile?: string | undefined
  /** Download the backup from an object store, instead of reading it from a directory. */
  readonly storage?: StorageConfig | undefined
}

const BACKUP = 'automatic backup'
const RESTORE = 'automatic restore'
const DEFAULT_RESTORE_TIMEOUT_MS = 30_000
const KEEP_WANTED = 'must be a whole number of at least 1'
const NEVER_KEPT = 'goes with "file" only; give the bucket a rule that deletes old objects'

const flag = (fallback: boolean) => z.boolean({ error: 'must be true or false' }).default(fallback)

const FILE_NAME = z
  .string({ error: 'must be the name of a file' })
  .refine((name) => !/[/\\\0]/.test(name) && name !== '' && name !== '.' && name !== '..', {
    error: 'must be a plain file name, without directories',
  })

const FILE_SUB = {
  dir: z.string({ error: 'must be a directory' }).regex(/^\//, { error: 'must be an absolute path' }),
  name: FILE_NAME.optional(),
  // Some versions of rqlite use `file` instead of `name`.
  file: FILE_NAME.optional(),
}

const BACKUP_FIELDS = {
  version: version(),
  interval: duration().refine((ms) => ms >= 1, { error: 'must be at least 1ms' }),
  timestamp: flag(false),
  no_compress: flag(false),
  vacuum: flag(false),
  // Extensions; rqlite ignores them.
  full: flag(true),
  archive: flag(true),
  sqlite: z.boolean({ error: 'must be true or false' }).optional(),
  recipients: z
    .array(z.string().regex(/^age1/, { error: 'must begin with age1' }), {
      error: 'must be a list of public keys',
    })
    .optional(),
  take_over: z.string({ error: 'must be the id of a cluster' }).optional(),
}

const RESTORE_FIELDS = {
  version: version(),
  timeout: duration().optional(),
  continue_on_failure: flag(false),
  // An extension; rqlite ignores it.
  key_file: z.string({ error: 'must be the path of a file' }).optional(),
}

/** One file may serve both purposes, so each ignores the other's fields. */
function ignored(other: object): Record<never, never> {
  return Object.fromEntries(Object.keys(other).map((name) => [name, z.unknown().optional()]))
}
const FOR_BACKUP = { ...ignored(RESTORE_FIELDS), ...BACKUP_FIELDS }
const FOR_RESTORE = { ...ignored({ ...BACKUP_FIELDS, keep: 0 }), ...RESTORE_FIELDS }

const BACKUP_SCHEMA = fileOrBucket(
  fields({
    ...FOR_BACKUP,
    type: z.literal('file'),
    // An extension; rqlite ignores it.
    keep: z.int({ error: KEEP_WANTED }).min(1, { error: KEEP_WANTED }).optional(),
    sub: fields(FILE_SUB, 'must be an object with "dir" and "name"'),
  }),
  { ...FOR_BACKUP, keep: z.undefined({ error: NEVER_KEPT }).optional() },
).superRefine((file, context) => {
  if (file.sqlite === false && !file.full)
    context.addIssue({ code: 'custom', path: ['sqlite'], message: 'needs "full", or nothing would be saved' })
  if (file.type !== 'file') return
  const { sub, keep, timestamp } = file
  if (sub.name === undefined && sub.file === undefined)
    context.addIssue({ code: 'custom', path: ['sub', 'name'], message: 'must be the name of a file' })
  if (keep !== undefined && !timestamp)
    context.addIssue({ code: 'custom', path: ['keep'], message: 'goes with "timestamp": true only' })
})

const RESTORE_SCHEMA = fileOrBucket(
  fields({
    ...FOR_RESTORE,
    type: z.literal('file'),
    sub: fields(FILE_SUB, 'must be an object with "dir"'),
  }),
  FOR_RESTORE,
)

/** Parses the backup configuration, expanding `$NAME` and `${NAME}` from `env`. Throws `SERVICE_CONFIG_INVALID`. */
export function createAutoBackupConfig(text: string, env: Environment): AutoBackupConfig {
  const file = parseServiceConfig(BACKUP, expandEnvironment(text, env), BACKUP_SCHEMA)
  const common = {
    intervalMs: file.interval,
    timestamp: file.timestamp,
    compress: !file.no_compress,
    vacuum: file.vacuum,
    full: file.full,
    archive: file.archive,
    ...(file.sqlite !== undefined && { sqlite: file.sqlite }),
    ...(file.recipients && { recipients: file.recipients }),
    ...(file.take_over !== undefined && { takeOver: file.take_over }),
  }
  if (file.type !== 'file') return { ...common, ...bucketIn(BACKUP, file, env) }
  const name = (file.sub.name ?? file.sub.file) as string // checked above
  return { directory: file.sub.dir, name, ...common, keep: file.keep }
}

/** Parses the restore configuration, expanding `$NAME` and `${NAME}` from `env`. Throws `SERVICE_CONFIG_INVALID`. */
export function createAutoRestoreConfig(text: string, env: Environment): AutoRestoreConfig {
  const file = parseServiceConfig(RESTORE, expandEnvironment(text, env), RESTORE_SCHEMA)
  const common = {
    timeoutMs: file.timeout || DEFAULT_RESTORE_TIMEOUT_MS,
    continueOnFailure: file.continue_on_failure,
    ...(file.key_file !== undefined && { keyFile: file.key_file }),
  }
  if (file.type !== 'file') return { ...common, ...bucketIn(RESTORE, file, env) }
  return { directory: file.sub.dir, name: file.sub.name ?? file.sub.file, ...common }
}

/** Reads the configuration file for automatic backups. Throws `SERVICE_CONFIG_INVALID` if it is invalid or unreadable. */
export async function readAutoBackupConfig(path: string, env: Environment): Promise<AutoBackupConfig> {
  return createAutoBackupConfig(await readServiceFile(BACKUP, path), env)
}

export async function readAutoRestoreConfig(path: string, env: Environment): Promise<AutoRestoreConfig> {
  return createAutoRestoreConfig(await readServiceFile(RESTORE, path), env)
}
