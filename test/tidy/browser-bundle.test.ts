/** The client library in a web page: it uses nothing that only Node has, and stays small. */

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join, matchesGlob } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import type { OutputChunk } from 'rolldown'
import { build } from 'vite'
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { buildReplicaWorker } from '../../scripts/replica-worker.ts'
import { bundleForBrowsers, bundleWithEsbuild } from '../browser-bundle.ts'

const source = (path: string): string => fileURLToPath(new URL(`../../src/${path}`, import.meta.url))

/** Compressed. If a feature is worth more, raise this and the figure in docs/client.md. */
const KB_MAX = 71

describe("a page with `url`, built with Vite's defaults", () => {
  const PAGE = `import { newClient } from ${JSON.stringify(source('client/index.ts'))}
    const database = newClient({ appName: 'shop', url: '/db' }).database()
    console.log(await database.query('SELECT 1'), database.live('SELECT 1'))`
  let chunks: OutputChunk[]
  /** The entry and its static imports, which Vite preloads side by side. */
  let loaded: OutputChunk[]
  const modulesOf = (some: OutputChunk[]) => some.flatMap(({ moduleIds }) => moduleIds)
  const matching = (some: OutputChunk[], pattern: RegExp) => modulesOf(some).filter((id) => pattern.test(id))

  beforeAll(async () => {
    const input = source('index.ts')
    const { output } = await build({
      configFile: false,
      logLevel: 'silent',
      plugins: [{ name: 'page', enforce: 'pre', load: (id) => (id === input ? PAGE : undefined) }],
      build: { write: false, rolldownOptions: { input } },
    })
    chunks = output.filter(({ type }) => type === 'chunk')
    const reached = new Set(chunks.filter(({ isEntry }) => isEntry))
    for (const { imports } of reached)
      for (const chunk of chunks) if (imports.includes(chunk.fileName)) reached.add(chunk)
    loaded = [...reached]
  })

  test('stays small', () => {
    expect(loaded.reduce((sum, { code }) => sum + gzipSync(code).length, 0) / 1000).toBeLessThan(KB_MAX)
    expect(matching(loaded, /node_modules.*(libp2p|curves|multiformats)|generated\/raft/)).toEqual([])
  })

  test('needs three round trips: its scripts, the WebSocket, and the greeting with the query', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'page-'))
    onTestFinished(() => rm(directory, { recursive: true }))
    // No other script is there to import, and the socket never responds.
    for (const { fileName, code } of loaded) await writeFile(join(directory, basename(fileName)), code)
    const script = `globalThis.location = { href: 'http://localhost/' }
      globalThis.WebSocket = class {
        constructor() { setTimeout(() => this.onopen()) }
        send(bytes) { if (Buffer.from(bytes).includes('SELECT 1')) process.exit(42) }
      }
      import('./${basename(loaded[0].fileName)}')`
    const { status, stderr } = spawnSync(process.execPath, ['-e', script], { cwd: directory })
    expect(status, String(stderr)).toBe(42)
  })

  test('has no TCP stack, and the template precaches all that it needs but no libp2p', () => {
    expect(matching(chunks, /tcp-peer|node_modules\/(libp2p|ws)\/|base\/proxy/)).toEqual([])
    const config = readFileSync(source('../examples/board/vite.config.ts'), 'utf8')
    const [, ignored] = /globIgnores: \['(.*?)'\]/.exec(config)!
    const precached = chunks.filter(({ fileName }) => !matchesGlob(fileName, ignored))
    expect(matching(precached, /node_modules.*(libp2p|curves)/)).toEqual([])
    expect(precached.flatMap(({ imports }) => imports).filter((name) => matchesGlob(name, ignored))).toEqual(
      [],
    )
    const tab = chunks.find(({ name }) => name === 'open-tab')!
    expect(tab.dynamicImports.filter((name) => matchesGlob(name, ignored))).toEqual([])
  })
})

test('a copy on the device - is loaded where it is used, and all together is about a megabyte', async () => {
  const size = (code: string): number => gzipSync(code).length / 1000
  const client = await bundleForBrowsers(source('client/index.ts'))
  const all = [...client.values()]
  expect(all.flatMap(({ moduleIds }) => moduleIds)).toContain(source('client/replica/open-tab.ts'))
  const sizes = all.map(({ code }) => size(code))
  expect(sizes.reduce((sum, one) => sum + one, size(await buildReplicaWorker()))).toBeLessThan(1_010)
  const [first, ...others] = client.values()
  const atOnce = [first, ...others.filter(({ fileName }) => first?.imports.includes(fileName))]
  const modules = atOnce.flatMap((chunk) => chunk?.moduleIds ?? [])
  expect(modules.filter((id) => id.includes('client/replica/'))).toEqual([])
})

test('the client library - is bundled by esbuild, too', async () => {
  const program = "import { newClient } from './client/index.ts'; newClient({ appName: 'shop' })"
  await expect(bundleWithEsbuild(program, source(''))).resolves.toContain('shop')
})

test('a library for Node - is detected', async () => {
  await expect(bundleForBrowsers(source('node/config/index.ts'))).rejects.toThrow(/node:/)
  await expect(bundleWithEsbuild("import './node/config/index.ts'", source(''))).rejects.toThrow(/node:/)
})
