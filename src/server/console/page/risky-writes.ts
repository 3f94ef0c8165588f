/** Finds the statements that the SQL page runs only after a confirmation. */
import { isRead, tokensOf } from '../../../sql/portable/index.ts'

const TRIED_MAX = 2_000

export interface Risk {
  readonly sql: string
  readonly warning: string
}

export class RiskyWrites {
  /** The keys of the writes that have only had a dry run, oldest first. */
  #tried: readonly string[] = []

  tried(statements: readonly string[]): void {
    const writes = statements.filter((sql) => !isRead(sql))
    this.#tried = [...this.#tried, ...writes.flatMap(keysOf)].slice(-TRIED_MAX)
  }

  confirmed(statements: readonly string[]): void {
    const keys = new Set(statements.flatMap(keysOf))
    this.#tried = this.#tried.filter((key) => !keys.has(key))
  }

  find(statements: readonly string[]): readonly Risk[] {
    return statements.flatMap((sql) => {
      if (isRead(sql)) return []
      const wasTried = keysOf(sql).some((key) => this.#tried.includes(key))
      const tried = wasTried
        ? 'You only tried this as a user. Now no rules apply, and it is not rolled back.'
        : ''
      const warning = `${lossOf(sql)} ${tried}`.trim()
      return warning === '' ? [] : { sql, warning }
    })
  }
}

/** The whole statement, and its start, such as `DELETE FROM t`, which still matches after an edit. */
function keysOf(sql: string): string[] {
  const tokens = [...tokensOf(sql)].filter((token) => token !== ';')
  return [tokens.join(' '), tokens.slice(0, 3).join(' ')]
}

/** A warning if the statement affects a whole table, and otherwise the empty string. */
function lossOf(sql: string): string {
  // A WHERE in parentheses belongs to a subquery.
  let depth = 0
  const outer = [...tokensOf(sql)].filter((token) => {
    if (token === '(') depth++
    if (token === ')') depth--
    return depth === 0
  })
  const verb = outer[0] === 'WITH' ? outer.find((token) => /^(?:INTO|UPDATE|DELETE)$/.test(token)) : outer[0]
  if (outer[1] === 'TABLE' && outer.includes('DROP')) return 'What you drop is lost, with its data.'
  if ((verb !== 'UPDATE' && verb !== 'DELETE') || outer.includes('WHERE')) return ''
  return `Without WHERE, this ${verb.toLowerCase()}s every row.`
}
