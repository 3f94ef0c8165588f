import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { generateIdentity, identityToRecipient } from 'age-encryption'
import { describe, expect, test, vi } from 'vitest'
import type { Checkup } from '../../../../src/api/index.ts'
import { ArchiveLog } from '../../../../src/backup/pitr/archive-log.ts'
import { Catalog } from '../../../../src/backup/pitr/catalog.ts'
import { openOffSiteArchive } from '../../../../src/backup/pitr/off-site-archive.ts'
import { DirectoryStore } from '../../../../src/backup/stores/directory.ts'
import type { Entry } from '../../../../src/raft/index.ts'
import { s3Error } from '../stores/fake-s3.ts'
import {
  type ArchiveOptions,
  archiveIn,
  DAY_MS,
  entriesFrom,
  START_MS,
  stateAt,
  temporary,
} from './fake-archive.ts'
import { bucket, copyOf, logOf, opened, restored, signal } from './fake-off-site.ts'

/** An archive with these entries, which can take a base snapshot of the last entry that it was given. */
function nodeWith(entries: readonly Entry[], options: ArchiveOptions = {}) {
  const archive = archiveIn({ now: () => START_MS, ...options })
  let last = 0
  const write = (more: readonly Entry[]): void => {
    last = more.at(-1)?.index ?? last
    archive.applied(more)
  }
  write(entries)
  archive.takeStates(() => stateAt(last)())
  return Object.assign(archive, { write })
}

const noop = (index: number, term: number): Entry => ({
  index,
  term,
  kind: 'noop',
  data: new Uint8Array(),
  config: undefined,
})
const catalogIn = (directory: string) => JSON.parse(readFileSync(join(directory, 'catalog.json'), 'utf8'))
const filesIn = (directory: string, kind: string) =>
  readdirSync(directory).filter((name) => name.startsWith(kind))
const timelinesIn = async (directory: string) => (await opened(directory)).timelines.map(({ id }) => id)

/** Rewrites the catalog in the format of versions up to 0.1.0, which had no list object. */
async function toVersion1(directory: string, without: readonly string[]) {
  const catalog = new Catalog(new DirectoryStore(directory))
  await catalog.read(new AbortController().signal)
  const [timeline] = catalog.timelines
  const logs = timeline.logs.map(({ parts, ...log }) => log)
  const fields = Object.entries({ version: 1, ...timeline, logs }).filter(([name]) => !without.includes(name))
  writeFileSync(join(directory, 'catalog.json'), JSON.stringify(Object.fromEntries(fields)))
}

describe('archive copy', { tags: 'ci' }, () => {
  test('grows with the archive, and the next leader continues it', async () => {
    const directory = temporary()
    const archive = nodeWith(entriesFrom(1, 5))
    const copy = copyOf(archive, directory)
    await copy.look()
    archive.write([...entriesFrom(6, 7), noop(8, 2)])
    await copy.look()
    expect(copy.status).toMatchObject({ problem: undefined, behindMs: 0 })
    expect(await restored(directory, { index: 7 })).toEqual({ state: '', log: logOf(entriesFrom(1, 7)) })

    const all = [...entriesFrom(1, 7), noop(8, 2), ...entriesFrom(9, 9, { term: 2 })]
    await copyOf(nodeWith(all), directory).look()
    expect(await restored(directory)).toEqual({ state: '', log: logOf(all) })
    expect(await timelinesIn(directory)).toEqual([1])
    for (const name of filesIn(directory, 'log'))
      expect(readFileSync(join(directory, name), 'latin1')).toMatch(/^age-encryption/)
    const stranger = await openOffSiteArchive(
      directory,
      {},
      { directory: temporary(), key: 'another', signal },
    )
    await expect(stranger.openThrough(9)).rejects.toMatchObject({ code: 'BACKUP_KEY_INVALID' })
  })

  // Indexes, terms and times are the same on both sides, and so is the last entry of the first.
  const old = [...entriesFrom(1, 3), ...entriesFrom(4, 6, { sql: 'old' }), noop(7, 1)]
  const longer = [
    ...entriesFrom(1, 3),
    ...entriesFrom(4, 6, { sql: 'new' }),
    noop(7, 1),
    ...entriesFrom(8, 9),
  ]
  test.each([
    ['a recovery', longer, { cluster: 'recovered', ancestors: ['c'] }, undefined],
    ['data directories that were rolled back', longer, {}, [1]],
    ['a rollback that has not reached the old end', longer.slice(0, 5), {}, [1]],
    ['a leader that cannot prove its history', entriesFrom(20, 22), {}, undefined],
    ['a take-over', longer.slice(0, 2), { cluster: 'other' }, undefined],
  ])('%s starts a timeline, and the old one stays', async (_, entries, options, stranded) => {
    const directory = temporary()
    await copyOf(nodeWith(old), directory).look()
    const archive = nodeWith(entries, options)
    const copy = copyOf(archive, directory, { takeOver: 'c' })
    await copy.look()
    expect(copy.status.stranded).toEqual(stranded)
    const end = entries.at(-1)!.index
    // The next leader knows the new timeline although it has no entries yet.
    const more = entriesFrom(end + 1, end + 2, { sql: 'more' })
    await copyOf(nodeWith([...entries, ...more], options), directory).look()
    expect(await timelinesIn(directory)).toEqual([1, 2])
    expect(await restored(directory)).toEqual({ state: `state ${end}`, log: logOf(more) })
    expect(await restored(directory, { timeline: 1 })).toEqual({ state: '', log: logOf(old) })
  })

  test('two halves that keep running keep a timeline each, and say so', async () => {
    const directory = temporary()
    const halves = ['a', 'b'].map((sql) => {
      const archive = nodeWith(entriesFrom(1, 3))
      return { sql, archive, copy: copyOf(archive, directory) }
    })
    for (let index = 4; index <= 7; index++) {
      for (const { sql, archive, copy } of halves) {
        archive.write(entriesFrom(index, index, { sql }))
        await copy.look()
      }
    }
    const a = [...entriesFrom(1, 3), ...entriesFrom(4, 7, { sql: 'a' })]
    expect(await restored(directory, { timeline: 1 })).toEqual({ state: '', log: logOf(a) })
    const b = entriesFrom(5, 7, { sql: 'b' })
    expect(await restored(directory, { timeline: 2 })).toEqual({ state: 'state 4', log: logOf(b) })
    for (const { copy } of halves) expect(copy.status?.problem).toContain('two clusters with the same id')
    // The half that was there first has lost nothing.
    await halves[0].copy.look()
    expect(halves[0].copy.status.stranded).toBeUndefined()
  })

  test.each(['secret', 'recipients'])(
    'a change of %s starts a timeline that the new key opens',
    async (kind) => {
      const directory = temporary()
      await copyOf(nodeWith(entriesFrom(1, 5)), directory).look()
      const key = kind === 'secret' ? 'another secret' : await generateIdentity()
      const lock = kind === 'secret' ? { passphrase: key } : { recipients: [await identityToRecipient(key)] }
      for (const end of [7, 8])
        await copyOf(nodeWith(entriesFrom(1, end)), directory, { lock: () => lock }).look()
      expect(await restored(directory, { key })).toEqual({ state: 'state 7', log: logOf(entriesFrom(8, 8)) })
      expect(await restored(directory, { timeline: 1 })).toEqual({ state: '', log: logOf(entriesFrom(1, 5)) })

      // A voter that still has the old key is no rival.
      const old = copyOf(nodeWith(entriesFrom(1, 9)), directory)
      await old.look()
      expect(old.status?.problem).toBeUndefined()
      expect(await restored(directory)).toEqual({ state: '', log: logOf(entriesFrom(1, 9)) })
    },
  )

  test('the base snapshot of a diverged leader is replaced once, by a member that is not diverged', async () => {
    const directory = temporary()
    await copyOf(nodeWith(entriesFrom(20, 22)), directory).look()
    const diverged = () => ['n1', 'n2']
    await copyOf(nodeWith(entriesFrom(20, 23)), directory, { diverged, selfId: 'n2' }).look()
    expect((await restored(directory)).state).toBe('state 22')
    for (const end of [24, 25])
      await copyOf(nodeWith(entriesFrom(20, end)), directory, { diverged, selfId: 'n3' }).look()
    expect(await restored(directory)).toEqual({ state: 'state 24', log: logOf(entriesFrom(25, 25)) })
  })

  test('an emptied destination is filled again, without any write', async () => {
    const directory = temporary()
    const copy = copyOf(nodeWith(entriesFrom(1, 5)), directory)
    await copy.look()
    for (const name of readdirSync(directory)) rmSync(join(directory, name))
    await copy.look()
    expect(await restored(directory)).toEqual({ state: '', log: logOf(entriesFrom(1, 5)) })
  })

  test.each(['log', 'base', 'list'])('a missing %s file is made up for', async (kind) => {
    const directory = temporary()
    const archive = nodeWith(entriesFrom(20, 22))
    const copy = copyOf(archive, directory)
    await copy.look()
    archive.write(entriesFrom(23, 24))
    await copy.look()
    for (const name of filesIn(directory, kind)) rmSync(join(directory, name))
    for (let looks = 0; looks < 3; looks++) await copy.look()
    const { state, log } = await restored(directory)
    expect(Number(state.split(' ')[1]) + log.length).toBe(24)
  })

  test('without writes, files are renewed before a bucket rule deletes them, and old ones expire', async () => {
    const directory = temporary()
    let nowMs = START_MS
    const now = () => nowMs
    const local = temporary()
    const archive = nodeWith(entriesFrom(1, 5), { now, directory: local })
    const copy = copyOf(archive, directory, { now })
    const storedMs = new Map<string, number>()
    for (let day = 0; day <= 30; day++, nowMs += DAY_MS) {
      await archive.upkeep()
      await copy.look()
      for (const name of readdirSync(directory)) {
        if (!storedMs.has(name)) storedMs.set(name, nowMs)
        if (name !== 'catalog.json') expect(nowMs - storedMs.get(name)!).toBeLessThan(14 * DAY_MS)
      }
      const isKept = day <= 7
      if (!isKept && day < 12) continue
      for (const store of [directory, local]) expect(filesIn(store, 'log').length > 0).toBe(isKept)
    }
    expect(await restored(directory)).toEqual({ state: 'state 5', log: [] })
    // The time before the first write after that is a restore point, too.
    archive.write(entriesFrom(6, 6, { timeMs: nowMs }))
    await copy.look()
    expect(await (await opened(directory)).restorePointAt(nowMs - 1)).toMatchObject({ index: 5 })
    expect(await archive.restorePointAt(nowMs - 1)).toMatchObject({ index: 5 })
  })
})

test.each([
  ['continued by the same history', entriesFrom(1, 7), [1]],
  ['not continued by another', entriesFrom(1, 7, { timeMs: START_MS }), [1, 2]],
])('archive copy - a catalog without timelines is %s', async (_, entries, timelines) => {
  const directory = temporary()
  await copyOf(nodeWith(entriesFrom(1, 5)), directory).look()
  await toVersion1(directory, ['id', 'keyId', 'mark', 'sinceMs'])
  await copyOf(nodeWith(entries), directory).look()
  expect(await timelinesIn(directory)).toEqual(timelines)
  expect(await restored(directory, { index: 4 })).toEqual({ state: '', log: logOf(entriesFrom(1, 4)) })
  // It may have been spliced.
  expect(await restored(directory)).toEqual({ state: 'state 7', log: [] })
})

test.each(['log', 'base'])('archive copy - a corrupt local %s file is not uploaded', async (kind) => {
  const [directory, local] = [temporary(), temporary()]
  const archive = nodeWith(entriesFrom(kind === 'log' ? 1 : 3, 5), { directory: local })
  await archive.renew(0)
  const path = join(local, filesIn(local, kind)[0]!)
  const content = readFileSync(path)
  content[content.length - 1]! ^= 1
  writeFileSync(path, content)
  const copy = copyOf(archive, directory)
  for (let looks = 0; looks < 2; looks++) await copy.look()
  expect(await restored(directory)).toEqual({ state: 'state 5', log: [] })
})

test('archive copy - a time is looked up in the timeline that was the newest then', async () => {
  const directory = temporary()
  await copyOf(nodeWith(entriesFrom(1, 9)), directory).look()
  const now = () => START_MS + 60_000
  const archive = nodeWith(entriesFrom(1, 3), { now })
  const copy = copyOf(archive, directory, { now })
  await copy.look()
  archive.write(entriesFrom(4, 6, { timeMs: START_MS + 70_000 }))
  await copy.look()
  const at = async (seconds: number, timeline?: number) => {
    const copied = await opened(directory, timeline)
    const { index } = await copied.restorePointAt(START_MS + seconds * 1_000)
    await (await copied.openThrough(index)).close()
    return [copied.timeline, index]
  }
  expect([await at(5), await at(65), await at(80), await at(80, 1)]).toEqual([
    [1, 5],
    [2, 3],
    [2, 6],
    [1, 9],
  ])
  await expect(at(5, 2)).rejects.toThrow('does not have that time in timeline 2')
  await expect(opened(directory, 3)).rejects.toThrow('has no timeline 3, only 1, 2')
})

test('archive copy - that of another cluster stays the default until a cluster with data takes over, and never expires', async () => {
  const directory = temporary()
  await copyOf(nodeWith(entriesFrom(1, 5), { cluster: 'theirs' }), directory).look()
  let nowMs = START_MS
  const ours = nodeWith(entriesFrom(1, 3))
  const copy = copyOf(ours, directory)
  await copy.look()
  expect(copy.status?.problem).toMatch(/first restore it.*--take-over theirs/)
  let hasData = false
  const taking = copyOf(ours, directory, { takeOver: 'theirs', hasData: () => hasData, now: () => nowMs })
  await taking.look()
  expect(await timelinesIn(directory)).toEqual([1])
  hasData = true
  await taking.look()
  nowMs += 100 * DAY_MS
  await taking.look()
  expect(await restored(directory)).toEqual({ state: 'state 3', log: [] })
  await copyOf(ours.about.cluster, directory, { keepMs: 0 }).look()
  expect(await restored(directory)).toEqual({ state: '', log: logOf(entriesFrom(1, 5)) })
})

test('archive copy - writes that the cluster has lost stay until they are given up', async () => {
  const directory = temporary()
  await copyOf(nodeWith(entriesFrom(1, 9)), directory).look()
  let nowMs = START_MS
  const now = () => nowMs
  const archive = nodeWith(entriesFrom(1, 3), { now })
  await copyOf(archive, directory, { now }).look()
  await expect((await opened(directory)).giveUp(2)).rejects.toThrow('no stranded timeline 2')

  const nextLeader = copyOf(archive, directory, { now })
  nowMs += 100 * DAY_MS
  await nextLeader.look()
  expect(nextLeader.status).toMatchObject({ stranded: [1], problem: undefined })
  expect(await restored(directory, { timeline: 1 })).toEqual({ state: '', log: logOf(entriesFrom(1, 9)) })

  await (await opened(directory)).giveUp(1)
  for (const timelines of [[1, 2], [1, 2], [2]]) {
    await nextLeader.look()
    expect(nextLeader.status.stranded).toBeUndefined()
    expect(await timelinesIn(directory)).toEqual(timelines)
    nowMs += 4 * DAY_MS
  }
  expect(filesIn(directory, 'given-up')).toEqual([])
})

test('archive copy - a loss is recorded before the next timeline has a base snapshot', async () => {
  const directory = temporary()
  await copyOf(nodeWith(entriesFrom(1, 9)), directory).look()
  const archive = nodeWith(entriesFrom(1, 3))
  archive.openBase = () => Promise.reject(new Error('no room'))
  await copyOf(archive, directory).look()
  const later = copyOf(nodeWith(entriesFrom(20, 22)), directory)
  await later.look()
  expect(later.status.stranded).toEqual([1])
})

test('archive copy - a reset to the end of an earlier timeline strands the later one', async () => {
  const directory = temporary()
  await copyOf(nodeWith(entriesFrom(1, 3)), directory).look()
  await copyOf(nodeWith(entriesFrom(20, 22)), directory).look()
  const copy = copyOf(nodeWith([...entriesFrom(1, 3), noop(4, 2)]), directory)
  await copy.look()
  expect((await opened(directory)).timelines).toMatchObject([{ id: 2, isStranded: true }, { id: 1 }])
})

test('archive copy - an abandoned timeline expires, and everything does with archive_keep 0', async () => {
  const directory = temporary()
  await copyOf(nodeWith(entriesFrom(1, 9)), directory).look()
  let nowMs = START_MS + 20 * DAY_MS
  const archive = nodeWith(entriesFrom(20, 22), { now: () => nowMs })
  const copy = copyOf(archive, directory, { now: () => nowMs })
  for (const timelines of [[1, 2], [1, 2], [2]]) {
    await copy.look()
    expect(await timelinesIn(directory)).toEqual(timelines)
    nowMs += 4 * DAY_MS
  }
  expect(filesIn(directory, 'log')).toEqual([])
  await copyOf(archive.about.cluster, directory, { keepMs: 0 }).look()
  expect(filesIn(directory, 'base')).toEqual([])
})

test('archive copy - stopping nodes upload their last entries, and one that lags changes nothing', async () => {
  const directory = temporary()
  const nodes = [20, 12, 17].map((end) => {
    const copy = copyOf(nodeWith(entriesFrom(1, end)), directory)
    copy.state.leads = false
    return copy
  })
  await Promise.all(nodes.map((copy) => copy.stop()))
  const late = copyOf(nodeWith(entriesFrom(1, 3)), directory)
  late.state.leads = false
  await late.stop()
  expect(await timelinesIn(directory)).toEqual([1])
  expect(await restored(directory)).toEqual({ state: '', log: logOf(entriesFrom(1, 20)) })
})

test('archive copy - a node whose own archive had another history starts a timeline when it finds out', async () => {
  const [directory, local] = [temporary(), temporary()]
  const first = nodeWith(entriesFrom(1, 6), { directory: local })
  await copyOf(first, directory).look()
  await first.stop()
  const archive = nodeWith(entriesFrom(1, 3), { directory: local })
  const copy = copyOf(archive, directory)
  await copy.look()
  archive.write(entriesFrom(4, 8, { sql: 'new' }))
  await copy.look()
  expect(await restored(directory)).toEqual({ state: 'state 8', log: [] })
  expect(await archive.openThrough(3)).toBeUndefined()
})

test('archive copy - a timeline whose key is not recorded gets a base snapshot, even after an interruption', async () => {
  const directory = temporary()
  await copyOf(nodeWith(entriesFrom(1, 5)), directory).look()
  await toVersion1(directory, ['keyId'])
  const lock = () => ({ passphrase: 'new' })
  await copyOf(nodeWith(entriesFrom(1, 6)), directory, { lock }).stop()
  await copyOf(nodeWith(entriesFrom(1, 7)), directory, { lock }).look()
  expect(await restored(directory, { key: 'new' })).toEqual({ state: 'state 7', log: [] })
})

test.each([
  ['another cluster, never', { cluster: 'other' }, 20, false],
  ['its own cluster, not at once', {}, 4, false],
  ['its own cluster, in the end', {}, 5, true],
])(
  'archive copy - a catalog whose list seems missing is replaced by %s',
  async (_, options, looks, isReplaced) => {
    const directory = temporary()
    await copyOf(nodeWith(entriesFrom(1, 5)), directory).look()
    const store = new DirectoryStore(directory)
    const versionOf = store.versionOf.bind(store)
    const { list } = catalogIn(directory)
    store.versionOf = async (name) => (name === list ? null : await versionOf(name))
    const copy = copyOf(nodeWith(entriesFrom(1, 2), options), store)
    for (let look = 0; look < looks; look++) await copy.look()
    expect((await restored(directory)).log).toHaveLength(isReplaced ? 2 : 5)
    expect(copy.status?.problem).toEqual(
      isReplaced ? undefined : expect.stringContaining('of cluster c is missing'),
    )
  },
)

test('archive copy - archive_keep 0 deletes only after finalize, and if every voter has it', async () => {
  const directory = temporary()
  const archive = nodeWith(entriesFrom(1, 5))
  await copyOf(archive, directory).look()
  let state = { found: {} as object | undefined }
  const checkups = async () =>
    [
      { id: 'n2', voter: true, found: state.found },
      { id: 'n3', voter: false, found: { archive: {} } },
    ] as Checkup[]
  const copy = copyOf(archive.about.cluster, directory, {
    keepMs: 0,
    checkups,
  })
  for (const [found, problem] of [
    [{ archive: {} }, 'do not respond: n2.'],
    [undefined, 'do not respond: n2.'],
  ] as const) {
    state = { found }
    await copy.look()
    expect(copy.status?.problem).toContain(problem)
    expect((await restored(directory)).log).toHaveLength(5)
  }
  state = { found: {} }
  await copy.look()
  expect([copy.status?.problem, filesIn(directory, 'log')]).toEqual([undefined, []])

  state = { found: { archive: {} } }
  for (let looks = 0; looks < 20; looks++) await copy.look()
  expect(copy.status?.problem).toContain('uploads nothing')
})

test('archive copy - nothing is written below the served feature levels, not even at a stop', async () => {
  const directory = temporary()
  const copy = copyOf(nodeWith(entriesFrom(1, 5)), directory, { isServed: () => false })
  await copy.look()
  await copy.stop()
  expect(readdirSync(directory)).toEqual([])
})

test('archive copy - a raise of the feature level is followed by a base snapshot', async () => {
  const directory = temporary()
  const archive = nodeWith(entriesFrom(1, 5))
  let raisedAt = 0
  const copy = copyOf(archive, directory, { raisedAt: () => raisedAt })
  await copy.look()
  archive.write(entriesFrom(6, 7))
  raisedAt = 6
  for (let looks = 0; looks < 3; looks++) await copy.look()
  expect(await restored(directory)).toEqual({ state: 'state 7', log: [] })
  expect(filesIn(directory, 'base')).toHaveLength(1)
})

test('archive copy - a time in the gap between two timelines needs --timeline', async () => {
  const directory = temporary()
  await copyOf(nodeWith(entriesFrom(1, 10)), directory).look()
  const now = () => START_MS + 100_000
  await copyOf(nodeWith(entriesFrom(90, 100), { now }), directory, { now }).look()
  const at = async (seconds: number, timeline?: number) =>
    (await (await opened(directory, timeline)).restorePointAt(START_MS + seconds * 1_000)).index
  await expect(at(80)).rejects.toThrow('timeline 1 ends at log entry 10, and timeline 2 starts at 100')
  expect([await at(10), await at(80, 1), await at(100)]).toEqual([10, 10, 100])
})

test.each([
  ['emptied', 0],
  ['cut in its header', 40],
  ['cut at its end', -5],
  ['deleted', undefined],
])(
  'archive copy - a restore names a file that was %s, and the last restore point before it',
  async (_, end) => {
    const directory = temporary()
    for (const last of [5, 8]) await copyOf(nodeWith(entriesFrom(1, last)), directory).look()
    const name = filesIn(directory, 'log').at(-1)!
    const path = join(directory, name)
    if (end === undefined) rmSync(path)
    else writeFileSync(path, readFileSync(path).subarray(0, end))
    const message = new RegExp(`${name} .*--timeline 1 --at 5$`)
    await expect(restored(directory)).rejects.toThrow(message)
    await expect((await opened(directory)).restorePointAt(START_MS + 7_000)).rejects.toThrow(message)
    expect((await restored(directory, { index: 5 })).log).toHaveLength(5)
  },
)

test('archive copy - files whose deletion was refused are deleted later', async () => {
  const directory = temporary()
  const store = new DirectoryStore(directory)
  const archive = nodeWith(entriesFrom(1, 5))
  const copy = copyOf(archive, store)
  const renew = async (index: number) => {
    archive.write(entriesFrom(index, index))
    for (const name of filesIn(directory, 'base')) rmSync(join(directory, name))
    for (const name of filesIn(directory, 'log')) rmSync(join(directory, name))
    for (let looks = 0; looks < 4; looks++) await copy.look()
  }
  await copy.look()
  const remove = store.remove.bind(store)
  store.remove = async () => false
  await renew(6)
  expect(filesIn(directory, 'list').length).toBeGreaterThan(1)
  expect(copy.status?.cannotDelete).toBe(true)
  store.remove = remove
  await renew(7)
  expect(filesIn(directory, 'list')).toEqual([catalogIn(directory).list])
  expect(copy.status?.cannotDelete).toBeUndefined()
})

test('archive copy - a restore from a bucket names a corrupt object, too', { tags: 'ci' }, async () => {
  const { source, store } = await bucket()
  for (const last of [5, 8]) await copyOf(nodeWith(entriesFrom(1, last)), store()).look()
  const catalog = new Catalog(store())
  await catalog.read(signal)
  const { name } = catalog.timelines[0]!.logs.at(-1)!
  await store().write(name, [Buffer.from('age')], signal)
  await expect(restored(source)).rejects.toThrow(new RegExp(`${name} .* is corrupt .*--at 5$`))
})

test('archive copy - a slow base snapshot does not hide a missing file, and is deleted if the lead ends first', {
  tags: 'ci',
}, async () => {
  const directory = temporary()
  const store = new DirectoryStore(directory)
  let nowMs = START_MS
  const copy = copyOf(nodeWith(entriesFrom(1, 2)), store, { now: () => nowMs })
  await copy.look()
  const write = store.write.bind(store)
  store.write = async (name, chunks, signal, expected) => {
    const version = await write(name, chunks, signal, expected)
    if (name.startsWith('base')) await once(signal, 'abort')
    return version
  }
  rmSync(join(directory, filesIn(directory, 'log')[0]))
  while (filesIn(directory, 'base').length === 0) await copy.look()
  nowMs += 60_000
  await copy.look()
  expect(copy.status.behindMs).toBe(60_000)
  copy.state.leads = false
  await copy.look()
  expect(filesIn(directory, 'base')).toEqual([])
})

test('archive copy - nodes that stop together leave no file outside the catalog', async () => {
  const directory = temporary()
  await copyOf(nodeWith(entriesFrom(1, 1)), directory).look()
  await Promise.all([1, 2, 3].map(() => copyOf(nodeWith(entriesFrom(1, 3)), directory).stop()))
  expect(filesIn(directory, 'log')).toHaveLength(2)
})

test('archive copy - a rotation of the secret starts a timeline, also under the same leader', async () => {
  const [directory, archive] = [temporary(), nodeWith(entriesFrom(1, 5))]
  let passphrase = 'old'
  const copy = copyOf(archive, directory, { lock: () => ({ passphrase }) })
  await copy.look()
  passphrase = 'new'
  archive.write(entriesFrom(6, 7))
  await copy.look()
  expect(await restored(directory, { key: 'new' })).toEqual({ state: 'state 7', log: [] })
  expect(await restored(directory, { key: 'old', timeline: 1 })).toEqual({
    state: '',
    log: logOf(entriesFrom(1, 5)),
  })
})

test('archive copy - entries that follow a base snapshot outlast its upload, beyond the local quota', async () => {
  const [directory, local] = [temporary(), temporary()]
  const archive = nodeWith(entriesFrom(20, 22), { bytesMax: 100, directory: local })
  await archive.renew(22)
  expect(archive.status.problem).toContain('archive_disk')
  const store = new DirectoryStore(directory)
  const write = store.write.bind(store)
  store.write = async (name, ...rest) => {
    for (const entry of name.startsWith('base') ? entriesFrom(23, 25) : []) {
      archive.write([entry])
      await archive.erase(0).catch(() => {}) // ends the log file
    }
    return await write(name, ...rest)
  }
  const copy = copyOf(archive, store)
  await copy.look()
  expect(copy.status).toMatchObject({ problem: undefined, behindMs: 0 })
  expect(await restored(directory)).toEqual({ state: 'state 22', log: logOf(entriesFrom(23, 25)) })
  expect(filesIn(local, 'log').length).toBeGreaterThan(1)
  await archive.upkeep()
  expect(filesIn(local, 'log')).toHaveLength(1)
})

test('archive copy - the last entries are uploaded even if the local archive could not write them', async () => {
  const directory = temporary()
  const archive = nodeWith(entriesFrom(1, 5))
  const copy = copyOf(archive, directory)
  await copy.look()
  using _ = vi.spyOn(ArchiveLog.prototype, 'append').mockRejectedValue(new Error('ENOSPC'))
  archive.write(entriesFrom(6, 7))
  await copy.look()
  expect(await restored(directory)).toEqual({ state: 'state 7', log: [] })
})

test('archive copy - a failed upload of the state releases it, stores nothing, and is retried by the next poll', {
  tags: 'ci',
}, async () => {
  const s3 = await bucket()
  const archive = nodeWith(entriesFrom(20, 22), { bytesMax: 100 })
  await archive.renew(22)
  let [held, isReadable] = [0, true]
  archive.takeStates(async () => {
    held++
    const chunks = async function* () {
      for (let mib = 0; mib < 10; mib++) yield randomBytes(2 ** 20)
      if (!isReadable) throw new Error('a page is corrupt')
    }
    return { index: 22, chunks: chunks(), release: () => held-- }
  })
  const copy = copyOf(archive, s3.store())
  const look = async () => {
    await copy.look()
    const bases = [...s3.objects.keys()].filter((key) => key.includes('/base-')).length
    return { held, bases, problem: copy.status?.problem }
  }
  s3.rules.intercept = ({ key }) => (key.includes('/base-') ? s3Error(403, 'QuotaExceeded') : undefined)
  expect(await look()).toEqual({ held: 0, bases: 0, problem: expect.stringContaining('QuotaExceeded') })
  s3.rules.intercept = undefined
  isReadable = false
  expect(await look()).toEqual({ held: 0, bases: 0, problem: 'a page is corrupt' })
  isReadable = true
  expect(await look()).toEqual({ held: 0, bases: 1, problem: undefined })
})
