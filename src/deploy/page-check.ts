/** Looks at a version that is not live yet as a browser would: its home page, and the scripts and styles that it names. */
import { unescape as decodePath } from 'node:querystring'
import { setImmediate } from 'node:timers/promises'
import { isGatewayPath, isRouted, type PageReport, routesOf } from './format/index.ts'
import type { HostedApp } from './hosted-app.ts'
import type { AppRelease } from './release.ts'
import { resolveFile } from './static-files.ts'

const CHECK_MS = 20_000
const REDIRECTS_MAX = 5
const ASSETS_MAX = 200
const CONCURRENCY = 6
const STEP_CHARS = 4_096
const PAGE_BYTES_MAX = 1024 * 1024
const HTML = 'text/html'
const RUN_SCRIPT = /^(?:module|(?:text|application)\/(?:java|ecma)script|)$/i
const LOADED_LINK = /(?:^|\s)(?:stylesheet|modulepreload)(?:\s|$)/i

interface Visit {
  readonly app: HostedApp
  readonly release: AppRelease
  readonly signal: AbortSignal
}

interface Fetched {
  readonly url: URL
  readonly status: number
  /** Set if the response is a page. */
  readonly html?: string | undefined
  readonly location?: string | undefined
}

/** Never rejects. Assets that do not respond in time are not reported as missing. */
export async function checkPage(app: HostedApp, release: AppRelease): Promise<PageReport> {
  const visit = { app, release, signal: AbortSignal.timeout(CHECK_MS) }
  const home = new URL('/', app.site.url)
  const { url, status, html } = await follow(visit, home, HTML)
  const assets = html === undefined || status !== 200 ? [] : await assetsIn(html, url, visit.signal)
  const due = assets.filter((asset) => isOwn(visit, asset)).slice(0, ASSETS_MAX)
  const missing: { path: string; problem: string }[] = []
  let fetched = 0
  const work = async (): Promise<void> => {
    for (let asset = due.shift(); asset !== undefined; asset = due.shift()) {
      const { status, html } = await follow(visit, asset, '*/*')
      if (visit.signal.aborted) return
      fetched++
      const path = asset.pathname
      if (status === 0 || status >= 400)
        missing.push({ path, problem: status ? `status ${status}` : 'no response' })
      else if (status === 200 && html !== undefined) missing.push({ path, problem: 'an HTML page instead' })
    }
  }
  await Promise.all(Array.from({ length: CONCURRENCY }, work))
  missing.sort((a, b) => a.path.localeCompare(b.path))
  return { path: url.pathname, status, assets: fetched, missing }
}

function isOwn({ app, release }: Visit, { origin, pathname }: URL): boolean {
  return origin === new URL(app.site.url).origin && !isGatewayPath(pathname, routesOf(release.manifest))
}

/** Follows redirects within the app. */
async function follow(visit: Visit, url: URL, accept: string, left = REDIRECTS_MAX): Promise<Fetched> {
  const fetched = await get(visit, url, accept).catch((): Fetched => ({ url, status: 0 }))
  const { status, location } = fetched
  const next = status >= 300 && status < 400 && location !== undefined && URL.parse(location, url.href)
  return next && left > 0 && isOwn(visit, next) ? await follow(visit, next, accept, left - 1) : fetched
}

/** Routes as `serveApp` does, but other versions' files do not count. */
async function get({ app, release, signal }: Visit, url: URL, accept: string): Promise<Fetched> {
  const { manifest } = release
  const routes = routesOf(manifest)
  const [isForCode, rendersPages] = [isRouted(url.pathname, routes), routes.includes('/')]
  const request = { path: decodePath(url.pathname), isApp: !rendersPages, accept }
  const resolved = isForCode ? undefined : resolveFile(manifest, request)
  if (resolved !== undefined) {
    if ('location' in resolved) return { url, ...resolved }
    const { status, file } = resolved
    return {
      url,
      status,
      html: file?.type.startsWith(HTML) ? await textOf(app.contents.read(file)) : undefined,
    }
  }
  const process = isForCode || rendersPages ? await release.process() : undefined
  if (process === undefined) return { url, status: 404 }
  const { statusCode: status, headers, body } = await process.get(url.href, signal, accept)
  const isPage = String(headers['content-type']).toLowerCase().startsWith(HTML)
  body.on('error', () => {})
  // A page that streams without end has named its scripts by the time that it is cut off.
  const html = isPage ? await textOf(body) : void body.resume()
  return { url, status, html, location: headers.location?.toString() }
}

async function textOf(body: AsyncIterable<Uint8Array>): Promise<string> {
  const chunks: Uint8Array[] = []
  let bytes = 0
  try {
    for await (const chunk of body) {
      chunks.push(chunk)
      bytes += chunk.length
      if (bytes > PAGE_BYTES_MAX) break
    }
  } catch {
    // A browser, too, uses what has arrived.
  }
  return Buffer.concat(chunks).toString()
}

/** The scripts and styles that a browser would load, without duplicates. */
async function assetsIn(html: string, page: URL, signal: AbortSignal): Promise<URL[]> {
  const { Parser } = await import('htmlparser2')
  const references: string[] = []
  let base: string | undefined
  let inertDepth = 0
  const isInert = (name: string): boolean => name === 'template' || name === 'noscript'
  const parser = new Parser({
    onopentag(name, { src, href, rel = '', type = '', nomodule }) {
      if (isInert(name)) inertDepth++
      if (inertDepth > 0) return
      if (name === 'base') base ??= href
      else if (name === 'script' && src && nomodule === undefined && RUN_SCRIPT.test(type))
        references.push(src)
      else if (name === 'link' && href && LOADED_LINK.test(rel)) references.push(href)
    },
    onclosetag(name) {
      if (isInert(name)) inertDepth--
    },
  })
  // In steps, because this is Raft's thread, and some markup takes quadratic time.
  for (let at = 0; at < html.length && !signal.aborted; at += STEP_CHARS) {
    parser.write(html.slice(at, at + STEP_CHARS))
    await setImmediate()
  }
  const { href } = URL.parse(base ?? '', page.href) ?? page
  const urls = references.flatMap((reference) => URL.parse(reference, href) ?? [])
  return [...new Map(urls.map((url) => [url.href, url])).values()]
}
