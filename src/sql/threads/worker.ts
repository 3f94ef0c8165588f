/** The entry point of the SQL workers, with one function per role. A worker that cannot start throws, and so ends. */
import { openSync } from 'node:fs'
import { parentPort, workerData } from 'node:worker_threads'
import { assert, type CallAnswer, CallServer } from '../../base/index.ts'
import { collectWhileMemoryIsShort } from '../../base/system/index.ts'
import { Scratch } from '../dump/scratch.ts'
import { SqlEngine } from '../engine/engine.ts'
import { CheckpointBlocks, type WantedBlock } from '../engine/known-blocks.ts'
import { engineFailed, readFailed } from '../errors.ts'
import { PageFile } from '../pages/page-disk.ts'
import { compileByLevel, compileSqlite } from '../sqlite/sqlite-binary.ts'
import { ApplyProgress } from './apply-progress.ts'
import { draftCalls } from './draft-thread.ts'
import { transferable, type WorkerData } from './protocol.ts'
import { ReadEngine, ReaderHost } from './reader-host.ts'
import { RESULT_MEMORY } from './result-memory.ts'
import { WorkerHost } from './worker-host.ts'

/** How often pages that are read from disk are loaded into the cache. */
const WARM_MS = 250
/** The pause between two steps of reclaiming space, each of which takes a millisecond or two. */
const RECLAIM_MS = 10
/** A scratch thread sends chunks in groups of about this size. */
const GROUP_BYTES = 1024 * 1024

assert(parentPort !== null, 'this file is a worker')
const port = parentPort
const data = workerData as WorkerData // set by the thread that starts this one
collectWhileMemoryIsShort()
if (data.role === 'engine') serveEngine(data)
else if (data.role === 'known-blocks') serve(knownBlocksCalls(data.path))
else {
  const newest = compileSqlite(data.sqlite.at(-1))
  if (data.role === 'scratch') serve(scratchCalls(new Scratch(newest, data.directory)))
  else if (data.role === 'draft') serve(draftCalls(newest, data), readFailed)
  else {
    const host = new ReaderHost(new ReadEngine(newest, data), port.postMessage.bind(port), data)
    port.on('message', (group) => host.handle(group))
  }
}

function serveEngine(init: Extract<WorkerData, { role: 'engine' }>): void {
  const { sqlite, foreignKeys, outcomeLimits, pageFile, cacheBytes } = init
  const disk = pageFile && { file: new PageFile(pageFile), cacheBytes }
  const engine = new SqlEngine(
    { binary: compileByLevel(sqlite), isShared: true, disk, onEntry: new ApplyProgress(init.progress).begin },
    { foreignKeys, outcomeLimits, growthBytesMax: RESULT_MEMORY.kept },
  )
  const host = new WorkerHost(engine, (responses, transfer) => port.postMessage(responses, transfer))
  port.on('message', (calls) => host.handle(calls))
  if (disk === undefined) return
  setInterval(() => host.maintain(() => engine.warmCache()), WARM_MS)
  const reclaim = (): void => {
    const isBusy = host.maintain(() => engine.reclaimSpace())
    setTimeout(reclaim, isBusy ? RECLAIM_MS : WARM_MS)
  }
  reclaim()
}

/** Serves the calls that the main thread makes through `callWorker`. */
function serve(calls: object, unexpected = engineFailed): void {
  const post = (response: CallAnswer): void => port.postMessage(response, transferable([response]))
  const server = new CallServer(calls, post, unexpected)
  port.on('message', (message) => server.receive(message))
}

export type KnownBlocksCalls = ReturnType<typeof knownBlocksCalls>

/** The methods of a thread that looks up checkpoint blocks. `path` is the page file, which is opened read-only. */
function knownBlocksCalls(path: string) {
  const fd = openSync(path, 'r') // closed with the thread
  const unused = new SharedArrayBuffer(Uint32Array.BYTES_PER_ELEMENT)
  const blocks = new CheckpointBlocks(new PageFile({ path, fd, uses: unused, damage: unused, stale: unused }))
  return {
    push: (chunk: Uint8Array) => blocks.push(chunk),
    finish: () => blocks.finish(),
    find: (wanted: readonly WantedBlock[]) => wanted.map((block) => blocks.find(block)),
  }
}

export type ScratchCalls = ReturnType<typeof scratchCalls>

/**
 * The methods of the worker that validates, vacuums or dumps a temporary copy of a database. `contents`, `file`,
 * `text` and `dump` each start a stream, whose chunks are fetched with `next`.
 */
function scratchCalls(scratch: Scratch) {
  let reading: Iterator<Uint8Array> = [].values()
  const begin = (chunks: Iterator<Uint8Array>): void => {
    reading = chunks
  }
  return {
    write: (chunk: Uint8Array) => scratch.write(chunk),
    check: (isBackup: boolean) => scratch.check(isBackup),
    damagedTables: () => scratch.damagedTables(),
    checkAt: (path: string) => scratch.checkAt(path),
    vacuum: () => scratch.vacuum(),
    contents: () => begin(scratch.contents()),
    file: () => begin(scratch.read()),
    checkText: (trustsIndexes: boolean) => scratch.checkText(trustsIndexes),
    text: (trustsIndexes: boolean) => begin(scratch.text(trustsIndexes)),
    dump: (tables: readonly string[] | undefined) => begin(scratch.dump(tables)),
    /** The next chunks, or an empty array at the end. */
    next(): Uint8Array[] {
      const chunks: Uint8Array[] = []
      for (let bytes = 0; bytes < GROUP_BYTES; ) {
        const { done, value } = reading.next()
        if (done === true) break
        chunks.push(value)
        bytes += value.length
      }
      return chunks
    },
  }
}
