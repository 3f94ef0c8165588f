/** Serves a deployment's files, with the same paths as `--public`. */
import { hash } from 'node:crypto'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { basename, extname } from 'node:path/posix'
import { pipeline } from 'node:stream/promises'
import { rangeOf } from '../server/gateway/index.ts'
import type { Manifest } from './format/index.ts'
import type { HostedApp } from './hosted-app.ts'

type StaticFile = Manifest['files'][string]

/**
 * Matches scripts, styles, fonts and images whose names may contain a bundler's content hash. If a new deployment omits
 * such a file, it is still served from another version of the app. Other omitted files are not.
 */
const HASHED =
  /[-./][\w-]{8,}\.(?:m?js|css|wasm|woff2?)$|^\/(?:assets|static|_\w+)\/.*[-.][\w-]{8,}\.(?:png|jpe?g|svg|webp|avif|gif|[ot]tf)$/

/**
 * Serves the file at the URL-decoded `path`, or returns false if there is none. If `isApp` is set, unknown pages fall
 * back to `index.html`, as in a single-page app.
 */
export async function serveFile(
  app: HostedApp,
  { files }: Manifest,
  { path, isApp }: { readonly path: string; readonly isApp: boolean },
  request: IncomingMessage,
  response: ServerResponse,
): Promise<boolean> {
  if (request.method !== 'GET' && request.method !== 'HEAD') return false
  let file = files[path.endsWith('/') ? `${path}index.html` : path]
  if (file === undefined && files[`${path}/index.html`] !== undefined) {
    const location = `./${encodeURIComponent(basename(path))}/${request.url?.replace(/^[^?]*/, '')}`
    response.writeHead(302, { location }).end()
    return true
  }
  file ??= files[`${path}.html`] ?? (await inOtherVersion(app, path))
  if (isApp && (extname(path) === '' || request.headers.accept?.includes('text/html')))
    file ??= files['/index.html']
  if (file !== undefined) await send(app, file, request, response)
  return file !== undefined
}

/**
 * Looks for the file in the app's other versions, because open browser tabs still request the files of the version that
 * they loaded.
 */
async function inOtherVersion(app: HostedApp, path: string): Promise<StaticFile | undefined> {
  let file = app.upcoming?.files[path]
  for (const { manifest } of app.state.versions.toReversed())
    file ??= (await app.contents.manifest(manifest)).files[path]
  return file && HASHED.test(path) ? file : undefined
}

async function send(
  { contents }: HostedApp,
  file: StaticFile,
  { method, headers }: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const acceptsGzip =
    headers.range === undefined &&
    /\bgzip\b(?!\s*;\s*q=0(?:\.0*)?(?![.\d]))/.test(headers['accept-encoding'] ?? '')
  const content = (acceptsGzip && file.gzip) || file
  const etag = `"${hash('sha256', content.chunks.join(), 'base64url')}"`
  const common = { etag, vary: 'accept-encoding', 'cache-control': 'no-cache', 'accept-ranges': 'bytes' }
  if (headers['if-none-match']?.includes(etag)) return void response.writeHead(304, common).end()
  const { size } = content
  const range =
    size > 0 && (headers['if-range'] ?? etag) === etag ? rangeOf(headers.range ?? '', size) : undefined
  const { start = 0, end = size } = range ?? {}
  if (range && start >= size)
    return void response.writeHead(416, { 'content-range': `bytes */${size}` }).end()
  response.writeHead(range ? 206 : 200, {
    ...common,
    'content-type': file.type,
    'content-length': end - start,
    'x-content-type-options': 'nosniff',
    ...(content !== file && { 'content-encoding': 'gzip' }),
    ...(range && { 'content-range': `bytes ${start}-${end - 1}/${size}` }),
  })
  await pipeline(contents.read(content, start, method === 'HEAD' ? start : end), response)
}
