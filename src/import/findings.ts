/** Collects what users must know about an imported file: notes only inform them, and doubts need their consent. */
import { DebrosError } from '../base/index.ts'

export type ImportFlag =
  | 'colsep'
  | 'columns'
  | 'date-format'
  | 'decimal'
  | 'encoding'
  | 'from'
  | 'null'
  | 'skip'

/** Names an option, or one of its values, in a message. */
export type NameOption = (flag: ImportFlag, value?: string | number) => string

export const asFlag: NameOption = (flag, value) =>
  value === undefined ? `--${flag}` : `--${flag} ${flag === 'null' ? `'${value}'` : value}`

type Severity = 'note' | 'doubt'

interface Finding {
  readonly severity: Severity
  readonly line: number
  readonly example: string
  count: number
}

/** Counts the rows of each finding, so that a million similar rows make one message. */
export class Findings {
  readonly #found = new Map<string, Finding>()

  /** `what` completes "line 3 has". */
  add(severity: Severity, line: number, what: string, example = ''): void {
    const known = this.#found.get(what)
    if (known === undefined) this.#found.set(what, { severity, line, example, count: 1 })
    else known.count++
  }

  addAll(other: Findings): void {
    for (const [what, finding] of other.#found) this.#found.set(what, finding)
  }

  messages(severity: Severity): string[] {
    return [...this.#found]
      .filter(([, finding]) => finding.severity === severity)
      .map(([what, { line, example, count }]) => {
        const first = `line ${line}${example && ` (${shown(example)})`}`
        return `${first} ${count === 1 ? 'has' : `and ${(count - 1).toLocaleString('en')} more have`} ${what}`
      })
  }
}

export function shown(value: string): string {
  return JSON.stringify(value.length > 40 ? `${value.slice(0, 40)}…` : value)
}

export function invalidCsv(message: string): DebrosError {
  return new DebrosError('CSV_INVALID', message)
}
