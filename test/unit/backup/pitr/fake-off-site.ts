/** Off-site archives of entries without meaning, for tests. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { contentOf, entriesOf, readFrames } from '../../../../src/backup/pitr/frames.ts'
import { openOffSiteArchive } from '../../../../src/backup/pitr/off-site-archive.ts'
import { OffSiteWriter, type OffSiteWriterComponents } from '../../../../src/backup/pitr/off-site-writer.ts'
import { readAutoBackupConfig } from '../../../../src/backup/scheduled/config.ts'
import { DirectoryStore } from '../../../../src/backup/stores/directory.ts'
import type { ObjectStore } from '../../../../src/backup/stores/object-store.ts'
import { openOffSiteStore } from '../../../../src/backup/stores/open-store.ts'
import { silentLogger } from '../../../../src/base/index.ts'
import type { Entry } from '../../../../src/raft/index.ts'
import { type FakeS3Rules, fakeS3 } from '../stores/fake-s3.ts'
import { DAY_MS, START_MS, temporary } from './fake-archive.ts'

export const KEY = 'the secret of the cluster'
export const { signal } = new AbortController()

export interface CopyOptions extends Partial<OffSiteWriterComponents> {
  readonly selfId?: string
  readonly takeOver?: string
  readonly keepMs?: number
}

export function copyOf(
  archive: OffSiteWriterComponents['archive'],
  store: string | ObjectStore,
  { selfId = 'n1', takeOver, keepMs = 7 * DAY_MS, ...components }: CopyOptions = {},
) {
  const state = { leads: true }
  const copy = new OffSiteWriter(
    {
      archive,
      store: typeof store === 'string' ? new DirectoryStore(store) : store,
      isLeader: () => state.leads,
      confirmLead: async () => ('contents' in archive ? (await archive.contents()).lastIndex : 0),
      lock: () => ({ passphrase: KEY }),
      logger: silentLogger,
      now: () => START_MS,
      ...components,
    },
    { selfId, keepMs, takeOver },
  )
  return Object.assign(copy, { state })
}

/** A bucket, with the file that `restore --from` takes. Each `store` has a client of its own. */
export async function bucket(rules: Partial<FakeS3Rules> = {}) {
  const s3 = await fakeS3(rules)
  const source = join(temporary(), 'backup.json')
  writeFileSync(source, JSON.stringify(s3.config))
  const config = await readAutoBackupConfig(source, {})
  const store = () => {
    const opened = openOffSiteStore(config, { stagingDirectory: temporary() })
    onTestFinished(() => opened.close())
    return opened
  }
  return { ...s3, source, store }
}

export async function opened(source: string, timeline?: number, key = KEY) {
  const copied = await openOffSiteArchive(source, {}, { directory: temporary(), key, timeline, signal })
  onTestFinished(() => copied[Symbol.dispose]())
  return copied
}

/** What a restore of this index, or of the newest, would begin with, and what it would then apply. */
export async function restored(
  source: string,
  { index, timeline, key }: { index?: number; timeline?: number; key?: string } = {},
) {
  const copied = await opened(source, timeline, key)
  const through = index ?? copied.newestIndex
  let state = ''
  let after = 0
  const entries: Entry[] = []
  for await (const frame of readFrames((await copied.openThrough(through)).chunks)) {
    if (frame.header.kind === 'log') entries.push(...(await entriesOf(frame)))
    if (frame.header.kind !== 'base') continue
    state += await contentOf(frame)
    after = frame.header.index
  }
  return { state, log: logOf(entries.filter(({ index }) => index > after && index <= through)) }
}

export function logOf(entries: readonly Entry[]): string[] {
  return entries.map(({ index, term, data }) => `${index} ${term} ${Buffer.from(data).toString('latin1')}`)
}
