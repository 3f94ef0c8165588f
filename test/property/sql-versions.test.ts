/** Files that other threads read while they are written, compared with plain copies. */
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { BlockFile, type FileChange } from '../../src/sql/pages/block-file.ts'
import type { FileSnapshot } from '../../src/sql/pages/file-snapshot.ts'
import { FileView } from '../../src/sql/pages/file-view.ts'
import { PageStore } from '../../src/sql/pages/page-store.ts'
import { Pages, type PagesChange } from '../../src/sql/pages/pages.ts'
import { runs } from '../runs.ts'
import { TestDisk } from '../unit/sql/test-disk.ts'

const READERS = 3
const FILES = 2
const PAGE = 4096

interface Change {
  readonly pages: PagesChange | undefined
  /** By the number of the file. */
  readonly files: readonly (FileChange | undefined)[]
}

/** A reader that follows the files, and sometimes stays at a version. */
interface Reader {
  readonly pages: Pages
  readonly views: FileView[]
  readonly backlog: Change[]
  /** The version where it stays, and the contents of the files at that time. */
  at: { readonly version: number; readonly expected: readonly Buffer[] } | undefined
}

const offset = fc.oneof(fc.integer({ min: 0, max: 200_000 }), fc.constantFrom(0, 4095, 4096, 8192, 32_768))
const operation = fc.oneof(
  ...(
    [
      ['write', 4, offset],
      ['page', 3, fc.nat(40)],
      ['fill', 1, fc.constant(0)],
      ['truncate', 1, offset],
      ['replace', 1, fc.constant(0)],
      ['copy', 2, fc.constant(0)],
      ['shorten', 3, fc.nat(3)],
      ['revert', 2, fc.nat(40)],
      ['settle', 2, fc.nat(40)],
      ['publish', 4, fc.nat(3)],
      ['begin', 3, fc.nat(9)],
      ['end', 2, fc.nat(9)],
      ['churn', 1, fc.nat(40)],
      ['snapshot', 1, fc.constant(0)],
      ['release', 1, fc.nat(9)],
    ] as const
  ).map(([kind, weight, at]) => ({
    weight,
    arbitrary: fc.record({ kind: fc.constant(kind), at, n: fc.nat(50_000), file: fc.nat(FILES - 1) }),
  })),
)

interface Readable {
  readonly size: number
  read(target: Uint8Array, offset: number): number
}

function contentOf(file: Readable): Buffer {
  const bytes = new Uint8Array(file.size)
  file.read(bytes, 0)
  return Buffer.from(bytes)
}

/** Files with their writer and their readers. */
class World {
  readonly disk = new TestDisk()
  /** How many pages moved forward. */
  moved = 0
  readonly #store: PageStore
  readonly #files: BlockFile[]
  #models = Array.from({ length: FILES }, () => Buffer.alloc(0))
  /** The newest published version, which new readers get. */
  #newest = { version: 0, expected: this.#models }
  readonly #readers: Reader[]
  readonly #snapshots: { readonly snapshot: FileSnapshot; readonly expected: Buffer }[] = []

  constructor(cacheBytes?: number) {
    const disk = cacheBytes === undefined ? undefined : { file: this.disk, cacheBytes }
    this.#store = new PageStore({ shared: true, disk })
    this.#files = Array.from({ length: FILES }, () => new BlockFile(this.#store))
    this.#readers = Array.from({ length: READERS }, () => this.#newReader())
    this.#store.versions.readers = { newest: 0, inUse: [] }
  }

  #newReader(): Reader {
    const pages = new Pages(this.disk)
    const views = Array.from({ length: FILES }, () => new FileView(pages))
    return { pages, views, backlog: [], at: undefined }
  }

  run({ kind, at, n, file }: { kind: string; at: number; n: number; file: number }, byte: number): void {
    if (kind === 'write') this.write(file, at, n, byte)
    else if (kind === 'page') this.write(file, at * PAGE, PAGE, byte)
    else if (kind === 'fill') this.write(file, 0, 150 * PAGE, byte)
    else if (kind === 'truncate') {
      this.#files[file]?.truncate(at)
      this.#setModel(file, Buffer.from((this.#models[file] as Buffer).subarray(0, at)))
    } else if (kind === 'replace') {
      this.#files[file]?.discard()
      this.#files[file] = new BlockFile(this.#store)
      this.#setModel(file, Buffer.alloc(0))
    } else if (kind === 'copy') {
      const other = 1 - file
      this.#files[file]?.discard()
      this.#files[file] = (this.#files[other] as BlockFile).copy()
      this.#setModel(file, this.#models[other] as Buffer<ArrayBuffer>)
    } else if (kind === 'revert' || kind === 'settle') this.change(kind, { at, n, file }, byte)
    else if (kind === 'shorten') {
      this.#store.shrinkTo(at === 0 ? Number.POSITIVE_INFINITY : at)
      const budget = { left: n % 100, moved: 0 }
      for (const file of this.#files) file.moveForward(0, budget)
      this.moved += budget.moved
    } else if (kind === 'publish') this.publish(at > 0)
    else if (kind === 'churn') this.churn(file, at, byte)
    else if (kind === 'begin') this.begin(at)
    else if (kind === 'end') (this.#readers[at % READERS] as Reader).at = undefined
    else if (kind === 'snapshot') {
      const snapshot = (this.#files[file] as BlockFile).snapshot()
      this.#snapshots.push({ snapshot, expected: this.#models[file] as Buffer })
    } else this.#snapshots.splice(at % (this.#snapshots.length + 1), 1)[0]?.snapshot.release()
  }

  #setModel(file: number, model: Buffer<ArrayBuffer>): void {
    this.#models = this.#models.with(file, model)
  }

  write(file: number, at: number, length: number, byte: number): void {
    this.#files[file]?.write(new Uint8Array(length).fill(byte), at)
    const model = this.#models[file] as Buffer
    const grown = Buffer.alloc(Math.max(model.length, at + length))
    model.copy(grown)
    grown.fill(byte, at, at + length)
    this.#setModel(file, grown)
  }

  /** Changes a file in several ways, and undoes that or not. */
  change(
    end: 'revert' | 'settle',
    { at, n, file }: { readonly at: number; readonly n: number; readonly file: number },
    byte: number,
  ): void {
    const changed = this.#files[file] as BlockFile
    const before = this.#models[file] as Buffer<ArrayBuffer>
    changed.begin()
    this.write(file, at * PAGE, PAGE, byte)
    this.write(file, n, 2 * PAGE, byte + 1)
    this.run({ kind: 'truncate', at: n + at, n, file }, byte)
    this.write(file, at * PAGE, 100, byte + 2)
    changed[end]()
    if (end === 'revert') this.#setModel(file, before)
  }

  /** `isHeard`: whether the writer learns the current versions of its readers. */
  publish(isHeard: boolean): void {
    const files = this.#files.map((file) => file.takeChange())
    const pages = this.#store.takeChange()
    this.#newest = { version: this.#store.versions.publish(), expected: this.#models }
    for (const { backlog } of this.#readers) backlog.push({ pages, files })
    const inUse = this.#readers.flatMap(({ at }) => (at === undefined ? [] : [at.version]))
    if (isHeard) this.#store.versions.readers = { newest: this.#newest.version, inUse }
  }

  /** Publishes so many versions that unused slots are used again. */
  churn(file: number, at: number, byte: number): void {
    for (let round = 0; round < 100; round++) {
      for (let page = 0; page < 5; page++) this.write(file, ((at + 3 * page) % 40) * PAGE, PAGE, byte + round)
      this.publish(true)
    }
  }

  begin(number: number): void {
    const reader = this.#readers[number % READERS] as Reader
    if (reader.at !== undefined) return
    for (const { pages, files } of reader.backlog.splice(0)) {
      if (pages !== undefined) reader.pages.apply(pages)
      for (const [i, change] of files.entries()) {
        if (change?.isWhole === true) reader.views[i] = new FileView(reader.pages)
        if (change !== undefined) reader.views[i]?.apply(change)
      }
    }
    reader.at = this.#newest
  }

  /** Calls this with everything that can be read, and what it should contain. */
  each(compare: (file: Readable, expected: Buffer) => void): void {
    const check = (files: readonly Readable[], expected: readonly Buffer[]): void => {
      for (const [i, file] of files.entries()) compare(file, expected[i] as Buffer)
    }
    check(this.#files, this.#models)
    for (const { views, at } of this.#readers) if (at !== undefined) check(views, at.expected)
    for (const { snapshot, expected } of this.#snapshots) compare(snapshot, expected)
  }

  check(): void {
    this.each((file, expected) => expect(contentOf(file).equals(expected)).toBe(true))
  }

  /** Checks a reader that starts now. */
  checkNewcomer(): void {
    this.publish(true)
    this.begin(0)
    const newcomer = this.#newReader()
    const [reader] = this.#readers
    if (reader?.at === undefined) return
    newcomer.pages.apply(reader.pages.whole())
    for (const [i, view] of newcomer.views.entries()) {
      view.apply((reader.views[i] as FileView).whole())
      expect(contentOf(view).equals(reader.at.expected[i] as Buffer)).toBe(true)
    }
  }
}

const operations = fc.array(operation, { maxLength: 60, size: 'max' })
/** Only about one random run in four moves a page, so a few runs may move none. */
const MOVES_PAGES = [
  { kind: 'page', at: 14, n: 0, file: 0 },
  { kind: 'write', at: 0, n: 1, file: 1 },
  { kind: 'write', at: 4095, n: 49_154, file: 0 },
  { kind: 'publish', at: 0, n: 0, file: 0 },
  { kind: 'truncate', at: 1, n: 0, file: 0 },
  { kind: 'shorten', at: 1, n: 1, file: 0 },
  { kind: 'fill', at: 0, n: 0, file: 0 },
]

describe('sql versions', () => {
  for (const [where, cacheBytes] of [
    ['in memory', undefined],
    ['mostly on disk', 100_000],
    ['partly on disk', 150_000],
  ] as const) {
    it(`${where} - no version changes while somebody may read it, and each reader sees its own`, () => {
      let writes = 0
      let moved = 0
      fc.assert(
        fc.property(operations, (operations) => {
          const world = new World(cacheBytes)
          for (const [i, operation] of operations.entries()) {
            world.run(operation, i + 1)
            world.check()
          }
          world.checkNewcomer()
          writes += world.disk.writes
          moved += world.moved
        }),
        { numRuns: 1 + runs(60), examples: [[MOVES_PAGES]] },
      )
      expect(writes > 0).toBe(cacheBytes !== undefined)
      expect(moved).toBeGreaterThan(0)
    })
  }

  it('a disk that flips, loses or misplaces pages is noticed: nobody reads wrong bytes', () => {
    const fault = fc.constantFrom('flip', 'lose', 'misplace', undefined)
    let noticed = 0
    fc.assert(
      fc.property(operations, fc.array(fault, { minLength: 1 }), (operations, faults) => {
        const world = new World(100_000)
        world.disk.faults = [...faults]
        for (const [i, operation] of operations.entries()) {
          try {
            world.run(operation, i + 1)
          } catch {
            noticed++
            return // the engine does not go on after an error
          }
        }
        world.each((file, expected) => {
          try {
            expect(contentOf(file).equals(expected)).toBe(true)
          } catch (error) {
            if (!String(error).includes('the disk returns other bytes')) throw error
            noticed++
          }
        })
      }),
      { numRuns: 1 + runs(60), examples: [[MOVES_PAGES, ['flip']]] },
    )
    expect(noticed).toBeGreaterThan(0)
  })

  it('a version that is read for long keeps its contents, and sees nothing of later ones', () => {
    const store = new PageStore({ shared: true })
    const { versions } = store
    const file = new BlockFile(store)
    versions.readers = { newest: 0, inUse: [] }
    const page = new Uint8Array(PAGE)
    file.write(new Uint8Array(100 * PAGE), 0)
    const slabs = new Set<SharedArrayBuffer>()
    const note = (): void => {
      for (const { memory } of store.takeChange()?.slabs ?? []) if (memory) slabs.add(memory)
    }
    note()
    const pinned = versions.publish()
    for (let round = 0; round < 10_000; round++) {
      file.write(page.fill(round), (round % 100) * PAGE)
      note()
      versions.readers = { newest: versions.publish(), inUse: [pinned] }
    }
    const bytes = [...slabs].reduce((sum, { byteLength }) => sum + byteLength, 0)
    expect(bytes).toBeLessThan(4 * 100 * PAGE)
  })

  it('the pages of a replaced file stay for readers that start before they know', () => {
    const store = new PageStore({ shared: true })
    const file = new BlockFile(store)
    file.write(new Uint8Array(PAGE).fill(1), 0)
    const pages = new Pages()
    const view = new FileView(pages)
    pages.apply(store.takeChange() as PagesChange)
    view.apply(file.takeChange() as FileChange)
    store.versions.readers = { newest: store.versions.publish(), inUse: [] }
    file.discard()
    new BlockFile(store).write(new Uint8Array(PAGE).fill(2), 0)
    expect(contentOf(view)).toEqual(Buffer.alloc(PAGE, 1))
  })

  it('a file that has shrunk releases its memory', () => {
    const store = new PageStore({ shared: true })
    const file = new BlockFile(store)
    file.write(new Uint8Array(10_000 * PAGE), 0)
    const added = store.takeChange()?.slabs.length ?? 0
    store.versions.publish()
    file.truncate(10 * PAGE)
    const dropped = store.takeChange()?.slabs.filter(({ memory }) => memory === undefined) ?? []
    expect(dropped.length).toBeGreaterThan(added - 3)
    expect(contentOf(file)).toEqual(Buffer.alloc(10 * PAGE))
  })

  it('the disk holds at most twice the data, and gives space back', () => {
    let size = 0
    const disk = new TestDisk()
    const write = disk.write.bind(disk)
    disk.write = (bytes, position) => {
      size = Math.max(size, position + bytes.length)
      write(bytes, position)
    }
    disk.truncate = (end) => {
      size = Math.min(size, end)
    }
    const store = new PageStore({ shared: true, disk: { file: disk, cacheBytes: 1024 * 1024 } })
    const file = new BlockFile(store)
    const pages = 2_000
    file.write(new Uint8Array(pages * PAGE), 0)
    for (let i = 0; i < 10 * pages; i++) {
      file.write(new Uint8Array(PAGE).fill(i), ((i * 7919) % pages) * PAGE)
      store.versions.readers = { newest: store.versions.publish(), inUse: [] }
    }
    expect(size).toBeLessThan(2 * pages * PAGE + 3 * 1024 * 1024)
    file.discard()
    store.versions.readers = { newest: store.versions.publish(), inUse: [] }
    store.reclaim()
    expect(size).toBeLessThan(pages * PAGE)
  })
})
