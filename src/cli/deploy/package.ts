/** Turns a built project into a manifest and its chunks. */
import { hash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { join, relative } from 'node:path'
import { gzipSync } from 'node:zlib'
import {
  type Content,
  DEPLOY_LIMITS,
  deployFailed,
  MANIFEST,
  type Manifest,
  parseAs,
} from '../../deploy/format/index.ts'
import { PROJECT_FILE, type Project, publicFoldersOf } from './project.ts'

const COMPRESSIBLE = /^text\/|json|xml|wasm|font\/[ot]tf/
const COMPRESS_BYTES_MIN = 1_024

export interface AppPackage {
  readonly manifest: Content
  /** The contents of the chunks, keyed by hash. */
  readonly chunks: ReadonlyMap<string, Buffer>
}

export async function packageOf(project: Project): Promise<AppPackage> {
  const { routes, schedules, login, generatedSecrets, memoryMiB, server } = project
  const root = publicFoldersOf(project)[0]?.folder
  // @ts-expect-error: the package has no types
  const { default: mime } = await import('mime')
  checkPaths(root, server)
  const chunks = new Map<string, Buffer>()
  const add = (data: Buffer): Content => {
    const content: Content = { size: data.length, chunks: [] }
    for (let at = 0; at < data.length; at += DEPLOY_LIMITS.chunkBytes) {
      const chunk = data.subarray(at, at + DEPLOY_LIMITS.chunkBytes)
      const name = hash('sha256', chunk)
      chunks.set(name, chunk)
      content.chunks.push(name)
    }
    return content
  }
  const found = root === undefined ? [] : publicFilesIn(root)
  if (root !== undefined && found.length === 0) throw deployFailed(`${root} is empty; build the app first`)
  if (found.reduce((sum, { size }) => sum + size, 0) > DEPLOY_LIMITS.bytes)
    throw deployFailed(`the files in ${root} exceed 1 GiB`)
  const files: Manifest['files'] = {}
  for (const { path, file } of found) {
    const data = readFileSync(file)
    const known: string =
      mime.getType(path.replace(/apple-app-site-association$/, '$&.json')) ?? 'application/octet-stream'
    const type = known
      .replace('application/javascript', 'text/javascript')
      .replace(/^text\/.*/, '$&; charset=utf-8')
    const isCompressed = COMPRESSIBLE.test(type) && data.length >= COMPRESS_BYTES_MIN
    files[path] = { ...add(data), type, ...(isCompressed && { gzip: add(gzipSync(data)) }) }
  }
  const manifest = {
    routes,
    schedules,
    login,
    generatedSecrets,
    memoryMiB,
    files,
    server: server && add(readFileSync(server)),
  }
  return { manifest: add(Buffer.from(JSON.stringify(parseAs(MANIFEST, 'the deployment', manifest)))), chunks }
}

function checkPaths(files?: string, server?: string): void {
  if (files !== undefined && !statSync(files, { throwIfNoEntry: false })?.isDirectory())
    throw deployFailed(`${files} is not a folder; build the app first`)
  if (server !== undefined && !statSync(server, { throwIfNoEntry: false })?.isFile())
    throw deployFailed(`${server} is not a file; build the app first`)
  const exposed = [PROJECT_FILE, server].find((path) => files !== undefined && path && isPublic(files, path))
  if (exposed)
    throw deployFailed(`"files" would publish ${exposed}; give the static files a folder of their own`)
}

/** Whether the file may be published. False for dotfiles, and for symlinks that point outside the folder. */
function isPublic(root: string, file: string): boolean {
  const parts = relative(realpathSync(root), realpathSync(file)).split(/[/\\]/)
  return !parts.some(isHidden)
}

function isHidden(name: string): boolean {
  return name.startsWith('.') && name !== '.well-known'
}

function publicFilesIn(
  root: string,
  folder = '',
): { readonly path: string; readonly file: string; readonly size: number }[] {
  return readdirSync(join(root, folder))
    .sort()
    .flatMap((name) => {
      if (isHidden(name)) return []
      const [path, file] = [`${folder}/${name}`, join(root, folder, name)]
      if (!existsSync(file) || !isPublic(root, file))
        throw deployFailed(`${file} is a symlink whose target is missing, hidden or outside ${root}`)
      const stats = statSync(file)
      return stats.isDirectory()
        ? publicFilesIn(root, path)
        : stats.isFile()
          ? { path, file, size: stats.size }
          : []
    })
}
