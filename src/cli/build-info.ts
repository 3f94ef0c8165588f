import { readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { embeddedFile } from '../base/index.ts'

export interface BuildInfo {
  readonly version: string
  readonly commit: string
  /** The build time in RFC 3339 format, or "" when running from source. */
  readonly buildTime: string
  /** Versions of the program's parts, by name. */
  readonly parts?: Readonly<Record<string, string>>
  /** Reads the licences of the program and its dependencies. */
  readonly licenses?: () => string
}

/**
 * Reads the metadata that the build writes next to the compiled code. When running from source, only the version is
 * known.
 */
export function readBuildInfo(): BuildInfo {
  const built = readJson('../build-info.json')
  const manifest = readJson('../../package.json')
  return {
    version: text(built.version) || text(manifest.version) || 'unknown',
    commit: text(built.commit) || 'unknown',
    buildTime: text(built.buildTime),
    parts: { ...(built.parts as Record<string, string> | undefined) }, // written by the build
    licenses: readLicenses,
  }
}

function readJson(path: string): Record<string, unknown> {
  try {
    return JSON.parse(readOwn(path)) as Record<string, unknown> // the caller checks the fields that it uses
  } catch {
    return {}
  }
}

/** Reads a file that ships with the program, from the single executable or else from disk. */
function readOwn(path: string): string {
  const inside = embeddedFile(basename(path))
  return inside?.toString() ?? readFileSync(new URL(path, import.meta.url), 'utf8')
}

function text(value: unknown): string {
  return typeof value === 'string' ? value : ''
}

function readLicenses(): string {
  for (const path of ['../licenses.txt', '../../licenses.txt', '../../LICENSE']) {
    try {
      return readOwn(path)
    } catch {
      // Try the next path. The file can be missing if this build was replaced, or when running from source.
    }
  }
  return 'MIT\n'
}
