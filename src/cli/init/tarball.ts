/** Packs debros into a tarball for a new project to depend on, because we do not own the package name on npm. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync, gzipSync } from 'node:zlib'
import { packTar, unpackTar } from 'modern-tar'
import { DebrosError, errorMessage, isSingleExecutable } from '../../base/index.ts'
import { filesIn, packageRoot, templatePaths } from './template.ts'

const ADVICE = 'run "npm pack" in a checkout of debros, and pass the tarball with --package'

/**
 * Packs this installation of debros into a tarball. A new project cannot depend on the installation by path: under npx
 * it is only in a cache, and a local checkout does not exist on deployment servers.
 */
export async function ownTarball(): Promise<Uint8Array> {
  const root = isSingleExecutable() ? undefined : packageRoot()
  if (root === undefined || !existsSync(join(root, 'dist/index.js')))
    throw new DebrosError('INPUT_INVALID', `this program does not include the client library: ${ADVICE}`)
  const build = /build-\w+/.exec(readFileSync(join(root, 'dist/index.js'), 'utf8'))?.[0]
  const unused = new RegExp(`^dist/(?:binary|unfinished-|${build}/cache|(?!${build})build-[\\da-f]+$)`)
  const files = ['dist', 'docs'].flatMap((folder) => filesIn(root, (path) => unused.test(path), folder))
  const entries = ['package.json', 'LICENSE', ...files, ...templatePaths(root)].map((path) => {
    const body = readFileSync(join(root, path))
    return { header: { name: `package/${path}`, size: body.length }, body }
  })
  return gzipSync(await packTar(entries))
}

export async function readTarball(path: string): Promise<Uint8Array> {
  try {
    const bytes = readFileSync(path)
    const [manifest] = await unpackTar(gunzipSync(bytes), {
      filter: ({ name }) => name === 'package/package.json',
    })
    if (manifest && JSON.parse(new TextDecoder().decode(manifest.data)).name === 'debros') return bytes
    throw new Error('it contains something else')
  } catch (cause) {
    throw new DebrosError('INPUT_INVALID', `${path} is not debros (${errorMessage(cause)}): ${ADVICE}`)
  }
}
