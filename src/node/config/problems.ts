import { DebrosError } from '../../base/index.ts'

/** One error in a configuration. */
export interface Problem {
  /** The setting's name, plus the flag or variable that supplied its value, if any (such as `--data` or `DATA_DIR`). */
  readonly path: string
  readonly message: string
  /** How to fix it. */
  readonly hint?: string | undefined
}

/** Formats a problem as `path: message; hint`. */
export function formatProblem(problem: Problem): string {
  const line = `${problem.path}: ${problem.message}`
  return problem.hint ? `${line}; ${problem.hint}` : line
}

/** The `CONFIG_INVALID` error. It carries every problem found, and lists them all in its message. */
export class ConfigError extends DebrosError {
  override name = 'ConfigError'
  readonly problems: readonly Problem[]

  constructor(problems: readonly Problem[]) {
    super('CONFIG_INVALID', ['invalid config:', ...problems.map((p) => `  ${formatProblem(p)}`)].join('\n'))
    this.problems = problems
  }
}
