/** Generates the files that depend on the results. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { renderDetails } from './details.ts'
import { renderDocument } from './document.ts'
import { DETAILS_FILE, plotFile, RESULTS_FILE, removeOtherPlots, renderReport, writeFiles } from './store.ts'
import { renderPlot } from './svg/plot.ts'
import type { Report } from './types.ts'

export interface Destination {
  readonly results: string
  /** The pages with the main table. Only for the results that are stored with the source. */
  readonly pages?: { readonly performance: string; readonly readme: string }
}

export function publish(report: Report, to: Destination): void {
  const text = renderReport(report)
  // Generated from the stored results, so that the files are reproducible.
  const files = filesOf(JSON.parse(text) as Report, to)
  writeFiles(new Map([[join(to.results, RESULTS_FILE), text], ...files]))
  removeOtherPlots(to.results, files)
}

/** Files that do not match the results. */
export function outOfDate(report: Report, at: Destination): string[] {
  const differs = ([file, text]: [string, string]): boolean => {
    try {
      return readFileSync(file, 'utf8') !== text
    } catch {
      return true
    }
  }
  return [...filesOf(report, at)].filter(differs).map(([file]) => file)
}

function filesOf(report: Report, to: Destination): Map<string, string> {
  const files = new Map([[join(to.results, DETAILS_FILE), renderDetails(report)]])
  for (const { name, plots = [] } of report.scenarios) {
    for (const plot of plots) files.set(join(to.results, plotFile(name, plot.name)), renderPlot(plot))
  }
  if (to.pages !== undefined) {
    const { performance, readme } = to.pages
    files.set(performance, renderDocument(readFileSync(performance, 'utf8'), report, 'full'))
    files.set(readme, renderDocument(readFileSync(readme, 'utf8'), report, 'short'))
  }
  return files
}
