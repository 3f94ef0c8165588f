import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { removeAppFolder } from '../../../src/deploy/app-folders.ts'
import { AppLog } from '../../../src/deploy/app-log.ts'
import { unpack } from '../../../src/deploy/unpack.ts'
import { temporaryDirectory } from '../cli/temporary-directory.ts'

const file = { size: 1, chunks: [] }
const TREE = {
  entry: 'lib/a.js',
  files: { 'lib/a.js': file, 'cache/page.html': file },
  links: { link: 'lib' },
}

async function unpacked(tree) {
  const root = join(temporaryDirectory(), 'app')
  await unpack(tree, root, { read: () => ['x'] }, new AbortController().signal)
  const writable = ['.', 'lib', 'lib/a.js', 'cache', 'cache/page.html'].filter(
    (path) => statSync(join(root, path)).mode & 0o200,
  )
  return { root, writable }
}

test('unpack - only scratch paths have writable modes, and the folder can still be removed', async () => {
  const tree = { ...TREE, scratch: ['cache'] }
  const { root, writable } = await unpacked(tree)
  expect(writable).toEqual(['cache', 'cache/page.html'])
  await removeAppFolder(root)
  expect(existsSync(root)).toBe(false)
})

test('unpack - a deployment from before read-only code stays writable', async () => {
  expect((await unpacked(TREE)).writable).toHaveLength(5)
})

test('app log - ordinary lines push no error out', () => {
  const log = new AppLog('a')
  log.add('on standard error', true)
  log.add('{"level":50,"msg":"failed"}')
  for (let n = 0; n < 20_000; n++) log.add(`line ${n}`)
  const { lines, cursor } = log.after(0)
  expect(lines.slice(0, 3).map(({ text }) => text)).toEqual([
    'on standard error',
    '{"level":50,"msg":"failed"}',
    'line 18000',
  ])
  expect([lines.length, log.after(cursor).lines]).toEqual([2_002, []])
})
