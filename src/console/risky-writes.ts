/** Finds the statements that the SQL page runs only after a confirmation. */
import { isRead, tokenName, tokensOf, WRITES } from '../sql/portable/index.ts'

const TRIED_MAX = 2_000
const TRIED_KEY = 'debros tried writes'

export interface Risk {
  readonly sql: string
  readonly warning: string
}

interface Write {
  /** A hash of the statement's tokens, so that no values are stored. */
  readonly hash: number
  /** The verb and the table, which still match after an edit. */
  readonly target: string
}

export class RiskyWrites {
  /** The writes that have only had a dry run, oldest first. */
  #tried: readonly Write[] = readTried()
  /** The hashes that were confirmed last, which may run again without a question. */
  #confirmed: readonly number[] = []

  tried(statements: readonly string[]): void {
    const writes = statements.filter((sql) => !isRead(sql))
    this.#keep([...this.#tried, ...writes.map(writeOf)].slice(-TRIED_MAX))
    this.#confirmed = []
  }

  confirmed(statements: readonly string[]): void {
    this.#confirmed = statements.map((sql) => writeOf(sql).hash)
    this.#keep(this.#tried.filter(({ hash }) => !this.#confirmed.includes(hash)))
  }

  #keep(tried: readonly Write[]): void {
    this.#tried = tried
    try {
      sessionStorage.setItem(TRIED_KEY, JSON.stringify(tried))
    } catch {
      // Some browsers deny access to web storage.
    }
  }

  find(statements: readonly string[]): readonly Risk[] {
    return statements.flatMap((sql) => {
      if (isRead(sql)) return []
      const { hash, target } = writeOf(sql)
      const wasTried = !this.#confirmed.includes(hash) && this.#tried.some((one) => one.target === target)
      const tried = wasTried
        ? 'You only tried this as a user. Now no rules apply, and it is not rolled back.'
        : ''
      const warning = `${lossOf(sql)} ${tried}`.trim()
      return warning === '' ? [] : { sql, warning }
    })
  }
}

/** Like acting, tried writes outlast a reload. */
function readTried(): readonly Write[] {
  try {
    return JSON.parse(sessionStorage.getItem(TRIED_KEY) ?? '[]')
  } catch {
    return []
  }
}

function writeOf(sql: string): Write {
  const [verb, ...rest] = outerTokensOf(sql)
  const names = rest.slice(rest[0] === 'OR' ? 2 : 0).filter((token) => !/^(?:FROM|INTO)$/.test(token))
  const table = tokenName(names[names[1] === '.' ? 2 : 0])
  let hash = 0
  for (const character of [...tokensOf(sql)].filter((token) => token !== ';').join(' '))
    hash = Math.imul(hash ^ (character.codePointAt(0) ?? 0), 16_777_619)
  return { hash, target: `${verb === 'REPLACE' ? 'INSERT' : verb} ${table}` }
}

/** The tokens from the verb on, without what is in parentheses, such as a subquery's WHERE. */
function outerTokensOf(sql: string): string[] {
  let depth = 0
  const outer = [...tokensOf(sql)].filter((token) => {
    if (token === '(') depth++
    if (token === ')') depth--
    return depth === 0
  })
  if (outer[0] !== 'WITH') return outer
  return outer.slice(outer.findIndex((token, i) => outer[i - 1] === ')' && WRITES.has(token)))
}

/** A warning if the statement affects a whole table, and otherwise the empty string. */
function lossOf(sql: string): string {
  const outer = outerTokensOf(sql)
  const [verb] = outer
  if (outer[1] === 'TABLE' && outer.includes('DROP')) return 'What you drop is lost, with its data.'
  if ((verb !== 'UPDATE' && verb !== 'DELETE') || outer.includes('WHERE')) return ''
  return `Without WHERE, this ${verb.toLowerCase()}s every row.`
}
