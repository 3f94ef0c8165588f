/**
 * Collects our licence and those of every package installed with us, because these licences require that from anybody
 * who distributes the packages. A text shared by several packages appears once.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

interface LockedPackage {
  readonly version?: string
  readonly license?: string
  readonly dev?: boolean
}

const RULE = '-'.repeat(78)

/** Packages that are only installed for development, but are in the console. */
const BUNDLED = ['highlight.js', 'preact', 'uplot'].map((name) => `node_modules/${name}`)

/** Compiled into the native code of classic-level. */
const IN_NATIVE_CODE = {
  LevelDB: 'node_modules/classic-level/deps/leveldb/leveldb-1.20/LICENSE',
  Snappy: 'node_modules/classic-level/deps/snappy/snappy/COPYING',
}
/** Compiled into SQLite (sqlite/), which itself has no licence. These are copies from the compiler's release. */
const IN_SQLITE = {
  'The C library musl': 'packaging/licenses/musl.txt',
  Emscripten: 'packaging/licenses/emscripten.txt',
}
/** The Node in the single executable. Its package has no such file, so this is a copy from the release. */
const NODE = 'packaging/licenses/node.txt'

/** Writes the licences next to the build. */
export function writeLicenses(
  root: string,
  directory: string,
  { withNode = false, isShipped = (_path: string): boolean => true } = {},
): void {
  const byText = new Map<string, string[]>()
  const missing: string[] = []
  for (const [path, { version = '', license = 'unknown licence' }] of installed(root)) {
    if (!isShipped(path)) continue
    const name = path.slice(path.lastIndexOf('node_modules/') + 'node_modules/'.length)
    const title = `${name} ${version} (${license})`
    const text = textOf(join(root, path))
    if (text === '') missing.push(title)
    else byText.set(text, [...(byText.get(text) ?? []), title])
  }

  const shared = [...byText].map(([text, titles]) => ({ titles: [...new Set(titles)].sort(), text }))
  shared.sort((a, b) => (a.titles[0]! < b.titles[0]! ? -1 : 1))
  const read = (path: string): string => readFileSync(join(root, path), 'utf8').trim()
  const sections = [
    `debros\n\n${read('LICENSE')}`,
    'SQLite is in the public domain.',
    ...Object.entries({ ...IN_SQLITE, ...IN_NATIVE_CODE }).map(([name, path]) => `${name}\n\n${read(path)}`),
    ...(withNode ? [`Node\n\n${read(NODE)}`] : []),
    ...shared.map(({ titles, text }) => `${titles.join('\n')}\n\n${text}`),
    `Without a text of their own:\n\n${[...new Set(missing)].sort().join('\n')}`,
  ]
  writeFileSync(join(directory, 'licenses.txt'), `${sections.join(`\n\n${RULE}\n\n`)}\n`)
}

/** Packages that are needed at runtime, or are in the console, by path. */
function installed(root: string): readonly (readonly [path: string, LockedPackage])[] {
  const lock = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')) as {
    packages: Record<string, LockedPackage>
  }
  return Object.entries(lock.packages).filter(
    ([path, { dev }]) => path !== '' && (dev !== true || BUNDLED.includes(path)),
  )
}

/** The texts of all licence and notice files; "" if the package has none, or is optional and not installed. */
function textOf(directory: string): string {
  try {
    return readdirSync(directory)
      .filter((name) => /^(?:licen[cs]e|copying|notice)/i.test(name))
      .sort()
      .map((name) => readFileSync(join(directory, name), 'utf8').replaceAll('\r\n', '\n').trim())
      .join('\n\n')
  } catch {
    return ''
  }
}
