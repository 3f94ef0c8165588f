/** The results on disk: a JSON file, plots as SVG, and the pages that show them. */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Report } from './types.ts'

export const RESULTS_FILE = 'latest.json'
export const DETAILS_FILE = 'README.md'

export function plotFile(scenario: string, plot: string): string {
  return scenario === plot ? `${plot}.svg` : `${scenario}-${plot}.svg`
}

export function readReport(directory: string): Report {
  const file = join(directory, RESULTS_FILE)
  try {
    return JSON.parse(readFileSync(file, 'utf8')) as Report
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return { format: 1, scenarios: [] }
    throw new Error(`${file} holds no results: ${(error as Error).message}`, { cause: error })
  }
}

/** Five digits are more than the accuracy of the measurements. */
export function renderReport(report: Report): string {
  const shorten = (_: string, value: unknown): unknown =>
    typeof value === 'number' && !Number.isInteger(value) ? Number(value.toPrecision(5)) : value
  return `${JSON.stringify(report, shorten, 2)}\n`
}

/** Overwrites existing files. */
export function writeFiles(files: ReadonlyMap<string, string>): void {
  for (const [file, text] of files) {
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, text)
  }
}

/** Removes the plots of earlier runs. */
export function removeOtherPlots(directory: string, files: ReadonlyMap<string, string>): void {
  for (const name of readdirSync(directory)) {
    const file = join(directory, name)
    if (name.endsWith('.svg') && !files.has(file)) rmSync(file)
  }
}
