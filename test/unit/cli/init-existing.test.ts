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

const PRISMA = { 'prisma/schema.prisma': 'provider = "sqlite"', 'prisma/migrations/1/migration.sql': '' }
const DRIZZLE = { 'drizzle.config.ts': "dialect: 'sqlite'", 'drizzle/0.sql': '' }
const todosIn = (out) => out.match(/To do.*/g) ?? []
const containing = (texts) => texts.map((text) => expect.stringContaining(text))

test.each([
  [{ start: 'prisma migrate deploy && node app.js' }, PRISMA, []],
  [{ start: 'npx prisma migrate deploy --schema=./prisma/schema.prisma; node app.js' }, PRISMA, []],
  [{ prestart: 'npm run db', db: 'prisma migrate deploy', start: 'node app.js' }, PRISMA, []],
  [{ start: 'pnpm exec drizzle-kit migrate && node app.js' }, DRIZZLE, []],
  [{ start: 'prisma migrate deploy && node seed.js && node app.js' }, PRISMA, ['run "node seed.js"']],
  [{ start: 'npm run db && node app.js', db: 'prisma migrate deploy && node seed.js' }, PRISMA, ['run db']],
  [{ start: 'prisma migrate deploy --schema other.prisma && node app.js' }, PRISMA, ['other.prisma']],
  [{ start: 'drizzle-kit migrate && node app.js' }, PRISMA, ['"drizzle-kit migrate"']],
  [{ start: 'drizzle-kit migrate && node app.js' }, {}, ['"drizzle-kit migrate"']],
  [
    { start: 'prisma migrate deploy && node app.js' },
    { 'prisma/schema.prisma': 'provider = "postgresql"' },
    ['"prisma migrate deploy"', 'Move the schema'],
  ],
])('init - drops a migration from %j only if deploy applies it', async (scripts, files, todos) => {
  const { project, out } = await init({ scripts }, files)
  expect([project.server, todosIn(out)]).toEqual(['app.js', containing(todos)])
})

test('init - says that a local database cannot be written', async () => {
  const { out } = await init({ dependencies: { 'better-sqlite3': '1' } }, { 'index.js': '' })
  expect(out).toMatch(/Replace better-sqlite3.*read-only/)
})

test("init - carries over a Procfile's processes, also through scripts", async () => {
  const Procfile =
    '# processes\r\nweb: npm run web -- --quiet\r\nworker: yarn jobs\r\nrelease: node seed # once\r\n'
  const scripts = { start: 'node other.js', web: 'node app.js', jobs: 'node --import tsx ./src/jobs.ts' }
  const { project, out } = await init({ scripts }, { Procfile })
  expect(project).toMatchObject({ server: 'app.js', args: ['--quiet'], transpile: true })
  expect([project.worker, project.release, todosIn(out)]).toEqual(['src/jobs.ts', 'seed.js', []])
})

test.each([
  ['release: npx prisma migrate deploy', {}, []],
  ['release: prisma migrate deploy && node seed.js', { release: 'seed.js' }, []],
  ['release: node backfill.js && prisma migrate deploy', {}, ['backfill.js']],
  ['release: ./release.sh', {}, ['"release: ./release.sh" is left out']],
  ['release: node cli.js seed', {}, ['without arguments']],
  ['worker: node app.js --queue $QUEUE', {}, ['without arguments']],
  ['worker: ROLE=worker npm start', {}, ['or variables']],
  ['worker: npm run loop', {}, ['is left out']],
  ['worker: node -r ./pre.js jobs.js', { worker: 'jobs.js' }, ['the worker without "-r ./pre.js"']],
  ['worker: node jobs.js\nmailer: node mail.js', { worker: 'jobs.js' }, ['"mailer: node mail.js"']],
])('init - for the Procfile line %j, writes %j and names the rest', async (line, fields, todos) => {
  const scripts = { start: 'node app.js', loop: 'npm run loop' }
  const { project, out } = await init({ scripts }, { ...PRISMA, Procfile: `web: npm start\n${line}` })
  expect({ worker: project.worker, release: project.release }).toEqual(fields)
  expect(todosIn(out)).toEqual(containing(todos))
})

test.each([undefined, 'node .', 'node bot'])(
  'init - a worker with the start script %s is alone',
  async (start) => {
    const files = { Procfile: 'worker: node bot.js', 'bot.js': '', 'templates/a': '' }
    const { project } = await init({ main: 'bot.js', scripts: { start } }, files)
    expect(project).toEqual({
      namespace: 'shop',
      worker: 'bot.js',
      include: ['templates'],
      devPort: expect.any(Number),
    })
  },
)

test('init - keeps a server that the Procfile does not name', async () => {
  const files = { Procfile: 'worker: node jobs.js' }
  const { project, out } = await init({ scripts: { start: 'node app.js' } }, files)
  expect([project.server, project.worker, todosIn(out)]).toEqual([
    'app.js',
    'jobs.js',
    containing(['a guess']),
  ])
  expect((await init({ scripts: { start: 'ts-node app.ts' } }, files)).out).toContain('If it is a server')
  expect((await init(using('nuxt'), files)).project).toMatchObject({ server: '.output', worker: 'jobs.js' })
  expect((await init({}, { Procfile: 'web: ./run.sh', 'index.js': '' })).out).toContain('index.js is a guess')
})

test.each([
  ['worker: node bot.js --all', 'Move them into its file'],
  ['worker: python bot.py', '"worker: python bot.py" is left out'],
])('init - stops if the only process is %j', async (Procfile, message) => {
  await expect(init({}, { Procfile })).rejects.toThrow(message)
})

function angularWith(options) {
  const build = { options: { ssr: { entry: 'src/server.ts' }, ...options } }
  return { 'angular.json': JSON.stringify({ projects: { library: {}, store: { architect: { build } } } }) }
}

test.each([
  [undefined, 'dist/store', 'server', 'dist/store/browser'],
  ['out', 'out', 'server', 'out/browser'],
  [{ base: 'out', browser: 'www', server: 'node' }, 'out', 'node', 'out/www'],
])("init - finds Angular's server for the outputPath %j", async (outputPath, server, folder, files) => {
  const { project, out } = await init({ scripts: { start: 'ng serve' } }, angularWith({ outputPath }))
  expect(project).toMatchObject({ server, entry: `${folder}/server.mjs`, files })
  expect(todosIn(out)).toEqual([])
})

test.each([{ ssr: undefined }, { outputMode: 'static' }])(
  'init - Angular with %j has no server',
  async (options) => {
    await expect(init({}, angularWith(options))).rejects.toThrow('Angular with SSR')
  },
)
