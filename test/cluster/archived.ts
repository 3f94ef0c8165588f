import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { entriesIn } from '../../src/backup/pitr/archive-log.ts'

/** The indexes of the log entries in a node's archive. */
export async function archivedIn(dataDir: string): Promise<number[]> {
  const indexes: number[] = []
  for (const name of readdirSync(join(dataDir, 'archive')).filter((one) => /^log-\d+$/.test(one))) {
    const path = join(dataDir, 'archive', name)
    for await (const entries of entriesIn(path, statSync(path).size))
      indexes.push(...entries.map(({ index }) => index))
  }
  return indexes
}
