/** nginx and HAProxy in front of a gateway, with nothing set that their defaults leave out. */
import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { freePorts } from '../../../src/testing/free-ports.ts'
import { endProcess, removeDirectory, spawnTracked, temporaryDirectory } from '../../processes/children.ts'
import { waitFor } from '../../processes/wait.ts'
import { samplesOf } from '../../samples/pages.ts'

const PATHS = { ...process.env, PATH: `${process.env.PATH}:/usr/sbin` }

export interface ReverseProxy extends AsyncDisposable {
  readonly url: string
}

export function isInstalled(program: 'nginx' | 'haproxy'): boolean {
  return spawnSync(program, ['-v'], { env: PATHS }).status === 0
}

/**
 * Serves the gateway at `/` and below `/api/`, compressed below `/packed/`, and with the settings that the manual shows
 * below `/sockets/`. Only WebSockets need those.
 */
export async function startNginx(gateway: string): Promise<ReverseProxy> {
  const directory = await temporaryDirectory('nginx')
  const [port = 0] = await freePorts(1)
  return await start('nginx', configureNginx(directory, `127.0.0.1:${port}`, gateway), { directory, port })
}

/** Writes the configuration of {@link startNginx}, and returns the arguments for nginx. */
export function configureNginx(directory: string, listen: string, gateway: string): string[] {
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  mkdirSync(join(directory, 'tmp'))
  writeFileSync(
    join(directory, 'nginx.conf'),
    `daemon off; master_process off; pid nginx.pid; error_log stderr;
events {}
http {
  access_log off;
  ${temporary.map((kind) => `${kind}_temp_path tmp/${kind};`).join(' ')}
  upstream gateway { server ${gateway}; }
  server {
    listen ${listen};
    location / { proxy_pass http://gateway; }
    location /api/ { proxy_pass http://gateway/; }
    location /packed/ { proxy_pass http://gateway/; gzip on; gzip_types *; gzip_proxied any; gzip_min_length 1; }
    ${documented('/sockets/', gateway)}
  }
}
`,
  )
  return ['-p', directory, '-c', join(directory, 'nginx.conf')]
}

function documented(path: string, gateway: string): string {
  const sample = samplesOf('docs/gateway.md').find(({ language }) => language === 'nginx')
  return (sample?.text ?? '').replace('/api/', path).replace('127.0.0.1:6001', gateway)
}

/** With the time limits that Debian's package sets. */
export async function startHaproxy(gateway: string): Promise<ReverseProxy> {
  const directory = await temporaryDirectory('haproxy')
  const [port = 0] = await freePorts(1)
  const file = join(directory, 'haproxy.cfg')
  writeFileSync(
    file,
    `defaults
  mode http
  timeout connect 5000
  timeout client 50000
  timeout server 50000
frontend web
  bind 127.0.0.1:${port}
  default_backend gateway
backend gateway
  compression algo gzip
  server one ${gateway}
`,
  )
  return await start('haproxy', ['-db', '-f', file], { directory, port })
}

async function start(
  program: string,
  args: readonly string[],
  { directory, port }: { readonly directory: string; readonly port: number },
): Promise<ReverseProxy> {
  const child = spawnTracked(program, args, { stdio: ['ignore', 'ignore', 'inherit'], env: PATHS })
  await waitFor(`${program} to listen`, () => listens(port), { servers: [] })
  return {
    url: `http://localhost:${port}`,
    async [Symbol.asyncDispose]() {
      await endProcess(child, 'SIGTERM')
      await removeDirectory(directory)
    },
  }
}

async function listens(port: number): Promise<boolean> {
  return await new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1')
    socket.once('connect', () => resolve(true)).once('error', () => resolve(false))
    socket.once('connect', () => socket.destroy())
  })
}
