/**
 * The builds of SQLite that replicas run, see sqlite/. Two builds can store different bytes for the same
 * statement, so a node rejects any unlisted build, such as one substituted by a package manager or a patch.
 *
 * This module must stay directly in src/sql, so that the builds folder has the same relative path for the executables
 * and for the library.
 */
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import {
  DEFAULT_KEYS_LEVEL,
  DETERMINISM_LEVEL,
  DebrosError,
  embeddedFile,
  FAILURES_LEVEL,
  ROW_SECURITY_LEVEL,
  SQLITE_BUILD_LEVEL,
} from '../base/index.ts'
import { NEWEST_BUILD } from './newest-build.ts'

/** The checksums, as printed by `npm run sqlite`. Each build is named after the lowest feature level that uses it. */
const BUILDS = {
  'rules-0': '73d823ac3bdf271c91d69517f3f32e0346a4d923b29874197fe4caeda1674e34',
  'rules-4': '50f145cc257272f1ce43c9d8bcd8a58deb930681b4326db6de0ce2436597c1ac',
  'rules-5': '9dba1520c857c67fac9e75e6afe157c5adb9aabbf1ebd9d0581676be7f95b8ba',
  'rules-6': 'b1ef59a73e0696a28decf3833b917d1cf9e9723beb7a176b634551cd20b54a65',
  'rules-7': '62e4b6a499c6204dee6a610ca58ed61f267593cb2a4a244c63119ec4b7689983',
  'rules-9': '5ae23716f2e9e9f27950825fad5d177661c257de305b94d4d006361db80d67c4',
} as const

export type BuildName = keyof typeof BUILDS
export const BUILD_NAMES: readonly BuildName[] = Object.keys(BUILDS) as BuildName[]

/** The build for entries at this feature level. */
export function buildFor(featureLevel: number): BuildName {
  if (featureLevel >= DEFAULT_KEYS_LEVEL) return 'rules-9'
  if (featureLevel >= DETERMINISM_LEVEL) return 'rules-7'
  if (featureLevel >= FAILURES_LEVEL) return 'rules-6'
  if (featureLevel >= ROW_SECURITY_LEVEL) return 'rules-5'
  return featureLevel >= SQLITE_BUILD_LEVEL ? 'rules-4' : 'rules-0'
}

/** Throws `SQL_BUILD_UNKNOWN` on a checksum mismatch. */
function checkBuild(
  { build, wasm }: { readonly build: BuildName; readonly wasm: Uint8Array },
  path: string,
): void {
  if (createHash('sha256').update(wasm).digest('hex') === BUILDS[build]) return
  throw new DebrosError(
    'SQL_BUILD_UNKNOWN',
    `the SQLite in ${path} is not the one that came with this version of debros, but all nodes must run the same one to ` +
      'store the same data. Install debros again, without patches to its files',
  )
}

/** A SQLite build whose checksum has been verified. */
export interface SqliteCode {
  readonly build: BuildName
  readonly wasm: Uint8Array<ArrayBuffer>
}

const read = new Map<BuildName, SqliteCode>()

/**
 * Loads a SQLite build and caches it, because a node may start threads after its installed files have been deleted or
 * upgraded. Throws `SQL_BUILD_UNKNOWN` if replicas with this build could store different bytes from other replicas.
 */
export function sqliteCode(build: BuildName = NEWEST_BUILD): SqliteCode {
  const code = read.get(build) ?? readSqliteCode(build, buildsFolder(import.meta.url))
  read.set(build, code)
  return code
}

/** Takes the base as a parameter, because webpack fails on a folder in `new URL(…, import.meta.url)`. */
function buildsFolder(base: string): URL {
  return new URL('../sql/builds/', base)
}

export function readSqliteCode(build: BuildName, folder: URL): SqliteCode {
  const name = `${build}.wasm`
  const embedded = embeddedFile(name)
  if (embedded !== undefined) return checked({ build, wasm: embedded }, process.execPath)
  const file = fileURLToPath(new URL(name, folder))
  return checked({ build, wasm: readFileSync(file) }, file)
}

function checked(code: SqliteCode, path: string): SqliteCode {
  checkBuild(code, path)
  return code
}
