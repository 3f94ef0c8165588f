import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { initExistingProject } from '../../../src/cli/init/existing-project.ts'
import { temporaryDirectory } from './temporary-directory.ts'

function projectWith(files) {
  const dir = join(temporaryDirectory(), 'shop')
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, path)), { recursive: true })
    writeFileSync(join(dir, path), text)
  }
  return dir
}

async function init(manifest, files = {}) {
  const dir = projectWith({ 'package.json': JSON.stringify(manifest), ...files })
  const out = await initExistingProject(dir)
  const read = (path) => readFileSync(join(dir, path), 'utf8')
  return { out, project: JSON.parse(read('debros.json')), ignored: read('.gitignore') }
}

const using = (name) => ({ devDependencies: { [name]: '1' } })

test.each([
  ['@sveltejs/kit', 'svelte.config.js', "import adapter from '@sveltejs/adapter-node'"],
  ['next', 'next.config.ts', "output: 'standalone'"],
  ['next', '.env', 'NEXT_SERVER_ACTIONS_ENCRYPTION_KEY=x'],
  ['astro', 'astro.config.mjs', "adapter: node({ mode: 'standalone' })"],
])('init - names the setting that %s needs, unless %s has it', async (name, file, setting) => {
  const steps = async (text) => (await init(using(name), { [file]: text })).out.split('To do').length
  expect(await steps(`// ${setting}`)).toBe((await steps(setting)) + 1)
})

test("init - names Next's public folder only if there is one", async () => {
  expect((await init(using('next'))).project.files['/']).toBeUndefined()
  expect((await init(using('next'), { 'public/a': '' })).project.files['/']).toBe('public')
})

test.each([
  ['node ./bin/www', 'bin/www'],
  ['NODE_ENV=production node -r dotenv/config --enable-source-maps dist/main.js', 'dist/main.js'],
  ['node migrate.js && node app', 'app.js'],
  ['node .', 'app.js'],
  [undefined, 'app.js'],
])('init - the start script %s names the server %s', async (start, server) => {
  const { project } = await init({ scripts: { start } }, { 'app.js': '', 'public/a': '' })
  expect(project).toEqual({
    namespace: 'shop',
    server,
    routes: ['/'],
    include: ['public'],
    strict: true,
    devPort: expect.any(Number),
  })
})

test.each([
  [{ 'drizzle.config.ts': "dialect: 'sqlite'" }, 'drizzle', 'drizzle-kit generate'],
  [{ 'drizzle.config.json': '{"dialect": "turso", "out": "./db"}', 'db/0.sql': '' }, 'db', 'in db.\n\n'],
  [{ 'drizzle.config.ts': "dialect: 'postgresql'" }, undefined, 'secret set DATABASE_URL'],
  [{ 'migrations/1.sql': '' }, undefined, '"migrations": "migrations"'],
  [{ 'prisma/schema.prisma': 'provider = "sqlite"' }, 'prisma/migrations', 'prisma migrate'],
  [
    { 'prisma/a/b.prisma': 'provider = "sqlite"', 'prisma.config.ts': "migrations: { path: 'db' }" },
    'db',
    'in db',
  ],
])('init - %j has the migrations %s', async (files, migrations, text) => {
  const { project, out } = await init(using('nuxt'), files)
  expect(project.migrations).toBe(migrations)
  expect(out).toContain(text)
})

test('init - keeps the development cluster out of Git', async () => {
  expect((await init(using('nuxt'), { '.gitignore': '.env' })).ignored).toMatch(
    /^\.env\n.*\n\/data\/dev\/\n$/,
  )
  expect((await init(using('nuxt'), { '.gitignore': '/data/\r\n' })).ignored).toBe('/data/\r\n')
})

test.each([
  [{ 'debros.json': 'mine', 'package.json': JSON.stringify(using('nuxt')) }, 'already exists'],
  [{ mine: '' }, 'debros init DIR'],
  [{ 'package.json': '{' }, 'cannot read package.json'],
  [{ 'package.json': JSON.stringify(using('react-router')) }, 'Name its server'],
])('init - leaves %j alone', async (files, message) => {
  const dir = projectWith(files)
  await expect(initExistingProject(dir)).rejects.toThrow(message)
  expect(readdirSync(dir).map((name) => [name, readFileSync(join(dir, name), 'utf8')])).toEqual(
    Object.entries(files),
  )
})

test("init - keeps the start script's arguments, and names all that it drops", async () => {
  const start =
    'node seed.js && PORT=1 LOGIN="a b" dotenv -- node -r ./pre.js --env-file=.env server.js --private "c; d"'
  const { project, out } = await init({ scripts: { prestart: 'tsc', start } })
  expect(project).toMatchObject({ server: 'server.js', args: ['--private', 'c; d'] })
  const named = [
    '"tsc"',
    '"node seed.js"',
    'secret set LOGIN',
    '"dotenv --"',
    '"-r ./pre.js"',
    '"--env-file=.env"',
  ]
  expect(out.match(/To do.*/g)).toEqual(named.map((text) => expect.stringContaining(text)))
})

test('init - does not guess arguments that need a shell', async () => {
  const { project, out } = await init({ scripts: { start: 'node server.js --mode $MODE' } })
  expect(project.args).toBeUndefined()
  expect(out).toContain('in place of: --mode $MODE')
})

test("init - names a framework's custom server and variables", async () => {
  const outOf = async (start) => (await init({ ...using('nuxt'), scripts: { start } })).out
  expect(await outOf('node server.js')).toContain('not server.js')
  expect(await outOf('LOGIN=1 nuxt start')).toContain('secret set LOGIN')
  expect(await outOf('node ./.output/server/index.mjs')).not.toContain('To do')
})

test('init - includes the folder of the package config', async () => {
  const files = { 'index.js': '', 'config/default.json': '{}' }
  expect((await init(using('config'), files)).project.include).toEqual(['config'])
  expect((await init({}, files)).project.include).toEqual([])
})

test.each([
  ['app.listen(8080)', 8080],
  ['const PORT = 3000; app.listen(PORT)', 3000],
  ['const port = 3000; app.listen(process.env.PORT ?? port)', undefined],
  ['metrics.listen(9464); app.listen(3000)', undefined],
])('init - for %s, proposes the port %s', async (code, port) => {
  const { project, out } = await init({ scripts: { start: 'node app.js' } }, { 'app.js': code })
  expect([project.port, out.includes('will be public')]).toEqual([port, port !== undefined])
})
