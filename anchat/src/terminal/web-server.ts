/** Serves the web page to browsers on this machine. The page connects to the cluster itself. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import process from 'node:process'

const TYPES: Readonly<Record<string, string>> = { html: 'text/html', js: 'text/javascript', css: 'text/css' }
/** The page may load its own files, connect to nodes, and run SQLite in a worker. */
const POLICY =
  "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; worker-src 'self' blob:; style-src 'self'; connect-src 'self' ws: wss:; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

export async function serve(port: number, peers: string | undefined): Promise<void> {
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
  const query = peers === undefined ? '' : `?peers=${encodeURIComponent(peers)}`
  process.stdout.write(`Anchat is at http://localhost:${port}/${query} until you press Ctrl-C\n`)
  await new Promise((resolve) => process.once('SIGINT', resolve))
}
