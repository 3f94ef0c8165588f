/** Serves an app's static files. Nothing is cached, so a new build or a switched symlink takes effect immediately. */
import { type Stats, statSync } from 'node:fs'
import { open, realpath, stat } from 'node:fs/promises'
import { basename, extname, isAbsolute, join, relative } from 'node:path'
import { Readable } from 'node:stream'
import { DebrosError, hasErrorCode } from '../../base/index.ts'
import { emptyReply, type HttpReply, type HttpRequest } from '../http/index.ts'
import { rangeOf } from './files.ts'

const INDEX = 'index.html'
/** API paths, which never fall back to static files: a mistyped API call must get an error, not the app's page. */
const API = /^\/v[123](?:-protobuf)?(?:\/|$)/
const MISSING = ['ENOENT', 'ENOTDIR', 'ENAMETOOLONG', 'ELOOP', 'EACCES']

export function checkPublicDir(directory: string): void {
  if (statSync(directory, { throwIfNoEntry: false })?.isDirectory()) return
  throw new DebrosError('CONFIG_INVALID', `--public: ${directory} is not a directory; build the app first`)
}

/** Serves the static file at `path`, which is already URL-decoded. Returns undefined if the request is not for a file. */
export async function publicFile(
  root: string,
  path: string,
  request: HttpRequest,
): Promise<HttpReply | undefined> {
  const { method, url, headers } = request
  if ((method !== 'GET' && method !== 'HEAD') || API.test(path) || isHidden(path)) return undefined
  const name = path.endsWith('/') ? path + INDEX : path
  const file = await find(root, name)
  if (file !== undefined) return await send(file, request)
  if (name === path && (await find(root, join(path, INDEX))) !== undefined) {
    // Relative, because a proxy may serve the gateway under a path prefix.
    return emptyReply(302, {
      location: `./${encodeURIComponent(basename(path))}/${url.replace(/^[^?]*/, '')}`,
    })
  }
  // Static site generators write /about as about.html.
  const page = await find(root, `${name}.html`)
  if (page !== undefined) return await send(page, request)
  // Fall back to the index page, whose client-side router handles unknown pages. A missing script or image is still an
  // error.
  const isPage = extname(path) === '' || headers.accept?.includes('text/html')
  const app = isPage ? await find(root, INDEX) : undefined
  return app && (await send(app, request))
}

/** Whether the path contains a dotfile, `..` or a NUL byte. */
function isHidden(path: string): boolean {
  return (
    path.includes('\0') || path.split(/[/\\]/).some((part) => part.startsWith('.') && part !== '.well-known')
  )
}

interface Found {
  readonly name: string
  readonly real: string
  readonly stats: Stats
}

/** Finds a file under `root`. A symlink is followed only if its target is also under `root`, and is not hidden. */
async function find(root: string, name: string): Promise<Found | undefined> {
  try {
    const base = await realpath(root)
    const real = await realpath(join(base, name))
    const inside = relative(base, real)
    if (isHidden(inside) || isAbsolute(inside)) return undefined
    const stats = await stat(real)
    return stats.isFile() ? { name, real, stats } : undefined
  } catch (error) {
    if (MISSING.some((code) => hasErrorCode(error, code))) return undefined
    throw error
  }
}

async function send({ name, real, stats }: Found, request: HttpRequest): Promise<HttpReply> {
  // @ts-expect-error: the package has no types
  const known: string = (await import('mime')).default.getType(name) ?? 'application/octet-stream'
  const type = known.replace('application/javascript', 'text/javascript') // RFC 9239
  // Prefer mtime for the ETag, because it is the same on every machine. But npm and Nix set all mtimes to a fixed date
  // before 2000, which would hide changes, so use ctime for such files.
  const etag = `"${stats.size}-${stats.mtime.getFullYear() > 2000 ? stats.mtimeMs : stats.ctimeMs}"`
  const headers = {
    etag,
    'accept-ranges': 'bytes',
    'cache-control': 'no-cache',
    'content-type': type.startsWith('text/') ? `${type}; charset=utf-8` : type,
    'content-length': String(stats.size),
  }
  request.route = 'public'
  const status = request.headers['if-none-match']?.includes(etag) ? 304 : 200
  if (status === 304 || request.method === 'HEAD' || stats.size === 0)
    return { status, headers, body: Readable.from([]) }
  const { range: asked = '', 'if-range': version = etag } = request.headers
  const range = version === etag ? rangeOf(asked, stats.size) : undefined
  const { start = 0, end = stats.size } = range ?? {}
  if (start >= stats.size) return emptyReply(416, { 'content-range': `bytes */${stats.size}` })
  const body = (await open(real)).createReadStream({ start, end: end - 1 })
  if (range === undefined) return { status, headers, body }
  const part = {
    'content-length': String(end - start),
    'content-range': `bytes ${start}-${end - 1}/${stats.size}`,
  }
  return { status: 206, headers: { ...headers, ...part }, body }
}
