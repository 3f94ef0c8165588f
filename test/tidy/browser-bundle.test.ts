/** The client library in a web page: it uses nothing that only Node has, and stays small. */
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import type { OutputChunk } from 'rolldown'
import { expect, test } from 'vitest'
import { buildReplicaWorker } from '../../scripts/replica-worker.ts'
import { bundleForBrowsers, bundleWithEsbuild } from '../browser-bundle.ts'

const source = (path: string): string => fileURLToPath(new URL(`../../src/${path}`, import.meta.url))

/** Compressed. If a feature is worth more, raise this and the figure in docs/client.md. */
const KB_MAX = 159

test('the client library - runs in pages, and stays small', async () => {
  const chunks = await bundleForBrowsers(source('client/index.ts'))
  const loaded = new Set<OutputChunk>()
  const load = (name: string): void => {
    const chunk = chunks.get(name)
    if (chunk === undefined || loaded.has(chunk)) return
    // Pages have no TCP, so they never load this one. Those with a copy on the device are measured below.
    const { facadeModuleId: id } = chunk
    if (id === source('client/link/tcp-peer.ts') || id?.startsWith(source('client/replica/')) === true) return
    if (id === source('base/proxy/index.ts')) return
    loaded.add(chunk)
    for (const next of [...chunk.imports, ...chunk.dynamicImports]) load(next)
  }
  load([...chunks.keys()][0] as string)
  const sizes = [...loaded].map(({ code }) => gzipSync(code).length)
  expect(loaded.size).toBeLessThan(chunks.size)
  expect(sizes.reduce((sum, size) => sum + size, 0) / 1000).toBeLessThan(KB_MAX)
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
