/**
 * Bundles the worker that keeps a copy of the database in a web page (src/client/replica/worker) into one file, with
 * SQLite in it. A page gets it in two ways:
 *
 *   worker-code.js      the same as a text, from which the library starts the worker: nothing to set up with any bundler
 *   replica-worker.js   the file, for sites whose policy forbids workers from a text
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import { type Plugin, rolldown } from 'rolldown'
import { NEWEST_BUILD } from '../src/sql/newest-build.ts'

const root = fileURLToPath(new URL('..', import.meta.url))
const worker = join(root, 'src/client/replica/worker')
const NODE = join(worker, 'node.ts')
const SQLITE = join(root, `src/sql/builds/${NEWEST_BUILD}.wasm`)

export async function writeReplicaWorker(build: string): Promise<void> {
  const code = await buildReplicaWorker()
  writeFileSync(join(build, 'replica-worker.js'), code)
  writeFileSync(join(build, 'client/replica/worker-code.js'), workerCode(code))
  writeFileSync(join(build, 'client/replica/worker/sqlite-text.js'), sqliteText()) // for replicas in Node
}

/** The module that takes the place of `src/client/replica/worker-code.ts`. */
export function workerCode(code: string): string {
  return `export const workerCode = () => ${JSON.stringify(code)}\n`
}

export async function buildReplicaWorker(input = join(worker, 'main.ts')): Promise<string> {
  const bundle = await rolldown({
    ...{ input, platform: 'browser', plugins: [nodeForPages(), sqlite()], logLevel: 'silent' },
    transform: { inject: { Buffer: [NODE, 'Buffer'], SharedArrayBuffer: [NODE, 'UnsharedBuffer'] } },
  })
  // Not a module: Firefox has had those in workers only since version 114.
  const { output } = await bundle.generate({ format: 'iife', minify: true, codeSplitting: false })
  await bundle.close()
  return output[0].code
}

function nodeForPages(): Plugin {
  return { name: 'node-for-pages', resolveId: { filter: { id: /^node:/ }, handler: () => NODE } }
}

/** SQLite as a text. Compressed, because a server may not do it, and no browser could do it better. */
function sqliteText(): string {
  return `export default ${JSON.stringify(gzipSync(readFileSync(SQLITE), { level: 9 }).toString('base64'))}`
}

function sqlite(): Plugin {
  return { name: 'sqlite', load: { filter: { id: /worker\/sqlite-text\.ts$/ }, handler: sqliteText } }
}
