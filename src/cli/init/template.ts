/** The files of a new project: `examples/board`, which is part of the package and of the single executable. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { fileURLToPath } from 'node:url'
import { assert, embeddedFile } from '../../base/index.ts'

const TEMPLATE = 'examples/board'
export const TEMPLATE_ASSET = 'template.json'
/** Matches generated files and folders that running the example in place leaves behind. */
const GENERATED = /^(?:node_modules|dist|data|vendor|package-lock\.json|\..*)$/

/**
 * Finds the root of the checkout or installed package. It searches upwards, because sources and bundles are at
 * different depths.
 */
export function packageRoot(from = dirname(fileURLToPath(import.meta.url))): string {
  assert(from !== dirname(from), `${TEMPLATE} is part of the package`)
  return existsSync(join(from, TEMPLATE)) ? from : packageRoot(dirname(from))
}

/** Lists files recursively, as paths relative to `root`. Skipped directories are not entered. */
export function filesIn(root: string, isSkipped: (path: string) => boolean, folder = ''): string[] {
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = posix.join(folder, entry.name)
    return isSkipped(path) ? [] : entry.isDirectory() ? filesIn(root, isSkipped, path) : [path]
  })
}

export function templatePaths(root: string): string[] {
  return filesIn(root, (path) => GENERATED.test(posix.relative(TEMPLATE, path)), TEMPLATE).sort()
}

export function readTemplate(): [path: string, text: string][] {
  const embedded = embeddedFile(TEMPLATE_ASSET)
  if (embedded !== undefined) return JSON.parse(embedded.toString())
  const root = packageRoot()
  return templatePaths(root).map((path) => [
    posix.relative(TEMPLATE, path).replace(/^gitignore$/, '.$&'), // npm leaves .gitignore out of packages
    readFileSync(join(root, path), 'utf8'),
  ])
}
