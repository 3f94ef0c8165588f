/** Verifies a whole backup, and summarizes its contents. */
import { once } from 'node:events'
import { PassThrough } from 'node:stream'
import { type BackupAbout, type BackupFile, partOf } from './format.ts'
import { linesIn, type OpenedBackup, openBackup } from './read.ts'

/** Verifies a backup while it is being copied. */
export class CheckedCopy {
  /** Set once the whole backup has been read. */
  summary: BackupSummary | undefined

  /** Yields the chunks unchanged. Fails at the end if the backup is incomplete or corrupt. */
  async *of<T extends Uint8Array>(chunks: AsyncIterable<T>): AsyncGenerator<T> {
    const copy = new PassThrough()
    const checking = openBackup(copy).then(summarize)
    checking.catch(() => {}) // it is awaited below
    try {
      for await (const chunk of chunks) {
        if (!copy.write(chunk)) await Promise.race([once(copy, 'drain'), checking])
        yield chunk
      }
      copy.end()
      this.summary = await checking
    } finally {
      copy.destroy()
    }
  }
}

export interface NamespaceSummary {
  readonly name: string
  sqlBytes: number
  keys: number
  topics: number
  messages: number
}

export interface BackupSummary {
  readonly about: BackupAbout
  readonly namespaces: readonly NamespaceSummary[]
  readonly apiKeys: number
  readonly owners: number
  readonly signingKeys: number
}

/** Verifies and summarizes a backup, calling `checkSql` for each database file. Throws `BACKUP_FILE_INVALID`. */
export async function summarize(
  { about, files }: OpenedBackup,
  checkSql?: (file: BackupFile) => Promise<unknown>,
): Promise<BackupSummary> {
  const namespaces = new Map<string, NamespaceSummary>()
  const access = { keys: 0, owners: 0, signing: 0 }
  const summaryOf = (name: string): NamespaceSummary => {
    const known = namespaces.get(name) ?? { name, sqlBytes: 0, keys: 0, topics: 0, messages: 0 }
    namespaces.set(name, known)
    return known
  }
  for await (const file of files) {
    const part = partOf(file.name)
    if (part.kind === 'sql') {
      summaryOf(part.namespace).sqlBytes = file.bytes
      await checkSql?.(file)
      continue
    }
    for await (const line of linesIn(file)) {
      if (part.kind === 'keys') summaryOf(part.namespace).keys++
      else if (part.kind === 'topics') summaryOf(part.namespace)['keep' in line ? 'topics' : 'messages']++
      else if (line.table === 'keys') access.keys++
      else if (line.table === 'owners') access.owners++
      else if (line.table === 'secrets' && isSigningKey(line.row)) access.signing++
    }
  }
  const { keys: apiKeys, owners, signing: signingKeys } = access
  const sorted = [...namespaces.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
  return { about, namespaces: sorted, apiKeys, owners, signingKeys }
}

function isSigningKey(row: unknown): boolean {
  return String((row as { secret_name?: unknown } | undefined)?.secret_name).startsWith('gw-')
}
