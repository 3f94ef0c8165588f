/** Packages folders as `debros deploy` does, and serves them without a cluster. */
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { createServer, get } from 'node:http'
import { dirname, join } from 'node:path'
import { unescape as decodePath } from 'node:querystring'
import { buffer } from 'node:stream/consumers'
import { onTestFinished, vi } from 'vitest'
import { packageSite } from '../../../src/cli/deploy/site.ts'
import { AppContents } from '../../../src/deploy/contents.ts'
import { DEPLOY_LIMITS, MANIFEST } from '../../../src/deploy/format/index.ts'
import { inOtherVersion, serveFile } from '../../../src/deploy/static-files.ts'
import { removeDirectory, temporaryDirectory } from '../../processes/children.ts'

export async function folderWith(files: Record<string, string | Buffer>) {
  const folder = await temporaryDirectory('site')
  onTestFinished(() => removeDirectory(folder))
  for (const [name, data] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), data)
  }
  return folder
}

export async function siteWith(files, { isApp = true, isStoredBy030 = false, project = {} } = {}) {
  const stored = new Map()
  function add(data: Buffer) {
    const chunks: string[] = []
    for (let at = 0; at < data.length; at += DEPLOY_LIMITS.chunkBytes) {
      const chunk = data.subarray(at, at + DEPLOY_LIMITS.chunkBytes)
      chunks.push(hash('sha256', chunk))
      stored.set(chunks.at(-1), chunk)
    }
    return { size: data.length, chunks }
  }
  const dataDir = await folderWith({})
  const chunk = vi.fn(async (_, name) => stored.get(name))
  const contents = new AppContents(Object({ chunk }), 'shop', dataDir)
  const app = Object({ contents, state: { versions: [] }, keptFile: (path) => inOtherVersion(app, path) })
  async function deploy(next) {
    const settings = Object({ files: await folderWith(next), ...project })
    app.manifest = MANIFEST.parse(await packageSite(settings, add))
    if (isStoredBy030) {
      delete app.manifest.site
      for (const path in app.manifest.files) delete app.manifest.files[path].br
    }
    app.state.versions.push({ manifest: add(Buffer.from(JSON.stringify(app.manifest))) })
  }
  await deploy(files)

  const serving = new Set()
  const server = createServer((request, response) => {
    const path = decodePath(request.url!.split('?')[0])
    serving.add(request)
    serveFile(app, app.manifest, { path, isApp }, request, response)
      .then((isServed) => isServed || response.end('passed on'))
      .catch(() => (response.headersSent ? response.destroy() : response.writeHead(503).end()))
      .finally(() => serving.delete(request))
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => {
    server.close().closeAllConnections()
    contents.dropUnpacked()
  })
  const { port } = Object(server.address())
  const open = async (path, headers = {}) =>
    (await once(get({ host: '127.0.0.1', port, path, headers }), 'response'))[0]
  async function load(path, headers = {}) {
    const response = await open(path, headers)
    return { status: response.statusCode, headers: response.headers, body: await buffer(response) }
  }
  /** "STATUS LOCATION" or "STATUS BODY" of a browser's navigation. */
  async function visit(path) {
    const { status, headers, body } = await load(path, { accept: 'text/html' })
    return `${status} ${headers.location ?? body}`.trim()
  }
  return { deploy, open, load, visit, contents, chunk, dataDir, serving }
}
