/** Decides which file or redirect a path gets. A deployment without site rules has the same paths as `--public`. */
import { basename, extname } from 'node:path/posix'
import type { IncomingRequest, OutgoingResponse } from '../server/http/index.ts'
import { isRedirect, type Manifest } from './format/index.ts'
import type { KeptFile, ServedApp } from './served-apps.ts'
import { applyHeaderRules, isImmutable, pathOf, redirectOf } from './site/rules.ts'
import { type StaticFile, sendFile } from './site/send-file.ts'
import type { AppState } from './types.ts'

/**
 * Matches scripts, styles, fonts and images whose names may contain a bundler's content hash. If a new deployment omits
 * such a file or an immutable one, it is still served from another version of the app. Other omitted files are not.
 */
const HASHED =
  /[-./][\w-]{8,}\.(?:m?js|css|wasm|woff2?)$|^\/(?:assets|static|_\w+)\/.*[-.][\w-]{8,}\.(?:png|jpe?g|svg|webp|avif|gif|[ot]tf)$/
/** Tells a link to a missing file from a single-page app's route with a dot, such as `/users/jane.doe`. */
const FILE_EXTENSION =
  /^\.(?:pdf|epub|(?:doc|xls|ppt)x?|od[tsp]|csv|txt|xml|json|ics|zip|t?gz|tar|xz|7z|dmg|exe|msi|apk|deb|rpm|iso|png|jpe?g|gif|svg|webp|avif|ico|mp[34]|webm|mov|wav|ogg|m?js|css|map|wasm|woff2?|html?|php)$/i
/** How deep a folder with its own `404.html` may be. */
const NOT_FOUND_DEPTH_MAX = 8

type Resolved =
  | { readonly status: number; readonly location: string }
  | { readonly status: number; readonly file: StaticFile | undefined; readonly isImmutable?: boolean }

/**
 * Responds to the URL-decoded `path`, or returns false if no file or rule applies. `isApp` means that no server code
 * renders pages, so that unknown ones get `404.html` or `index.html`.
 */
export async function serveFile(
  app: ServedApp,
  manifest: Manifest,
  { path, isApp }: { readonly path: string; readonly isApp: boolean },
  request: IncomingRequest,
  response: OutgoingResponse,
): Promise<boolean> {
  if (request.method !== 'GET' && request.method !== 'HEAD') return false
  const existing = inVersion(manifest, path) ?? (extname(path) === '' ? undefined : await app.keptFile(path))
  const resolved = resolveFile(manifest, { path, isApp, accept: request.headers.accept }, existing)
  if (resolved === undefined) return false
  if ('location' in resolved) {
    response.writeHead(resolved.status, { location: withQuery(resolved.location, request) }).end()
    return true
  }
  const { file, status } = resolved
  if (file === undefined) {
    response
      .writeHead(status, { 'content-type': 'text/plain; charset=utf-8', 'cache-control': 'no-cache' })
      .end('not found\n')
    return true
  }
  const headers = {
    'content-type': file.type,
    'cache-control': resolved.isImmutable ? 'public, max-age=31536000, immutable' : 'no-cache',
    'x-content-type-options': 'nosniff',
  }
  if (manifest.site?.headers) applyHeaderRules(manifest.site, [path, ...aliasesOf(manifest, path)], headers)
  // The rules for these two were meant for the missing file.
  if (status !== 200) headers['content-type'] = file.type
  if (resolved !== existing && !/no-store/i.test(headers['cache-control']))
    headers['cache-control'] = 'no-cache'
  await sendFile(app.contents, { file, status, headers }, request, response)
  return true
}

/** The file or redirect for a request, as in {@link serveFile}. */
export function resolveFile(
  manifest: Manifest,
  {
    path,
    isApp,
    accept = '',
  }: { readonly path: string; readonly isApp: boolean; readonly accept: string | undefined },
  existing = inVersion(manifest, path),
): Resolved | undefined {
  const hasFile = existing !== undefined
  return (
    byRule(manifest, path, { hasFile }) ?? existing ?? (isApp ? fallback(manifest, path, accept) : undefined)
  )
}

function fileAt({ files }: Manifest, path: string): StaticFile | undefined {
  return files[path.endsWith('/') ? `${path}index.html` : path] ?? files[`${path}.html`]
}

/** The other paths of the same page, which must not get around its rules. */
function aliasesOf(manifest: Manifest, path: string): string[] {
  const file = fileAt(manifest, path)
  if (file === undefined) return []
  const stem = path.endsWith('/') ? `${path}index` : path.replace(/\.html$/, '')
  const paths = new Set([stem, `${stem}.html`, stem.replace(/\/index$/, '/')])
  return [...paths].filter((other) => other !== path && fileAt(manifest, other) === file)
}

function inVersion(manifest: Manifest, path: string): Resolved | undefined {
  const { files, site } = manifest
  const file = fileAt(manifest, path)
  // A folder's page needs the slash for its relative links. 0.3.0 prefers it even to `PATH.html`.
  if ((site ? file : files[path]) === undefined && files[`${path}/index.html`])
    return { status: 302, location: `./${encodeURIComponent(basename(path))}/` }
  return file && { status: 200, file, isImmutable: isImmutable(site, path) }
}

/** Open browser tabs still request the files of the version that they loaded. */
export async function inOtherVersion(
  app: Pick<ServedApp, 'contents'> & {
    readonly state: AppState
    readonly upcoming: { readonly manifest: Manifest } | undefined
  },
  path: string,
): Promise<KeptFile | undefined> {
  const keptIn = ({ files, site }: Manifest): KeptFile | undefined => {
    const kept = files[path] && { status: 200, file: files[path], isImmutable: isImmutable(site, path) }
    return kept && (kept.isImmutable || HASHED.test(path)) ? kept : undefined
  }
  let kept = app.upcoming && keptIn(app.upcoming.manifest)
  for (const { manifest } of app.state.versions.toReversed())
    kept ??= keptIn(await app.contents.manifest(manifest))
  return kept
}

function byRule(
  manifest: Manifest,
  path: string,
  options: { readonly hasFile: boolean },
): Resolved | undefined {
  const { site } = manifest
  if (site?.redirects === undefined) return undefined
  const rule =
    redirectOf(site, path, options) ??
    aliasesOf(manifest, path)
      .map((alias) => redirectOf(site, alias, options))
      .find((one) => one && one.status >= 400)
  if (rule === undefined) return undefined
  const { status, to } = rule
  if (isRedirect(rule)) return { status, location: to }
  const file = fileAt(manifest, pathOf(to)) ?? fileAt(manifest, `${pathOf(to)}/`)
  const isMissingAsset = status === 200 && !rule.force && isImmutable(site, path)
  if (file && !isMissingAsset) return { status, file }
  return { status: status === 200 ? 404 : status, file: notFoundPage(manifest, path) }
}

function fallback(manifest: Manifest, path: string, accept: string): Resolved | undefined {
  const { files, site } = manifest
  if (site) {
    if (path.endsWith('/') && files[`${path.slice(0, -1)}.html`])
      return { status: 302, location: `../${encodeURIComponent(basename(path))}` }
    const file = notFoundPage(manifest, path)
    if (file || FILE_EXTENSION.test(extname(path)) || isImmutable(site, path)) return { status: 404, file }
  }
  const file = files['/index.html']
  const isPage = extname(path) === '' || accept.includes('text/html')
  return file && isPage ? { status: 200, file } : undefined
}

/** The nearest `404.html` above the path. */
function notFoundPage({ files }: Manifest, path: string): StaticFile | undefined {
  const folders = path.split('/', NOT_FOUND_DEPTH_MAX + 2).slice(0, -1)
  return folders.map((_, i) => files[`${folders.slice(0, i + 1).join('/')}/404.html`]).findLast(Boolean)
}

/** Passes the request's query on, unless the location has its own. */
function withQuery(location: string, { url = '' }: IncomingRequest): string {
  return location.includes('?') ? location : location.replace(/(?=#)|$/, () => url.replace(/^[^?]*/, ''))
}
