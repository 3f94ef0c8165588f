/** `debros init` in an existing project: writes its `debros.json`. None of the project's code is run or changed. */
import { appendFileSync, existsSync, globSync, writeFileSync } from 'node:fs'
import { basename, join, posix, sep } from 'node:path'
import { z } from 'zod'
import { DebrosError, errorMessage, parseWrittenJson } from '../../base/index.ts'
import { localDriversIn } from '../deploy/code/local-drivers.ts'
import { ancestorsOf, isMonorepo } from '../deploy/code/workspace.ts'
import { PROJECT_FILE, type ProjectFile } from '../deploy/project.ts'
import { shadowedRoutesAdvice } from '../deploy/shadowed-routes.ts'
import { findOrm, findSqlFolder, prismaAdvice } from '../migrate/orms.ts'
import { readGivenText, textOf } from '../option-values.ts'
import { findAngular } from './angular.ts'
import { FRAMEWORKS, type Layout, PLAIN_SERVER } from './frameworks.ts'
import { fileOf, type Procfile, readProcfile } from './procfile.ts'
import { devPortOf, namespaceOf } from './project-files.ts'
import { readStartScript, type StartScript } from './start-script.ts'

const STRINGS = z.record(z.string(), z.string()).catch({})
const PACKAGE = z.object({
  main: z.string().catch(''),
  scripts: STRINGS,
  dependencies: STRINGS,
  devDependencies: STRINGS,
})
type Package = z.output<typeof PACKAGE>

interface Server {
  readonly name: string
  readonly layout: Layout
  readonly advice: string[]
}

/** Not all of `data`, where the project may keep files of its own. */
const DEV_DATA = '/data/dev/'

const ROLE = /^(?:web(?:app|site)?|www|app|site|api|server|backend|frontend)$/

const LOADS_BY_PATTERN = ['@nestjs/core', 'typeorm', 'knex', '@mikro-orm/core', '@fastify/autoload', 'umzug']

/** Sets up the project at the absolute path `dir`, and returns what to tell the user. */
export async function initExistingProject(dir: string): Promise<string> {
  const file = join(dir, PROJECT_FILE)
  if (existsSync(file)) throw invalid(`${PROJECT_FILE} already exists; edit it, or delete it to start again`)
  const manifest = readPackage(dir)
  const { migrations, advice } = findMigrations(dir)
  const scripts = { scripts: manifest.scripts, orm: migrations ? findOrm(dir)?.name : undefined }
  const procfile = readProcfile(dir, scripts, manifest.main)
  const start = readStartScript(scripts, procfile.web)
  const server =
    findFramework(dir, manifest, start) ??
    findLoneWorker(dir, manifest, start, procfile) ??
    findPlainServer(dir, manifest, start, procfile)
  const [namespace, devPort] = await Promise.all([namespaceOf(namingFolderOf(dir)), devPortOf(dir)])
  const project: ProjectFile = { namespace, ...server.layout, ...procfile.fields, migrations, devPort }
  const isIgnored = /^\/?data(?:\/dev)?\/?$/m.test(textOf(dir, '.gitignore'))
  try {
    if (!isIgnored) appendFileSync(join(dir, '.gitignore'), `\n# The cluster of "debros dev"\n${DEV_DATA}\n`)
    writeFileSync(file, `${JSON.stringify(project, undefined, 2)}\n`, { flag: 'wx' })
  } catch (cause) {
    throw new DebrosError('FILE_NOT_WRITTEN', `cannot set up ${dir}: ${errorMessage(cause)}`, { cause })
  }
  const { dev, build } = manifest.scripts
  return [
    `Wrote ${PROJECT_FILE} for ${server.name}${migrations ? `, with the migrations in ${migrations}` : ''}.`,
    ...[...server.advice, ...procfile.advice, ...advice, ...codeAdvice(dir, manifest, server.layout)].map(
      (line) => `To do: ${line}`,
    ),
    '\nDevelop with a local database:',
    `  debros dev -- ${dev ? 'npm run dev' : 'npm start'}`,
    `Deploy to nodes that run with --app ${namespace}=DOMAIN:`,
    `  ${build ? 'npm run build && ' : ''}debros deploy --url DOMAIN`,
    ...(existsSync(join(dir, '.env'))
      ? ['.env is not uploaded. Set its production values with: debros deploy secret import FILE']
      : []),
    'The server is uploaded with its imports. List other files that it reads in "include".',
  ].join('\n')
}

/** In a monorepo, a folder such as `apps/web` names a role, and the repository names the app. */
function namingFolderOf(dir: string): string {
  return (ROLE.test(basename(dir)) && ancestorsOf(dir).find(isMonorepo)) || dir
}

function readPackage(dir: string): Package {
  const file = join(dir, 'package.json')
  if (!existsSync(file))
    throw invalid(
      'there is no package.json here. Run this in your project, or create one with "debros init DIR"',
    )
  try {
    return PACKAGE.parse(parseWrittenJson(readGivenText(file)))
  } catch (error) {
    throw invalid(`cannot read package.json: ${errorMessage(error)}`)
  }
}

function usedBy({ dependencies, devDependencies }: Package): (name: string) => boolean {
  return (name) => name in dependencies || name in devDependencies
}

function findFramework(dir: string, manifest: Package, start: StartScript): Server | undefined {
  const has = (path: string): boolean => existsSync(join(dir, path))
  const startsOwn = ({ server, entry = 'index.js', cwd }: Layout): boolean =>
    [server, posix.join(server ?? '', entry), cwd && entry].includes(posix.normalize(start.file ?? ''))
  const framework =
    FRAMEWORKS.find(({ dependencies }) => dependencies.some(usedBy(manifest))) ??
    findAngular(dir) ??
    FRAMEWORKS.find(
      ({ output, layout }) => output && (has(output) || (output.startsWith('.') && startsOwn(layout))),
    )
  if (framework === undefined) return undefined
  const { name, layout, withPublic, needs } = framework
  const unmet = needs.filter(({ files, pattern }) => !pattern.test(textOf(dir, files)))
  const advice = [...unmet.map((need) => need.advice), ...(framework.advice ?? []), ...start.advice]
  if (start.file !== undefined && !startsOwn(layout))
    advice.push(
      `This deploys ${name}'s own server, not ${start.file}. To keep yours, set "server" in ${PROJECT_FILE}`,
    )
  return { name, layout: { ...layout, ...(has('public') && withPublic) }, advice }
}

/** Heroku runs `npm start` if a Procfile has no `web`, so a start script for another file still names a server. */
function findLoneWorker(
  dir: string,
  manifest: Package,
  start: StartScript,
  procfile: Procfile,
): Server | undefined {
  const { web, workerFile, fields } = procfile
  if (web !== undefined || workerFile === undefined) return undefined
  const started = start.file ?? (existsSync(join(dir, 'server.js')) ? 'server.js' : workerFile)
  if (fileOf(dir, started, manifest.main) !== workerFile) return undefined
  if (fields.worker === undefined)
    throw invalid(
      'the only process is a worker with arguments or variables, which nodes do not pass. Move them into its file, and write "worker: node FILE" in the Procfile',
    )
  const check = `The start script runs no Node file, so it is left out. If it is a server, set "server" in ${PROJECT_FILE}`
  const advice = manifest.scripts.start && start.file === undefined ? [check] : []
  return { name: 'a worker', layout: { include: includeFor(dir, manifest, workerFile) }, advice }
}

function findPlainServer(dir: string, manifest: Package, start: StartScript, procfile: Procfile): Server {
  // The file of the start script need not exist yet: it may be the output of a build.
  const named = start.file?.replace(/^\.\/?$/, '') || undefined
  const candidates = named ? [`${named}.js`, named] : [manifest.main || 'index.js', 'server.js', 'app.js']
  const server = candidates.find((path) => existsSync(join(dir, path))) ?? named
  if (server === undefined) {
    const names = FRAMEWORKS.map(({ name }) => name).join(', ')
    const problem = `this project uses none of ${names}, Angular with SSR. Name its server in package.json: "start": "node FILE"`
    throw invalid([problem, ...procfile.advice].join('\n'))
  }
  // A launcher gets the app's own file as an argument.
  const isLauncher = server.startsWith('node_modules/')
  const own = (isLauncher && start.args.find((word) => /\.[cm]?[jt]s$/.test(word))) || server
  const port = !isLauncher && /\.[cm]?[jt]s$/.test(server) ? fixedPortIn(textOf(dir, server)) : undefined
  const advice = [...start.advice]
  if (port !== undefined)
    advice.push(`Check "port" in ${PROJECT_FILE}: the server on port ${port} will be public`)
  if (procfile.web === undefined ? procfile.workerFile !== undefined : start.file === undefined)
    advice.push(
      `Check "server" in ${PROJECT_FILE}: the Procfile has no "web: node FILE", so ${server} is a guess`,
    )
  return {
    name: 'a Node server',
    layout: {
      server: posix.normalize(server),
      ...(start.args.length > 0 && { args: start.args }),
      ...(port !== undefined && { port }),
      ...(start.transpile && { transpile: true }),
      include: includeFor(dir, manifest, own, isLauncher),
      routes: ['/'],
    },
    advice,
  }
}

/** What the code in the file `own` may read without importing it. */
function includeFor(dir: string, manifest: Package, own: string, isLauncher = false): string[] {
  const uses = usedBy(manifest)
  const [top = ''] = posix.normalize(own).split('/', 1)
  const build = PLAIN_SERVER.builds.find((name) => name === top && LOADS_BY_PATTERN.some(uses))
  const places = [...new Set(['.', posix.dirname(own)])].filter(
    (place) => place === '.' || build === undefined,
  )
  const patterns = places.flatMap((place) => PLAIN_SERVER.paths.map((path) => posix.join(place, path)))
  const configs = uses('config') || uses('@feathersjs/configuration') ? ['config'] : []
  const launched = isLauncher && build === undefined ? [own, 'plugins', 'routes'] : []
  const found = [...patterns, ...configs, ...launched].flatMap((one) => globSync(one, { cwd: dir }).sort())
  const engines = PLAIN_SERVER.viewEngines.filter(uses).map((name) => `node_modules/${name}`)
  // `public` is not served as `files`, because only the server knows where it is mounted, and for whom.
  return [...found.map((path) => path.replaceAll(sep, '/')), ...(build ? [build] : []), ...engines]
}

function codeAdvice(dir: string, { dependencies }: Package, { routes }: Layout): string[] {
  const advice = localDriversIn(dependencies).map(
    (name) =>
      `Replace ${name}, which cannot write its file in the code's read-only folder, with a libSQL driver and DATABASE_URL`,
  )
  if ('typeorm' in dependencies)
    advice.push(
      "TypeORM's libSQL driver ignores a token in the URL, so pass it DATABASE_AUTH_TOKEN (see docs/frameworks.md)",
    )
  return routes === undefined ? advice : [...advice, ...shadowedRoutesAdvice(dir, routes)]
}

/** A proposal for `port`, if the code has one server, and ignores the variable PORT. */
function fixedPortIn(code: string): number | undefined {
  if (code.split('.listen(').length !== 2 || /\benv\W+PORT\b/.test(code)) return undefined
  const [, port] = /\.listen\(\s*(?:\{\s*port:\s*)?(\d+)/.exec(code) ?? /\bport\s*=\s*(\d+)/i.exec(code) ?? []
  return Number(port) || undefined
}

function findMigrations(dir: string): { migrations?: string; advice: string[] } {
  const orm = findOrm(dir)
  const version = orm?.name === 'drizzle' ? [] : prismaAdvice(dir)
  if (orm?.isSqlite === false)
    return {
      advice: [
        'Move the schema to SQLite, or keep your database: debros deploy secret set DATABASE_URL',
        ...version,
      ],
    }
  if (orm !== undefined) {
    const advice = existsSync(join(dir, orm.folder)) ? [] : [`Create the first migration: ${orm.generate}`]
    return { migrations: orm.folder, advice: [...version, ...advice] }
  }
  // Only advice: plain files may be for another database, or the app may apply them itself.
  const plain = findSqlFolder(dir)
  const setting = `To apply ${plain}/*.sql when deploying, add "migrations": "${plain}" to ${PROJECT_FILE}. If something else applies them, add "migrations": false`
  return { advice: plain === undefined ? version : [...version, setting] }
}

function invalid(message: string): DebrosError {
  return new DebrosError('INPUT_INVALID', message)
}
