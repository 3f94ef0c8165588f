/** The backup destination of `cluster.yaml`, and its credentials, which come from the environment. */
import type { Environment } from '../../base/system/index.ts'
import { readGivenText } from '../option-values.ts'
import { invalidFile } from './errors.ts'
import { CONFIGS } from './layout.ts'

const FORM = 's3://BUCKET/FOLDER?region=…&endpoint=https://…, or gs://BUCKET/FOLDER'

/** The content of `backup.json`. Errors never quote the URL, which may hold a credential. */
export function backupConfigOf(text: string): object {
  const url = URL.parse(text)
  if (!url?.hostname || !['s3:', 'gs:'].includes(url.protocol))
    throw invalidFile(`the backup URL must look like ${FORM}`)
  const { region, endpoint, ...others } = Object.fromEntries(url.searchParams)
  const server = endpoint === undefined ? undefined : URL.parse(endpoint)
  if (
    url.username ||
    url.password ||
    url.port ||
    url.hash ||
    Object.keys(others).length > 0 ||
    server?.username ||
    server?.password ||
    server?.search
  )
    throw invalidFile(
      `the backup URL must look like ${FORM}. Credentials belong in the environment, because cluster.yaml is public`,
    )
  if (server === null || !/^https?:/.test(server?.protocol ?? 'https:'))
    throw invalidFile("the backup URL's endpoint must begin with https:// or http://")
  const bucket = url.hostname
  const path = [...url.pathname.split('/').filter(Boolean).map(decodeURIComponent), 'db.sqlite.gz'].join('/')
  const common = { version: 1, interval: '1h' }
  if (url.protocol === 'gs:')
    return {
      ...common,
      type: 'gcs',
      sub: { bucket, name: path, endpoint, credentials_path: `${CONFIGS}/google.json` },
    }
  return {
    ...common,
    type: 's3',
    sub: { bucket, path, region, endpoint, force_path_style: endpoint !== undefined },
  }
}

/** What a node needs to reach its bucket. */
export interface BucketCredentials {
  /** The content of `node.env`. Lines that an operator has added stay. */
  readonly variables: string
  /** The content of `google.json`. */
  readonly google: string
}

const KEYS = ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY']

/**
 * `installed` is what the members have. The usual variables of AWS and Google never replace that, because a laptop often
 * has them for something else.
 */
export function bucketCredentials(
  backup: string | undefined,
  installed: BucketCredentials,
  env: Environment,
): BucketCredentials {
  if (backup === undefined) return installed
  if (/^gs:/i.test(backup)) {
    const file = env.DEBROS_BACKUP_CREDENTIALS || (!installed.google && env.GOOGLE_APPLICATION_CREDENTIALS)
    if (!file && !installed.google)
      throw invalidFile("set DEBROS_BACKUP_CREDENTIALS to the file with a service account's key")
    return { ...installed, google: file ? readGivenText(file) : installed.google }
  }
  const hasKeys = 'AWS_ACCESS_KEY_ID' in variablesIn(installed.variables)
  const own = [env.DEBROS_BACKUP_ACCESS_KEY_ID, env.DEBROS_BACKUP_SECRET_ACCESS_KEY]
  const isOwn = own.some(Boolean)
  if (hasKeys && !isOwn) return installed
  const values = KEYS.map((key, i) => (isOwn ? own[i] : env[key]) ?? '')
  // A session's keys would expire, and the backups with them.
  if (values.some((value) => !/^[^'\n\r]+$/.test(value)) || (!isOwn && env.AWS_SESSION_TOKEN))
    throw invalidFile(
      'set DEBROS_BACKUP_ACCESS_KEY_ID and DEBROS_BACKUP_SECRET_ACCESS_KEY to permanent keys for the bucket',
    )
  const kept = installed.variables
    .split('\n')
    .filter((line) => line && !KEYS.some((key) => line.startsWith(`${key}=`)))
  const lines = [...KEYS.map((key, i) => `${key}='${values[i]}'`), ...kept]
  return { ...installed, variables: `${lines.join('\n')}\n` }
}

/** The variables of a systemd environment file. */
export function variablesIn(text: string): Record<string, string> {
  const found = text.matchAll(/^([A-Za-z_]\w*)=(['"]?)(.*)\2$/gm)
  return Object.fromEntries([...found].map(([, name = '', , value = '']) => [name, value]))
}
