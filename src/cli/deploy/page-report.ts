/** Words the check of a deployment's home page, and looks in the project for the files that it lacked. */
import { globSync } from 'node:fs'
import { basename, join, relative, resolve, sep } from 'node:path'
import { unescape as decodePath } from 'node:querystring'
import type { PageReport } from '../../deploy/format/index.ts'
import { visible } from '../terminal/display.ts'
import type { AppCode } from './package.ts'
import { PROJECT_FILE, type Project, publicFoldersOf } from './project.ts'

const SHOWN_MAX = 10
const PACKAGE = /^node_modules\/(?:@[^/]+\/)?[^./][^/]*/
const NOT_SEARCHED = new Set(['node_modules', 'data', 'coverage', 'test', 'tests', 'docs'])
/** `**` skips hidden folders, but this one holds Nitro's build. */
const ALL_FILES = ['**/*.*', '.output/**/*.*']

export function describePage({ path, status, assets, missing }: PageReport): string {
  const loaded = assets > 0 ? `, and ${assets - missing.length} of its ${assets} scripts and styles load` : ''
  return `GET ${visible(path)} has ${status === 0 ? 'no response' : `status ${status}`}${loaded}.`
}

export function pageWarnings(page: PageReport, project: Project, code: AppCode): string[] {
  const { status, missing } = page
  const lines = missing
    .slice(0, SHOWN_MAX)
    .map(({ path, problem }) => `Warning: ${visible(path)} is missing (${problem}).`)
  if (missing.length > SHOWN_MAX) lines.push(`Warning: so are ${missing.length - SHOWN_MAX} more.`)
  const paths = [...(status === 404 ? ['/index.html'] : []), ...missing.map(({ path }) => decodePath(path))]
  const found = code.server && paths.length > 0 ? notUploaded(paths, project, code.server.files) : []
  if (found.length === 0) return lines
  const include = JSON.stringify([...(project.include ?? []), ...found]).replaceAll('","', '", "')
  return [...lines, `If the server reads these files, set this in ${PROJECT_FILE}: "include": ${include}`]
}

/** For each URL path, the project's file or folder that seems to hold it. */
function notUploaded(
  paths: readonly string[],
  project: Project,
  uploaded: ReadonlyMap<string, string>,
): string[] {
  const published = publicFoldersOf(project).map(({ folder }) => resolve(folder) + sep)
  // A package that the server imports may have a site of its own, such as an admin page.
  const packages = new Set([...uploaded.keys()].flatMap((file) => PACKAGE.exec(relative('.', file)) ?? []))
  const isSkipped = (path: string): boolean => NOT_SEARCHED.has(basename(path))
  const inPackages = [...packages].flatMap((cwd) =>
    globSync('**/*.{js,css}', { cwd, exclude: isSkipped }).map((file) => join(cwd, file)),
  )
  const files = [
    ...globSync(ALL_FILES, { exclude: isSkipped }),
    ...inPackages.filter((file) => paths.some((path) => `/${file}`.endsWith(path))),
  ]
    .filter(
      (file) => !uploaded.has(resolve(file)) && !published.some((folder) => resolve(file).startsWith(folder)),
    )
    .map((file) => `/${file.replaceAll(sep, '/')}`)
    .sort((a, b) => a.length - b.length)
  return [...new Set(paths.flatMap((path) => holderOf(path, files) ?? []))]
}

/** The server may mount a folder under another prefix, so ever shorter ends of the path are tried. */
function holderOf(path: string, files: readonly string[]): string | undefined {
  for (let end = path; end !== ''; end = end.replace(/^\/[^/]*/, '')) {
    const file = files.find((one) => one.endsWith(end))
    if (file !== undefined) return file.slice(1, -end.length) || end.split('/')[1]
  }
  return undefined
}
