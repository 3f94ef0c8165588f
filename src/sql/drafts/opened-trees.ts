/** The tables and indexes that statements open, by their root pages. SQLite's program also has those of triggers and keys. */
import type { Connection } from '../sqlite/connection.ts'
import { Recent } from '../text/recent.ts'

const TEXTS_MAX = 128

interface Trees {
  readonly read: readonly string[]
  readonly written: readonly string[]
}

/** For one schema, and one setting of foreign keys. */
export class OpenedTrees {
  readonly #connection: Connection
  readonly #known = new Recent<Trees>(TEXTS_MAX)

  constructor(connection: Connection) {
    this.#connection = connection
  }

  /** Whether the query reads anything that the statements may write. */
  overlap(query: string, statements: readonly string[]): boolean {
    return statements.some((sql) => this.#of(sql).written.some((tree) => this.#of(query).read.includes(tree)))
  }

  #of(sql: string): Trees {
    const known = this.#known.get(sql)
    if (known !== undefined) return known
    const connection = this.#connection
    const { sticky } = connection
    const program = connection.texts(`EXPLAIN ${sql}`)
    // Explaining a write resets `changes()`.
    connection.sticky = sticky
    const trees = { read: [] as string[], written: [] as string[] }
    for (const [, opcode, p1 = '', p2 = ''] of program) {
      if (opcode === 'OpenRead' || opcode === 'ReopenIdx') trees.read.push(p2)
      else if (opcode === 'OpenWrite') trees.written.push(p2)
      else if (opcode === 'Clear') trees.written.push(p1)
    }
    this.#known.set(sql, trees)
    return trees
  }
}
