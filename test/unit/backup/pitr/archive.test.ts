import { randomBytes } from 'node:crypto'
import { appendFileSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { expect, test, vi } from 'vitest'
import type { Archive } from '../../../../src/backup/pitr/archive.ts'
import { ArchiveLog, encodeEntries } from '../../../../src/backup/pitr/archive-log.ts'
import { ArchiveStore } from '../../../../src/backup/pitr/archive-store.ts'
import { archivedMachine, archiveStored } from '../../../../src/backup/pitr/archived-machine.ts'
import { contentOf, readFrames, unpackEntries } from '../../../../src/backup/pitr/frames.ts'
import type { Entry } from '../../../../src/raft/index.ts'
import {
  archiveIn,
  DAY_MS,
  entriesFrom,
  entryOf,
  range,
  START_MS,
  stateAt,
  temporary,
} from './fake-archive.ts'

/** What leads to a moment: the base, if there is one, and indexes of entries. */
async function wayTo(
  archive: Archive,
  index: number,
): Promise<{ state: string; indexes: number[] } | undefined> {
  const lent = await archive.openThrough(index)
  if (lent === undefined) return undefined
  let state = ''
  const indexes: number[] = []
  for await (const frame of readFrames(lent.chunks)) {
    const content = await contentOf(frame)
    if (frame.header.kind === 'base') state += content
    if (frame.header.kind === 'log') for (const entry of unpackEntries(content)) indexes.push(entry.index)
  }
  return { state, indexes }
}

test('archive - has everything since the first entry, also after a restart that repeats some', async () => {
  const directory = temporary()
  const first = archiveIn({ directory })
  first.applied(entriesFrom(1, 5))
  expect(await wayTo(first, 3)).toEqual({ state: '', indexes: [1, 2, 3, 4, 5] })
  first.applied(entriesFrom(6, 7))
  await first.stop()
  const second = archiveIn({ directory })
  second.applied(entriesFrom(4, 9))
  expect(await wayTo(second, 9)).toEqual({ state: '', indexes: range(1, 9) })
  expect(await wayTo(second, 10)).toBeUndefined()
  expect(second.status).toMatchObject({
    spans: [{ from: { index: 0 }, to: { index: 9, timeMs: START_MS + 9_000 } }],
    behindMs: 0,
    problem: undefined,
  })
  for (const name of readdirSync(directory)) expect(statSync(join(directory, name)).mode & 0o777).toBe(0o600)
})

test.each([3, 6, 7, 10])('archive - can be truncated at %i, and continues from there', async (index) => {
  const directory = temporary()
  const first = archiveIn({ directory })
  first.applied(entriesFrom(1, 5))
  await first.stop()
  const second = archiveIn({ directory })
  second.applied(entriesFrom(6, 9))
  await second.truncate(index)
  const expectEnd = async (archive: Archive): Promise<void> => {
    expect(await wayTo(archive, index - 1)).toEqual({ state: '', indexes: range(1, index - 1) })
    expect(await wayTo(archive, index)).toBeUndefined()
    expect(archive.status.spans).toMatchObject([{ to: { timeMs: START_MS + (index - 1) * 1_000 } }])
  }
  await expectEnd(second)
  await second.stop()
  const third = archiveIn({ directory })
  await expectEnd(third)
  third.applied(entriesFrom(index, 12))
  expect(await wayTo(third, 12)).toEqual({ state: '', indexes: range(1, 12) })
})

test('archive - drops the file that a full disk does not let it truncate, and says so', async () => {
  const directory = temporary()
  const first = archiveIn({ directory })
  first.applied(entriesFrom(1, 5))
  await first.stop()
  const archive = archiveIn({ directory })
  archive.applied(entriesFrom(6, 9))
  using _ = vi.spyOn(ArchiveLog.prototype, 'rewrite').mockRejectedValue(new Error('ENOSPC'))
  await archive.truncate(8)
  expect(archive.status).toMatchObject({ spans: [{ to: { index: 5 } }], problem: 'ENOSPC' })
  expect(await archive.restorePointAt(START_MS + 7_000)).toBeUndefined()
})

test('archive - rejects a truncation or replacement if it cannot read its files', async () => {
  const directory = join(temporary(), 'file')
  writeFileSync(directory, '')
  const archive = archiveIn({ directory })
  await expect(archive.truncate(3)).rejects.toThrow('cannot remove log entry 3')
  await expect(archive.replace(entryOf(3))).rejects.toThrow(`Repair or delete ${directory}`)
})

test('archive - lets other work run while it packs many entries, which still are one frame', async () => {
  let isInterrupted = false
  const entries = entriesFrom(1, 5_000)
  const { data } = entries.at(-1)!
  let wasInterrupted: boolean | undefined
  Object.defineProperty(entries.at(-1), 'record', {
    get: () => {
      wasInterrupted ??= isInterrupted
      return undefined
    },
    set: () => {},
  })
  setImmediate(() => (isInterrupted = true))
  const { header, bytes } = await encodeEntries(entries)
  expect(wasInterrupted).toBe(true)
  expect(header).toMatchObject({ from: 1, to: 5_000, times: [START_MS + 1_000, START_MS + 5_000_000] })
  const [frame] = await Array.fromAsync(readFrames(Readable.from([bytes])))
  const unpacked = [...unpackEntries(await contentOf(frame!))]
  expect(unpacked.map(({ index }) => index)).toEqual(range(1, 5_000))
  expect(Buffer.from(unpacked.at(-1)!.data)).toEqual(Buffer.from(data))
})

test('archive - what a crash has left at its end is written again', async () => {
  const directory = temporary()
  const first = archiveIn({ directory })
  first.applied(entriesFrom(1, 5))
  await first.stop()
  const [name] = readdirSync(directory)
  for (const rest of ['{"kind":"log","from":6,"to":6,"bytes":9,"crc":1}\n12', '{"kind"', '\0\0\0\n\0']) {
    appendFileSync(join(directory, name!), rest)
    const archive = archiveIn({ directory })
    expect(await wayTo(archive, 5)).toEqual({ state: '', indexes: range(1, 5) })
    await archive.stop()
  }
  const last = archiveIn({ directory })
  last.applied(entriesFrom(3, 6))
  expect(await wayTo(last, 6)).toEqual({ state: '', indexes: range(1, 6) })
})

test('archive - after a gap, moments are restored from a new state', async () => {
  const archive = archiveIn({ now: () => START_MS })
  archive.applied(entriesFrom(1, 5))
  archive.applied(entriesFrom(9, 12))
  expect(await wayTo(archive, 5)).toMatchObject({ state: '' })
  expect(await wayTo(archive, 10)).toBeUndefined()
  archive.takeStates(stateAt(11))
  await expect.poll(() => wayTo(archive, 12)).toEqual({ state: 'state 11', indexes: range(9, 12) })
  expect(await wayTo(archive, 10)).toBeUndefined()
  expect(archive.status.spans).toMatchObject([
    { from: { index: 0 }, to: { index: 5 } },
    { from: { index: 11 }, to: { index: 12 } },
  ])
  // The entry of that time could be in the gap.
  expect(await archive.restorePointAt(START_MS + 8_000)).toBeUndefined()
  expect(await archive.restorePointAt(START_MS + 4_500)).toMatchObject({ index: 4 })
})

test('archive - finds the last entry of a time, and says if clocks went back', async () => {
  const archive = archiveIn()
  archive.applied(entriesFrom(1, 5))
  await archive.sync()
  archive.applied(entriesFrom(6, 8, { timeMs: START_MS + 3_500 }))
  expect(await archive.restorePointAt(START_MS)).toBeUndefined()
  expect(await archive.restorePointAt(START_MS + 2_000)).toEqual({ index: 2, timeMs: START_MS + 2_000 })
  expect(await archive.restorePointAt(START_MS + 4_000)).toEqual({
    ...{ index: 8, timeMs: START_MS + 3_500 },
    laterBefore: { index: 5, timeMs: START_MS + 5_000 },
  })
  expect(await archive.restorePointAt(START_MS + DAY_MS)).toEqual({ index: 8, timeMs: START_MS + 3_500 })
})

test('archive - drops what is older than wanted, once a newer state leads to the rest', {
  tags: 'ci',
}, async () => {
  let nowMs = START_MS
  const directory = temporary()
  const archive = archiveIn({ directory, now: () => nowMs })
  archive.takeStates(stateAt(6))
  archive.applied(entriesFrom(1, 5))
  await archive.sync()
  nowMs += 4 * DAY_MS
  archive.applied([entryOf(6, { timeMs: nowMs })]) // half of the time has passed
  await expect.poll(() => readdirSync(directory)).toContain('base-000000000006')
  expect(await wayTo(archive, 4)).toBeDefined()
  nowMs += 7 * DAY_MS + 1
  await archive.sync()
  archive.applied(entriesFrom(7, 7, { timeMs: nowMs }))
  await archive.sync()
  expect(await wayTo(archive, 4)).toBeUndefined()
  expect(await wayTo(archive, 7)).toMatchObject({ state: 'state 6', indexes: [7] })
})

test('archive - stays within its share of the disk if a state does not fit, and says so', {
  tags: 'release',
}, async () => {
  const MB = 1024 * 1024
  let [nowMs, index, stateBytes] = [START_MS, 0, 30 * MB]
  const archive = archiveIn({ now: () => nowMs, bytesMax: 40 * MB })
  archive.takeStates(async () => ({ index, chunks: Readable.from([randomBytes(stateBytes)]), release() {} }))
  const write = async (): Promise<void> => {
    archive.applied([entryOf(++index, { sql: randomBytes(8 * MB).toString('base64') })])
    await archive.sync()
  }
  while (index < 6) await write()
  await expect.poll(() => archive.status.problem).toContain('database.archive_disk')
  while (index < 16) {
    await write()
    expect(archive.status.bytes).toBeLessThan(40 * MB)
  }
  expect(archive.status).toMatchObject({ spans: [], problem: expect.stringContaining('archive_disk') })

  stateBytes = MB
  nowMs += DAY_MS
  await write()
  await expect.poll(() => archive.status.problem).toBeUndefined()
  await write()
  expect(await wayTo(archive, 18)).toMatchObject({ indexes: [18] })
})

test('archive - small parts are put together when a file is complete', { tags: 'ci' }, async () => {
  const directory = temporary()
  const archive = archiveIn({ directory })
  for (let index = 1; index <= 1_002; index++) {
    archive.applied([entryOf(index)])
    await archive.restorePointAt(0) // writes it
  }
  const files = readdirSync(directory).sort()
  expect(files).toHaveLength(2)
  const perEntry = statSync(join(directory, files[0]!)).size / 1_000
  expect(perEntry).toBeLessThan(30)
  expect((await wayTo(archive, 1_002))?.indexes).toEqual(range(1, 1_002))
})

test('archive - nothing of another log stays in it', async () => {
  const directory = temporary()
  const ours = archiveIn({ directory })
  ours.applied(entriesFrom(1, 5))
  await ours.stop()
  // Somebody has replaced the data of the node.
  const replaced = archiveIn({ directory })
  replaced.applied(entriesFrom(1, 6, { term: 2 }))
  expect((await wayTo(replaced, 6))?.indexes).toEqual(range(1, 6))
  await replaced.stop()
  const others = archiveIn({ directory, cluster: 'd' })
  expect(await wayTo(others, 3)).toBeUndefined()
  expect(readdirSync(directory)).toEqual([])
})

test('archive - a disk that fails costs the past, and nothing else', async () => {
  const archive = archiveIn({ directory: '/dev/null/archive' })
  archive.applied(entriesFrom(1, 5))
  await archive.sync()
  expect(archive.status).toMatchObject({ spans: [], problem: expect.stringContaining('/dev/null') })
})

test('archive - gets what was applied, and what the log has from before its snapshot', () => {
  const seen: number[] = []
  const archive = {
    applied: (entries: readonly Entry[]) => void seen.push(...entries.map(({ index }) => index)),
    sync: async () => {},
    restored: () => {},
  }
  const snapshot = { index: 4 } as never // nothing else is read
  archiveStored(archive, { hardState: undefined, snapshot, entries: entriesFrom(2, 7) })
  expect(seen).toEqual([2, 3, 4])
  const machine = {
    apply: (entries: readonly Entry[], done: (error: Error | undefined, results: unknown[]) => void) =>
      done(entries[0]?.index === 9 ? new Error('broken') : undefined, []),
  }
  const archived = archivedMachine(machine as never, archive)
  archived.apply(entriesFrom(5, 6), () => {})
  archived.apply(entriesFrom(9, 9), () => {})
  expect(seen).toEqual([2, 3, 4, 5, 6])
})

test('archive - gets all that the last process had applied, even if it cannot be applied again', () => {
  const through = (applied: { index: number; term: number }) => {
    const seen: Entry[] = []
    const stored = { hardState: undefined, snapshot: undefined, entries: entriesFrom(1, 7) }
    archiveStored({ applied: (entries) => void seen.push(...entries) }, stored, applied)
    return seen.length
  }
  expect([through({ index: 6, term: 1 }), through({ index: 6, term: 2 })]).toEqual([6, 0])
})

test('archive - entries that a restart applies again in the same batch are written once', async () => {
  const { archive } = await threeFrames()
  archive.applied(entriesFrom(1, 11)) // from the stored log
  archive.applied(entriesFrom(1, 14)) // its replay, and new ones
  await archive.sync()
  await archive.scrub(new AbortController().signal)
  expect(archive.status.problem).toBeUndefined()
  expect(await wayTo(archive, 14)).toEqual({ state: '', indexes: range(1, 14) })
})

function flip(path: string, at: number): void {
  const bytes = readFileSync(path)
  bytes[at] = (bytes.at(at) as number) ^ 1
  writeFileSync(path, bytes)
}

/** Entries 1 to 9, in three frames. */
async function threeFrames() {
  const directory = temporary()
  const archive = archiveIn({ directory, now: () => START_MS + 5 * DAY_MS })
  for (const from of [1, 4, 7]) {
    archive.applied(entriesFrom(from, from + 2))
    await archive.sync()
  }
  return { archive, directory, log: join(directory, 'log-000000000001') }
}

test('archive - no flipped bit of a file goes unnoticed, or changes what is read', async () => {
  const bytes = readFileSync((await threeFrames()).log)
  const read = async (file: Buffer) =>
    (await Array.fromAsync(readFrames(Readable.from([file])))).map(({ header, content }) =>
      JSON.stringify([Object.values(header), content]),
    )
  const intact = await read(bytes)
  for (let at = 0; at < bytes.length; at++) {
    const flipped = Buffer.from(bytes)
    flipped[at] = (bytes[at] as number) ^ 1
    const found = await read(flipped).catch(({ code }) => code)
    if (found !== 'ARCHIVE_DAMAGED') expect(found).toEqual(intact)
  }
})

test.each<[string, (archive: Archive) => Promise<unknown>]>([
  ['the scrub', (archive) => archive.scrub(new AbortController().signal)],
  ['a restore', (archive) => wayTo(archive, 9)],
  ['the search for a time', (archive) => archive.restorePointAt(START_MS + 8_000)],
])('archive - a corrupt frame that %s finds is no longer promised', async (_, find) => {
  const { archive, log } = await threeFrames()
  flip(log, statSync(log).size - 3)
  await find(archive)
  expect(archive.status).toMatchObject({
    spans: [{ from: { index: 0 }, to: { index: 6 } }],
    problem: expect.stringContaining('log-000000000001 was corrupt'),
  })
  expect(await wayTo(archive, 6)).toEqual({ state: '', indexes: range(1, 6) })
  expect(await wayTo(archive, 7)).toBeUndefined()
  // The last intact entry must not pass for the state at a later time.
  expect(await archive.restorePointAt(START_MS + 8_000)).toBeUndefined()
  archive.takeStates(stateAt(9))
  await expect.poll(() => wayTo(archive, 9)).toEqual({ state: 'state 9', indexes: [] })
})

test.each<[string, (archive: Archive, base: string) => unknown]>([
  ['is corrupt', (archive, base) => [flip(base, statSync(base).size - 3), wayTo(archive, 10)][1]],
  ['was deleted', (archive, base) => [rmSync(base), wayTo(archive, 10)][1]],
  ['comes from a wrong state', (archive) => archive.distrustBases()],
])('archive - if a base %s, restores start from an earlier one', async (_, spoil) => {
  const { archive, directory } = await threeFrames()
  archive.takeStates(stateAt(9)) // the entries are older than half of the retention
  await expect.poll(() => archive.newestBase).toBeDefined()
  archive.takeStates(() => Promise.reject(new Error('no more')))
  archive.applied(entriesFrom(10, 10))
  await archive.sync()
  await spoil(archive, join(directory, 'base-000000000009'))
  expect(await wayTo(archive, 10)).toEqual({ state: '', indexes: range(1, 10) })
})

test('archive - takes no base of a wrong state until a snapshot has replaced it, nor while it is diverged', async () => {
  const archive = archiveIn()
  let isDiverged = false
  archive.applied(entriesFrom(5, 9))
  archive.takeStates(stateAt(9), () => isDiverged)
  const base = () => archive.renew(9).then(() => archive.newestBase?.base.index)
  const restore = (error?: Error) => {
    const machine = { restore: (_: unknown, done: (error?: Error) => void) => done(error) }
    archivedMachine(machine as never, archive).restore({} as never, () => {})
  }
  expect(await base()).toBe(9)
  archive.distrustBases()
  restore(new Error('the snapshot is corrupt'))
  expect(await base()).toBeUndefined()
  isDiverged = true
  restore()
  expect(await base()).toBeUndefined()
  isDiverged = false
  expect(await base()).toBe(9)
})

test('archive - counts entries as its backlog until they are written', async () => {
  const archive = archiveIn()
  await archive.sync()
  const entries = entriesFrom(1, 3, { size: 1_000 })
  const bytes = entries.reduce((sum, { data }) => sum + data.byteLength, 0)
  const { append } = ArchiveStore.prototype
  let whileWriting = 0
  vi.spyOn(ArchiveStore.prototype, 'append').mockImplementationOnce(function (batch) {
    whileWriting = archive.backlogBytes
    return append.call(this, batch)
  })
  archive.applied(entries)
  const before = archive.backlogBytes
  await archive.sync()
  expect([before, whileWriting, archive.backlogBytes]).toEqual([bytes, bytes, 0])
})

test('archive - has no backlog while it cannot be opened', async () => {
  const directory = join(temporary(), 'file')
  writeFileSync(directory, '')
  const archive = archiveIn({ directory })
  archive.applied(entriesFrom(1, 3))
  await archive.sync()
  expect(archive.status.problem).toBeDefined()
  expect(archive.backlogBytes).toBe(0)
})
