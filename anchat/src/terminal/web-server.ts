/** Serves the web page to browsers on this machine. The page connects to the cluster itself. */

import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import process from 'node:process'

const TYPES: Readonly<Record<string, string>> = { html: 'text/html', js: 'text/javascript', css: 'text/css' }
/** The page may load its own files, connect to nodes, and run SQLite in a worker. */
const POLICY =
  "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; worker-src 'self' blob:; style-src 'self'; connect-src 'self' ws: wss:; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

/** The ports at which `make run` accepts browsers, and at which `make run-gateway` listens. */
const [BROWSER_PORT, GATEWAY_PORT] = [4101, 8080]

interface Cluster {
  readonly peers?: string | undefined
  readonly url?: string | undefined
}

/** The query string that tells the page where the cluster is. */
async function queryOf({ peers, url }: Cluster): Promise<string> {
  if (peers !== undefined) return `?${new URLSearchParams({ peers })}`
  if (url !== undefined) return `?${new URLSearchParams({ url })}`
  if (await isListening(BROWSER_PORT)) return ''
  if (!(await isListening(GATEWAY_PORT)))
    process.stderr.write('The page needs a gateway: start "make run-gateway", or name one with --url.\n')
  return `?url=http://127.0.0.1:${GATEWAY_PORT}`
}

async function isListening(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1')
  const [{ status }] = await Promise.allSettled([once(socket, 'connect')])
  socket.destroy()
  return status === 'fulfilled'
}

export async function serve(port: number, cluster: Cluster): Promise<void> {
  const query = await queryOf(cluster)
  const folder = new URL('web/', import.meta.url)
  if (!existsSync(new URL('index.html', folder))) throw new Error('the page is not built: make build-anchat')
  const server = createServer(({ url = '/' }, response) => {
    const file = url.split('?')[0]?.slice(1) || 'index.html'
    if (!readdirSync(folder).includes(file)) {
      response.writeHead(404).end('not found')
      return
    }
    response.writeHead(200, {
      'content-type': `${TYPES[file.split('.').at(-1) ?? '']}; charset=utf-8`,
      'content-security-policy': POLICY,
      'cache-control': 'no-cache',
      'x-content-type-options': 'nosniff',
    })
    response.end(readFileSync(new URL(file, folder)))
  })
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject)
    server.listen(port, '127.0.0.1', resolve)
  })
  process.stdout.write(`Anchat is at http://localhost:${port}/${query} until you press Ctrl-C\n`)
  await new Promise((resolve) => process.once('SIGINT', resolve))
}
