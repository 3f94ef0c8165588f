/**
 * Finds the secret that lets a node join the cluster: the configured value or file, or else `cluster.secret` in the
 * data directory. Only the node itself writes there, once it has locked the directory.
 */

import { randomBytes } from 'node:crypto'
import { link, mkdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { CLUSTER_SECRET_FILE_NAME } from '../../api/access/index.ts'
import { DebrosError, decodeText, errorMessage, ifExists } from '../../base/index.ts'
import { allSecrets, parseSecrets, SECRET_LENGTH_MIN } from '../../base/system/index.ts'
import type { NodeConfig } from './types.ts'

export interface ConfiguredSecret {
  /** The text, which may hold several secrets: see `parseSecrets`. */
  readonly value: string
  /** The file that contains the secret. Undefined if the secret was configured directly. */
  readonly file: string | undefined
  /** True if others on this machine may read the file. */
  readonly exposed: boolean
}

export interface SecretPlace extends Pick<NodeConfig, 'clusterSecret'> {
  readonly dataDir: string
}

/**
 * Reads the cluster secret, or returns undefined if there is none. Throws `CLUSTER_SECRET_INVALID` if its file is
 * unreadable or the secret in it is too short.
 */
export async function readClusterSecret({
  dataDir,
  clusterSecret: { value, file },
}: SecretPlace): Promise<ConfiguredSecret | undefined> {
  if (value !== undefined) return { value, file: undefined, exposed: false }
  if (file !== undefined) return await readSecret(file)
  const usual = join(dataDir, CLUSTER_SECRET_FILE_NAME)
  return (await exists(usual)) ? await readSecret(usual) : undefined
}

async function readSecret(file: string): Promise<ConfiguredSecret> {
  try {
    const value = decodeText(await readFile(file)).trim()
    if (allSecrets(parseSecrets(value)).some(({ length }) => length < SECRET_LENGTH_MIN))
      throw new Error(`it must hold at least ${SECRET_LENGTH_MIN} characters`)
    const mode = process.platform === 'win32' ? 0 : (await stat(file)).mode
    return { value, file, exposed: (mode & 0o077) !== 0 }
  } catch (cause) {
    const message = `the cluster secret in ${file} cannot be used: ${errorMessage(cause)}`
    throw new DebrosError('CLUSTER_SECRET_INVALID', message, { cause })
  }
}

/** Generates a cluster secret and writes it atomically, unless the file already exists. */
export async function createClusterSecret(file: string): Promise<void> {
  await mkdir(dirname(file), { recursive: true, mode: 0o700 })
  const value = randomBytes(32).toString('hex')
  const temporary = `${file}.${randomBytes(4).toString('hex')}`
  try {
    await writeFile(temporary, `${value}\n`, { mode: 0o600, flush: true })
    await link(temporary, file)
  } catch (error) {
    if (!(await exists(file))) throw error
  } finally {
    await rm(temporary, { force: true })
  }
}

async function exists(file: string): Promise<boolean> {
  return (await ifExists(stat(file))) !== undefined
}
