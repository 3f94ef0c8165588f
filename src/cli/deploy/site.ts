/** Packages a project's static files, with their compressed forms and the rules for serving them. */
import { readFileSync } from 'node:fs'
import { brotliCompressSync, brotliDecompressSync, constants, gunzipSync, gzipSync } from 'node:zlib'
import { type Content, DEPLOY_LIMITS, deployFailed, type Manifest } from '../../deploy/format/index.ts'
import type { Project } from './project.ts'
import { type PublicFile, publicFilesOf } from './site-files.ts'
import { readHeaderRules, readRedirectRules } from './site-rules.ts'

const COMPRESSIBLE = /^text\/|json|xml|wasm|font\/[ot]tf/
const COMPRESS_BYTES_MIN = 1_024
/** Brotli's best quality takes two seconds per MiB, so only this much gets it. Quality 5 is as fast as gzip. */
const BEST_BROTLI_BYTES = 1024 * 1024
const BLOCKS_RENDERING = /\.(?:m?js|css)$/

export async function packageSite(
  project: Project,
  add: (data: Buffer) => Content,
): Promise<Pick<Manifest, 'files' | 'site'>> {
  const found = publicFilesOf(project)
  if ([...found.values()].reduce((sum, { size }) => sum + size, 0) > DEPLOY_LIMITS.bytes)
    throw deployFailed('the static files exceed 1 GiB')
  const [headers, redirects] = [found.get('/_headers'), found.get('/_redirects')]
  found.delete('/_headers')
  found.delete('/_redirects')
  const site = {
    immutable: project.immutable ?? [],
    headers: headers && readHeaderRules(headers.file),
    redirects: redirects && readRedirectRules(redirects.file),
  }
  return { files: await packageFiles(found, add), site }
}

async function packageFiles(
  found: ReadonlyMap<string, PublicFile>,
  add: (data: Buffer) => Content,
): Promise<Manifest['files']> {
  let bestBytes = BEST_BROTLI_BYTES
  const brotliOf = (path: string, data: Buffer): Buffer => {
    const isBest = BLOCKS_RENDERING.test(path) && data.length <= bestBytes
    if (isBest) bestBytes -= data.length
    return brotliCompressSync(data, { params: { [constants.BROTLI_PARAM_QUALITY]: isBest ? 11 : 5 } })
  }
  const files: Manifest['files'] = {}
  for (const { path, file } of found.values()) {
    const data = readFileSync(file)
    files[path] = { ...add(data), type: await typeOf(path) }
    if (!COMPRESSIBLE.test(files[path].type) || data.length < COMPRESS_BYTES_MIN) continue
    const gzip = precompressed(found.get(`${path}.gz`), gunzipSync, data) ?? gzipSync(data)
    files[path].gzip = add(gzip)
    const br = precompressed(found.get(`${path}.br`), brotliDecompressSync, data) ?? brotliOf(path, data)
    if (br.length < gzip.length) files[path].br = add(br)
  }
  return files
}

/** The build's own compressed form of `data`, unless it is stale or something else. */
function precompressed(
  sibling: PublicFile | undefined,
  decompress: typeof gunzipSync,
  data: Buffer,
): Buffer | undefined {
  if (sibling === undefined) return undefined
  const compressed = readFileSync(sibling.file)
  try {
    return decompress(compressed, { maxOutputLength: data.length }).equals(data) ? compressed : undefined
  } catch {
    return undefined
  }
}

async function typeOf(path: string): Promise<string> {
  // @ts-expect-error: the package has no types
  const { default: mime } = await import('mime')
  const known: string =
    mime.getType(path.replace(/apple-app-site-association$/, '$&.json')) ?? 'application/octet-stream'
  return known.replace('application/javascript', 'text/javascript').replace(/^text\/.*/, '$&; charset=utf-8')
}
