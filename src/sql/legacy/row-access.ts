/**
 * Row-level security as of feature level 4. This code exists only to replay entries of that level exactly as they were
 * first applied. It has known holes, and nothing in it may change, not even a message.
 *
 * SQLite resolves temporary names first, so every table that a statement names is shadowed by a temporary view. The
 * view holds the rows that the caller may read, and key lookups still use their index. A table without a read rule gets
 * an unreadable view. The database's own views get temporary copies that read from the shadowing views.
 *
 * Writes go to the real table, where temporary triggers check each inserted, updated or deleted row. Changes made by
 * the database's own triggers and foreign keys are not checked, because the database's owner defined them.
 *
 * If a caller's condition can raise an error, it must not be evaluated on hidden rows (`leakproof.ts`). Such a
 * statement gets its rows from a WITH clause, which is evaluated first.
 */
import { namesIn, quoteIdentifier, type RowCaller, wordsOf } from '../portable/index.ts'
import type { CallerFunctions } from '../row-security/caller-functions.ts'
import { isSameName, RuleSet } from '../row-security/rules-table.ts'
import type { Connection } from '../sqlite/connection.ts'
import type { Texts } from '../text/analysis-cache.ts'
import { Recent } from '../text/recent.ts'
import type { SqlText } from '../text/sql-filter.ts'
import type { SqlStatement } from '../types.ts'
import {
  type Barriers,
  CallerRefusal,
  type Changeable,
  callerStatement,
  limited,
  type Write,
  withTables,
} from './caller-statement.ts'
import { hasFallibleCondition } from './leakproof.ts'
import type { RowAuthorizer, RowPolicy } from './row-authorizer.ts'
import { closedView, RuledTable } from './ruled-table.ts'

const TEXTS = 256

interface RowAccessInit {
  readonly connection: Connection
  readonly authorizer: RowAuthorizer
  readonly functions: CallerFunctions
  readonly plan: RowPlan
}

/** A table or view that a temporary view shadows. */
interface Covered {
  readonly name: string
  /**
   * The table with its rules. Undefined for the database's own views, and for tables that restricted callers cannot
   * access.
   */
  readonly table: RuledTable | undefined
  /** The CTE with the readable rows, which is evaluated first. See `Barriers`. */
  readonly first: string | undefined
}

/** A SQL text rewritten for restricted callers, with the names that it uses and what each statement writes. */
interface Examined {
  readonly text: SqlText
  readonly names: ReadonlySet<string>
  readonly writes: ReadonlyMap<string, Write>
}

export class Level4Access implements RowPolicy, Barriers {
  readonly #init: RowAccessInit
  readonly #covered = new Map<string, Covered[]>()
  /** The combinations of write action and table for which the rule-enforcing triggers have been created. */
  readonly #guarded = new Set<string>()
  readonly #examined = new Recent<Examined>(TEXTS)
  #current: Examined | undefined
  write: Write | undefined

  /** The connection must be new, and used only through this object. */
  constructor(init: RowAccessInit) {
    this.#init = init
    const { connection, authorizer, functions } = init
    authorizer.policy = this
    functions.define(connection, { isConstant: true })
    authorizer.defineFunctions(connection)
    connection.onUse = (sql) => {
      this.write = this.#current?.writes.get(sql)
    }
  }

  get triggers(): ReadonlySet<string> {
    return this.#init.plan.triggers
  }

  get inner(): ReadonlySet<string> {
    return this.#init.plan.inner
  }

  /**
   * Call this before a request. Creates all views and triggers up front, because creating them during the request would
   * consume random numbers meant for its statements.
   */
  begin(caller: RowCaller, statements: readonly SqlStatement[], analyses: Texts): void {
    this.#init.functions.current = caller
    this.#analyses = analyses
    for (const { sql } of statements) this.get(sql)
  }

  #analyses: Texts | undefined

  /** Returns `sql` rewritten for restricted callers. Call this before executing it. */
  get(sql: string): SqlText {
    const known = this.#examined.get(sql)
    this.#current = known ?? this.#examine(sql)
    if (known === undefined) this.#examined.set(sql, this.#current)
    return this.#current.text
  }

  #examine(sql: string): Examined {
    const text = this.#analyses?.get(sql)
    const plain = { usesSession: false, disallowedPragma: undefined, isPlainWrite: false, writesRules: false }
    const refused = (refusal: string): Examined => ({
      text: { ...plain, segments: [], refusal, refusalAtFirstLevel: refusal },
      names: new Set(),
      writes: new Map(),
    })
    if (text === undefined || text.refusal !== undefined)
      return refused(text?.refusal ?? 'no rules are known')
    const writes = new Map<string, Write>()
    const names = namesIn(sql)
    for (const name of names) this.#cover(name)
    try {
      const segments = text.segments.map((segment) => {
        const statement = callerStatement(segment)
        const { write } = statement
        if (write !== undefined) this.#guard(write)
        const sql = limited(statement, this)
        if (write !== undefined) writes.set(sql, write)
        return { ...segment, sql, reshapes: false, session: undefined }
      })
      return {
        text: { ...plain, segments, refusal: undefined, refusalAtFirstLevel: undefined },
        names,
        writes,
      }
    } catch (error) {
      if (error instanceof CallerRefusal) return refused(error.message)
      throw error
    }
  }

  /** Creates a shadowing temporary view for each table and view with this name. */
  #cover(name: string): void {
    const objects = this.#init.plan.objects(name)
    if (objects.length === 0 || this.#covered.has(name) || name.startsWith('sqlite_')) return
    const covered: Covered[] = []
    this.#covered.set(name, covered)
    for (const object of objects) {
      covered.push(object.isView ? this.#coverView(object) : this.#coverTable(object))
    }
  }

  #coverTable(object: SchemaObject): Covered {
    const { connection, plan } = this.#init
    const { name } = object
    const table = plan.table(connection, object)
    for (const view of table?.views ?? [closedView(name)]) connection.run(view)
    return { name, table, first: table?.first }
  }

  /** Creates a temporary copy of a view, in which table names resolve to the shadowing views. */
  #coverView({ name, sql: given }: SchemaObject): Covered {
    const sql = withoutSchema(given)
    const names = namesIn(sql)
    for (const other of names) this.#cover(other)
    const words = wordsOf(sql)
    const as = words.find(({ word }, i) => i > 2 && word === 'as')
    const columns = sql.slice(words[2]?.end, as?.start)
    const query = sql.slice(as?.end)
    const parts = wordsOf(query)
    const careful = withTables(query, parts, this.first(names))
    const isFallible = hasFallibleCondition(parts, { isView: true })
    this.#init.connection.run(
      `CREATE TEMP VIEW ${quoteIdentifier(name)}${columns} AS ${isFallible ? careful : query}`,
    )
    const first = `${quoteIdentifier(name)}${columns} AS (SELECT * FROM (${careful}\n) LIMIT -1 OFFSET 0)`
    return { name, table: undefined, first }
  }

  #tableOf(name: string): RuledTable | undefined {
    return this.#covered.get(name.toLowerCase())?.find((object) => isSameName(object.name, name))?.table
  }

  #guard({ table: name, verb, mayOverwrite }: Write): void {
    const table = this.#tableOf(name)
    if (table === undefined) return
    for (const way of verb === 'insert' && mayOverwrite ? (['insert', 'update'] as const) : [verb]) {
      const key = `${way} ${table.name}`
      if (this.#guarded.has(key)) continue
      this.#guarded.add(key)
      for (const guard of table.guards(way)) this.#init.connection.run(guard)
    }
  }

  first(names: ReadonlySet<string>): readonly string[] {
    return [...names].flatMap((name) => this.#covered.get(name) ?? []).flatMap(({ first }) => first ?? [])
  }

  changeable({ verb, table }: Write, row: string): Changeable {
    const ruled = this.#tableOf(table)
    if (ruled === undefined || verb === 'insert') return { condition: '0', search: '0' }
    return ruled.changeable(verb, row)
  }

  isOpen(name: string): boolean {
    if (this.#current?.names.has(name) !== true) return true
    const table = this.#tableOf(name)
    return table !== undefined && table.problemOf('read') === undefined
  }

  whyClosed(name: string): string {
    return this.#tableOf(name)?.problemOf('read') ?? `no rule allows callers to read rows of ${name}`
  }

  whyNot(verb: Write['verb'], name: string): string | undefined {
    const table = this.#tableOf(name)
    const problem = table?.problemOf(verb)
    if (problem !== undefined) return problem
    const isGuarded = table !== undefined && this.#guarded.has(`${verb} ${table.name}`)
    return isGuarded ? undefined : `no rule allows callers to ${verb} rows of ${name}`
  }
}

/** Removes `main.` in front of names, which would bypass the views. */
function withoutSchema(sql: string): string {
  const words = wordsOf(sql)
  let text = ''
  let copied = 0
  for (const [i, { name, start }] of words.entries()) {
    const next = words[i + 1]
    if (name !== 'main' || next?.symbol !== '.') continue
    text += sql.slice(copied, start)
    copied = next.end
  }
  return text + sql.slice(copied)
}

interface SchemaObject {
  readonly name: string
  /** The object's CREATE statement. */
  readonly sql: string
  readonly isView: boolean
}

/** The schema and rules needed to restrict callers. It outlives the connections that use it. */
export class RowPlan extends RuleSet {
  /**
   * Tables and views by their names in lower case. Several can share a key, because SQLite only ignores the case of
   * ASCII letters.
   */
  readonly #objects = new Map<string, SchemaObject[]>()
  readonly #tables = new Map<SchemaObject, RuledTable | undefined>()
  /** The names of the database's triggers, in lower case. */
  readonly triggers = new Set<string>()
  /** Tables that SQLite accesses implicitly, see `RowPolicy`. */
  readonly inner = new Set<string>()

  constructor(connection: Connection, { foreignKeys }: { readonly foreignKeys: boolean }) {
    super(connection)
    for (const [type, name = '', sql = ''] of this.schema) {
      const key = name.toLowerCase()
      const object = { name, sql, isView: type === 'view' }
      if (type === 'trigger') this.triggers.add(key)
      else this.#objects.set(key, [...(this.#objects.get(key) ?? []), object])
    }
    const owners = [...this.#objects.values()].flat().filter(isVirtual)
    const prefixes = owners.map(({ name }) => `${name.toLowerCase()}_`)
    for (const [name, objects] of this.#objects) {
      const isConnected = foreignKeys && objects.some(({ isView }) => !isView)
      if (isConnected || prefixes.some((prefix) => name.startsWith(prefix))) this.inner.add(name)
    }
  }

  /** The tables and views with this lower-case name. */
  objects(name: string): readonly SchemaObject[] {
    return this.#objects.get(name) ?? []
  }

  /** Returns the table with its rules, or undefined if restricted callers cannot access it. */
  table(connection: Connection, object: SchemaObject): RuledTable | undefined {
    if (!this.#tables.has(object)) this.#tables.set(object, this.#open(connection, object))
    return this.#tables.get(object)
  }

  #open(connection: Connection, object: SchemaObject): RuledTable | undefined {
    const rules = this.rules.filter(({ table }) => isSameName(table, object.name))
    return rules.length === 0 || isVirtual(object) ? undefined : RuledTable.open(connection, object, rules)
  }
}

function isVirtual({ sql }: SchemaObject): boolean {
  return /^CREATE VIRTUAL/i.test(sql)
}
