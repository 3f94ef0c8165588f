/**
 * The checked build: the newest one with SQLite's assertions and ours, its debugging allocator, and UBSan. It is neither
 * shipped nor committed. test/checked-sqlite.cjs loads it, and provides the imports that report a failed check.
 */
import { existsSync, globSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { BUILDS, type Build } from '../builds.ts'
import { CACHE, compile, SOURCES, sha256 } from '../compiler.ts'

const NEWEST = BUILDS.at(-1)!

/** Without lookaside, each allocation has its own bounds. */
export const WITH_ASSERTIONS: Build = {
  ...NEWEST,
  options: [...NEWEST.options, 'SQLITE_DEBUG', 'SQLITE_OMIT_LOOKASIDE'],
  changes: [
    ...NEWEST.changes,
    // During a read, our VFS rejects all writes, even those of a rollback. The connection is discarded afterwards.
    [
      '|| rc==SQLITE_CANTOPEN\n  );\n\n  /* If an error occurs during a ROLLBACK',
      '|| rc==SQLITE_CANTOPEN || rc==SQLITE_READONLY\n  );\n\n  /* If an error occurs during a ROLLBACK',
    ],
    // This fails in stock SQLite too: a prefix query has two readers of pending terms, which tie once both are exhausted.
    ['assert( xCmp(apSegment[i], apSegment[i+1])<0 );', 'assert( xCmp(apSegment[i], apSegment[i+1])<=0 );'],
  ],
}

const CHECKED: Build = {
  ...WITH_ASSERTIONS,
  name: 'checked',
  options: [...WITH_ASSERTIONS.options, 'SQLITE_MEMDEBUG'],
  flags: [
    ...(NEWEST.flags ?? []),
    `-I${import.meta.dirname}`, // for assert.h
    '-fsanitize=undefined',
    '-fno-sanitize=function', // WebAssembly checks the type of each indirect call
    `-fsanitize-ignorelist=${join(import.meta.dirname, 'unchecked.txt')}`,
    '-finline-hint-functions', // and no others: small functions compile faster
  ],
}

const LINKER = [
  '-sERROR_ON_UNDEFINED_SYMBOLS=0', // UBSan's handlers become imports
  '-sWARN_ON_UNDEFINED_SYMBOLS=0',
  '-Wl,--allow-multiple-definition', // stdio brings a second emscripten_resize_heap(), and the first one counts
  '--profiling-funcs', // names in stack traces
]

/** Returns the path of the module. */
export function compileChecked(): string {
  return unlessCurrent(join(CACHE, 'checked/checked.wasm'), /^checked\/replay\./, (file) =>
    writeFileSync(file, compile(CHECKED, { optimization: '-O1', linker: LINKER })),
  )
}

/** Makes a file, unless the checksums beside it show that it was made of the current sources. Returns its path. */
export function unlessCurrent(file: string, unused: RegExp, make: (file: string) => void): string {
  const paths = globSync('**/*.{c,h,ts,txt}', { cwd: SOURCES }).filter((path) => !unused.test(path))
  const sums = JSON.stringify(paths.sort().map((path) => [path, sha256(readFileSync(join(SOURCES, path)))]))
  const stamp = `${file}.json`
  if (existsSync(file) && existsSync(stamp) && readFileSync(stamp, 'utf8') === sums) return file
  // Tests may be running with the old file.
  make(`${file}.new`)
  renameSync(`${file}.new`, file)
  writeFileSync(stamp, sums)
  return file
}
