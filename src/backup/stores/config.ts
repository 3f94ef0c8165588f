/** Backup locations, in the format of rqlite's configuration files. */
import { posix } from 'node:path'
import { z } from 'zod'
import { type Environment, fields, invalid } from '../../base/system/index.ts'
import { type AwsKeysSource, awsKeysSource } from './aws-keys-source.ts'

/** Ends the name of the off-site archive's folder. */
export const ARCHIVE_SUFFIX = '.archive'

const DEFAULT_REGION = 'us-east-1'
const S3_ENCRYPTIONS = ['AES256', 'aws:kms', 'aws:kms:dsse'] as const
const KMS_KEY_NAME = /^projects\/[^/]+\/locations\/[^/]+\/keyRings\/[^/]+\/cryptoKeys\/[^/]+$/
const KMS_KEY_WANTED = 'like projects/P/locations/L/keyRings/R/cryptoKeys/K'
const TYPE_WANTED = 'use "file", "s3" or "gcs"'

/** Amazon S3, or an S3-compatible object store. */
export interface S3Config {
  readonly type: 's3'
  /** Base URL. @default Amazon's, for the region */
  readonly endpoint?: string | undefined
  readonly region: string
  readonly accessKeyId?: string | undefined
  readonly secretAccessKey?: string | undefined
  /** Required with temporary credentials. */
  readonly sessionToken?: string | undefined
  /** Where to get the credentials if they are not given here. */
  readonly keysFrom?: AwsKeysSource | undefined
  readonly bucket: string
  /** Name of the object. */
  readonly path: string
  /** Put the bucket into the path of URLs instead of the host name. @default false */
  readonly forcePathStyle?: boolean | undefined
  /** How the store encrypts uploads. @default as the bucket says */
  readonly serverSideEncryption?: (typeof S3_ENCRYPTIONS)[number] | undefined
  readonly kmsKeyId?: string | undefined
}

/** Google Cloud Storage. */
export interface GcsConfig {
  readonly type: 'gcs'
  /** Base URL. @default https://storage.googleapis.com */
  readonly endpoint?: string | undefined
  readonly bucket: string
  /** Name of the object. */
  readonly name: string
  /** JSON file with the key of a service account. */
  readonly credentialsPath: string
  /** The Cloud KMS key that encrypts uploads. @default as the bucket says */
  readonly kmsKeyName?: string | undefined
}

export type StorageConfig = S3Config | GcsConfig

/** A file in a directory or, with `storage`, an object in a bucket. */
export interface StoreLocation {
  readonly directory: string
  readonly name: string
  readonly storage?: StorageConfig | undefined
}

/** The schema of an optional string. As in rqlite, null and "" count as missing. */
const optionalText = () =>
  z
    .string({ error: 'must be a string' })
    .nullish()
    .transform((text) => text || undefined)

const requiredText = (what: string) =>
  z.string({ error: `must be ${what}` }).min(1, { error: `must be ${what}` })

const endpointUrl = () =>
  optionalText().refine((text) => text === undefined || endpointOf(text) !== undefined, {
    error: 'must be the http or https URL of a storage',
  })

const objectKey = () =>
  requiredText('the name of an object').refine((name) => !name.endsWith('/'), { error: 'must not end in /' })

const S3_SUB = fields(
  {
    access_key_id: optionalText(),
    secret_access_key: optionalText(),
    endpoint: endpointUrl(),
    region: optionalText(),
    bucket: requiredText('the name of a bucket'),
    path: objectKey(),
    force_path_style: z.boolean({ error: 'must be true or false' }).nullish(),
    // The fields for encryption may not be empty, as they would be after expanding an unset variable.
    server_side_encryption: z
      .enum(S3_ENCRYPTIONS, { error: `must be one of ${S3_ENCRYPTIONS.join(', ')}` })
      .nullish(),
    sse_kms_key_id: requiredText('the id of a key').nullish(),
  },
  'must be an object with "bucket" and "path"',
).refine((sub) => !sub.sse_kms_key_id || sub.server_side_encryption?.startsWith('aws:kms'), {
  path: ['sse_kms_key_id'],
  error: 'needs "server_side_encryption": "aws:kms"',
})

const GCS_SUB = fields(
  {
    endpoint: endpointUrl(),
    // Only needed to create buckets, which this program does not do.
    project_id: optionalText(),
    bucket: requiredText('the name of a bucket'),
    name: objectKey(),
    credentials_path: requiredText('the path of a JSON file with the key of a service account'),
    kms_key_name: requiredText(KMS_KEY_WANTED)
      .regex(KMS_KEY_NAME, { error: `must be ${KMS_KEY_WANTED}` })
      .nullish(),
  },
  'must be an object with "bucket", "name" and "credentials_path"',
)

/**
 * Builds the schema of a configuration document. The document's `type` (file, s3 or gcs) determines the shape of its
 * `sub` field. `file` is the complete schema for the type file; `common` are extra fields for the other two types.
 */
export function fileOrBucket<
  File extends z.ZodObject<{ type: z.ZodLiteral<'file'> }>,
  Fields extends z.ZodRawShape,
>(file: File, common: Fields) {
  const s3 = fields({ ...common, type: z.literal('s3'), sub: S3_SUB })
  const gcs = fields({ ...common, type: z.literal('gcs'), sub: GCS_SUB })
  return z.discriminatedUnion('type', [file, s3, gcs], {
    error: ({ input }) => {
      if (typeof input !== 'object' || input === null || Array.isArray(input)) return 'it must be an object'
      const { type } = input as { type?: unknown }
      return type === undefined ? TYPE_WANTED : `${JSON.stringify(type)} is not supported: ${TYPE_WANTED}`
    },
  })
}

type BucketDocument =
  | { readonly type: 's3'; readonly sub: z.output<typeof S3_SUB> }
  | { readonly type: 'gcs'; readonly sub: z.output<typeof GCS_SUB> }

/** The bucket location in a configuration document. Throws `SERVICE_CONFIG_INVALID`, naming the document as `what`. */
export function bucketIn(what: string, { type, sub }: BucketDocument, env: Environment): StoreLocation {
  if (type === 's3') return { directory: '', name: sub.path, storage: s3Config(what, sub, env) }
  const { bucket, name, credentials_path: credentialsPath, endpoint, kms_key_name } = sub
  const kmsKeyName = kms_key_name ?? undefined
  return { directory: '', name, storage: { type, bucket, name, credentialsPath, endpoint, kmsKeyName } }
}

/** Builds the S3 configuration. Credentials missing from the file are looked up as the AWS tools do. */
function s3Config(what: string, sub: z.output<typeof S3_SUB>, env: Environment): S3Config {
  const { access_key_id, secret_access_key, bucket, path } = sub
  const isInFile = access_key_id !== undefined && secret_access_key !== undefined
  const accessKeyId = isInFile ? access_key_id : env.AWS_ACCESS_KEY_ID
  const secretAccessKey = isInFile ? secret_access_key : env.AWS_SECRET_ACCESS_KEY
  const sessionToken = isInFile ? undefined : env.AWS_SESSION_TOKEN || undefined
  const envRegion = env.AWS_REGION || env.AWS_DEFAULT_REGION
  const region = sub.region ?? (envRegion || DEFAULT_REGION)
  const hasKeys = accessKeyId && secretAccessKey
  const keysFrom = hasKeys ? undefined : awsKeysSource(env, envRegion || region)
  if (typeof keysFrom === 'string') throw invalid(what, keysFrom)
  return {
    type: 's3',
    bucket,
    path,
    region,
    ...(keysFrom === undefined ? { accessKeyId, secretAccessKey } : { keysFrom }),
    ...(hasKeys && sessionToken !== undefined && { sessionToken }),
    endpoint: sub.endpoint,
    ...(sub.force_path_style === true && { forcePathStyle: true }),
    serverSideEncryption: sub.server_side_encryption ?? undefined,
    kmsKeyId: sub.sse_kms_key_id ?? undefined,
  }
}

/** The name of the bucket's object. */
export function objectNameOf(storage: StorageConfig): string {
  return storage.type === 's3' ? storage.path : storage.name
}

/**
 * Derives a sibling location from that of a SQLite backup: with the suffix `.archive`, `db.sqlite.gz` becomes
 * `db.archive`.
 */
export function withSuffix(
  { directory, name: backup, storage }: StoreLocation,
  suffix: string,
): StoreLocation {
  const { dir, base } = posix.parse(backup)
  const name = posix.join(dir, base.replace(/(\.(sqlite3?|db|bak|gz))+$/, '') + suffix)
  const renamed = storage?.type === 's3' ? { ...storage, path: name } : storage && { ...storage, name }
  return { directory, name, storage: renamed }
}

/** The URL of an object store, without a trailing slash. `https` is the default protocol. Undefined if it is invalid. */
export function endpointOf(text: string): string | undefined {
  const url = text.includes('://') ? text : `https://${text}`
  if (!URL.canParse(url)) return undefined
  const { protocol, origin, pathname, username, search } = new URL(url)
  if (!/^https?:$/.test(protocol) || username !== '' || search !== '') return undefined
  return origin + pathname.replace(/\/+$/, '')
}

/** Whether the endpoint is Amazon's own, which is the default. */
export function isAmazon(endpoint = ''): boolean {
  return endpoint === '' || /\.amazonaws\.com(\.cn)?\/?$/.test(endpoint)
}
