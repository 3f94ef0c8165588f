/** PostgreSQL and nginx as Debian installs them, with their default settings, on loopback. */
import { execFileSync } from 'node:child_process'
import { chmodSync, chownSync, globSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { freePorts } from '../../src/testing/free-ports.ts'
import { endProcess, spawnTracked } from '../../test/processes/children.ts'
import type { WebServer, WebServers } from '../systems/web-servers.ts'

const INSTALL = 'install them with: apt-get install postgresql nginx-light'
const NOBODY = 65_534
/** PostgreSQL refuses to run as root. */
const USER = process.getuid?.() === 0 ? { uid: NOBODY, gid: NOBODY } : undefined

/** Debian's. POSTGRES_BIN names another build, such as one with pgvector. */
const FOLDER = process.env.POSTGRES_BIN ?? '/usr/lib/postgresql/*/bin'

export const HAS_POSTGRES = globSync(`${FOLDER}/initdb`).length > 0

export function program(name: string): string {
  const newestFirst = (a: string, b: string): number => b.localeCompare(a, 'en', { numeric: true })
  const [found] = globSync([`${FOLDER}/${name}`, `/usr/sbin/${name}`]).sort(newestFirst)
  if (found === undefined) throw new Error(`this scenario needs PostgreSQL and nginx; ${INSTALL}`)
  return found
}

export function postgresVersion(): string {
  program('nginx')
  return /\d+\.\d+/.exec(execFileSync(program('postgres'), ['--version']).toString())?.[0] ?? 'unknown'
}

/** Returns the primary. With a standby, a commit waits until that has it on disk. */
export async function startPostgres(
  directory: string,
  stack: AsyncDisposableStack,
  { hasStandby }: { readonly hasStandby: boolean },
): Promise<{ url: string; pid: number }> {
  const [port, standbyPort] = await freePorts(2)
  const cwd = join(directory, `postgres-${port}`)
  mkdirSync(cwd)
  chmodSync(directory, 0o711)
  if (USER) chownSync(cwd, USER.uid, USER.gid)
  const run = (name: string, args: string): unknown =>
    execFileSync(program(name), args.split(' '), { cwd, stdio: 'pipe', ...USER })
  const serve = async (data: string, at: number | undefined, settings: string[]): Promise<number> => {
    const args = ['-D', data, '-p', `${at}`, '-h', '127.0.0.1', '-k', '', ...settings]
    const child = spawnTracked(program('postgres'), args, { cwd, stdio: 'ignore', ...USER })
    stack.defer(async () => void (await endProcess(child, 'SIGQUIT')))
    for (let attempt = 1; ; attempt++) {
      await sleep(200)
      try {
        run('pg_isready', `-h 127.0.0.1 -p ${at}`)
        return child.pid as number
      } catch (error) {
        if (attempt === 100) throw error
      }
    }
  }
  run('initdb', '-D primary -U bench -A trust -E UTF8 --no-locale')
  const pid = await serve('primary', port, hasStandby ? ['-c', 'synchronous_standby_names=*'] : [])
  if (hasStandby) {
    run('pg_basebackup', `-D standby -R -c fast -h 127.0.0.1 -p ${port} -U bench`)
    await serve('standby', standbyPort, [])
  }
  return { url: `postgres://bench@127.0.0.1:${port}/postgres`, pid }
}

export async function startNginx(servers: WebServers, directory: string, app: WebServer): Promise<WebServer> {
  const [port = 0] = await freePorts(1)
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((one) => `${one}_temp_path .;`)
  writeFileSync(
    join(directory, `nginx-${port}.conf`),
    `daemon off; master_process off; pid nginx-${port}.pid; events {}
    http { access_log off; ${temporary.join(' ')} keepalive_requests 1000000;
      upstream app { server 127.0.0.1:${app.port}; keepalive 64; keepalive_timeout 4s; keepalive_requests 1000000; }
      server { listen 127.0.0.1:${port};
        location / { proxy_pass http://app; proxy_http_version 1.1; proxy_set_header Connection ""; } } }`,
  )
  const args = ['-p', directory, '-c', `nginx-${port}.conf`, '-e', 'stderr']
  return await servers.start({ port }, program('nginx'), args)
}
