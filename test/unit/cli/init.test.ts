import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { gzipSync } from 'node:zlib'
import { packTar } from 'modern-tar'
import { expect, test, vi } from 'vitest'
import { readTemplate } from '../../../src/cli/init/template.ts'
import { documentText } from '../../tidy/sources.ts'
import { debros } from './fake-io.ts'
import { temporaryDirectory } from './temporary-directory.ts'

const template = new Map(readTemplate())

async function tarballOf(name: string) {
  const path = join(temporaryDirectory(), 'package.tgz')
  const body = JSON.stringify({ name })
  writeFileSync(
    path,
    gzipSync(await packTar([{ header: { name: 'package/package.json', size: body.length }, body }])),
  )
  return path
}

test('init - writes a project that depends on its own tarball, even into a new repository', async () => {
  const dir = join(temporaryDirectory(), 'my board')
  mkdirSync(join(dir, '.git'), { recursive: true })
  const tarball = await tarballOf('debros')
  expect(await debros(['init', dir, '--package', tarball])).toMatchObject({
    code: 0,
    out: expect.stringContaining(`cd '${dir}'`),
  })
  const read = (path: string) => readFileSync(join(dir, path), 'latin1')
  expect(JSON.parse(read('package.json')).dependencies.debros).toBe('file:vendor/debros.tgz')
  expect(read('vendor/debros.tgz')).toBe(readFileSync(tarball, 'latin1'))
  expect(read('.gitignore')).toContain('/data/')
})

async function projectIn(dir: string) {
  await debros(['init', dir, '--package', await tarballOf('debros')])
  return JSON.parse(readFileSync(join(dir, 'debros.json'), 'utf8'))
}

test.each([
  ['shop', 'shop'],
  ['My Café.v2', 'my-cafe-v2'],
  ['2048', 'app-2048'],
  ['default', 'app-default'],
  ['wallet', 'app-wallet'],
  ['_system', 'app-_system'],
  ['商店', 'app'],
  ['x'.repeat(40), 'x'.repeat(32)],
])('init - the folder %s gets the namespace %s', async (folder, namespace) => {
  expect(await projectIn(join(temporaryDirectory(), folder))).toMatchObject({ namespace })
})

test("init - avoids a neighbour's ports, although it is not running", async () => {
  const dir = join(temporaryDirectory(), 'shop')
  const { devPort } = await projectIn(dir)
  renameSync(dir, `${dir}-old`)
  expect(Math.abs((await projectIn(dir)).devPort - devPort)).toBeGreaterThanOrEqual(50)
})

test('init - leaves existing files alone', async () => {
  const dir = temporaryDirectory()
  writeFileSync(join(dir, 'mine'), '')
  for (const target of [dir, join(dir, 'mine'), join(dir, 'mine/below')]) {
    const result = await debros(['init', target, '--package', await tarballOf('debros')])
    expect(result.code).not.toBe(0)
    expect(result.error).toMatch(/not an empty directory|cannot create/)
  }
  expect(readdirSync(dir)).toEqual(['mine'])
})

test('init - writes nothing if the package is not debros', async () => {
  const dir = join(temporaryDirectory(), 'board')
  for (const file of [await tarballOf('other'), import.meta.filename, `${dir}.tgz`])
    expect((await debros(['init', dir, '--package', file])).error).toContain('npm pack')
  expect(existsSync(dir)).toBe(false)
})

test('init - components have no code for data and sync', () => {
  const below = (pattern: RegExp) =>
    [...template].flatMap(([path, text]) => (pattern.test(path) ? text : [])).join('')
  expect(below(/^src\/ui\//)).not.toMatch(
    /^import (?!type)[^']*'(debros|drizzle)|\bfetch\(|\.(query|write|live)\(/m,
  )
})

test.each([
  ['ended', { data: null, error: null }, 1],
  ['unreadable', { data: null, error: { status: 500 } }, 0],
  ['readable again', { data: {}, error: null }, 0],
])('init - a 401 signs the user out only if the session is gone: %s', async (_, session, signOuts) => {
  const source = stripTypeScriptTypes(template.get('src/session.ts')!).split('export ').at(-1)
  const auth = { token: async () => ({ error: { status: 401 } }), getSession: async () => session }
  const endSession = vi.fn()
  await runInNewContext(`${source}; getAccessToken()`, { auth, endSession })
  expect(endSession).toHaveBeenCalledTimes(signOuts)
})

test.each(['server/auth.ts', 'debros.json'])('init - the Better Auth recipe shows the tested %s', (path) => {
  expect(documentText('docs/auth.md')).toContain(template.get(path))
})
