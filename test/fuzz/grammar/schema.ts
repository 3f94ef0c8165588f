/** SQLite's statements that create, alter and drop objects, and the rules of row-level security. */
import type { Relation } from '../catalog.ts'
import {
  COLLATIONS,
  column,
  condition,
  expression,
  identity,
  literal,
  lookup,
  shared,
  TYPES,
} from './expressions.ts'
import { hugeValue } from './extremes.ts'
import { deepQuery, select } from './queries.ts'
import { COLUMNS, type Scope, type World } from './world.ts'
import { write } from './writes.ts'

const STORED: Scope = { sources: [], isStored: true }
const ACTIONS = ['CASCADE', 'CASCADE', 'SET NULL', 'SET DEFAULT', 'RESTRICT', 'NO ACTION']
const FULL_TEXT = [
  ...[
    'fts5(a, b)',
    'fts5(a, b)',
    "fts5(a, b UNINDEXED, prefix = 2, tokenize = 'porter')",
    'fts5(a, detail = none)',
  ],
  ...[
    "fts5(a, content = '', contentless_delete = 1)",
    "fts5(a, content = 't0')",
    "fts5(a, tokenize = 'trigram')",
  ],
  ...['fts4(a, b)', 'fts4(a, prefix=2, order=DESC)', 'fts4(a, content="t0")', 'fts3(a)'],
]
const TREES = ['rtree(id, a, b)', 'rtree_i32(id, a, b, +c)', 'geopoly(a)']

const pure = (columns: readonly string[]): Scope => ({ sources: [{ name: '', columns }], isPure: true })

/** Mostly a name that is not in use. */
function newName(w: World, prefix: string): string {
  const { relations, indexes, triggers } = w.catalog
  const used = [...[...relations, ...indexes].map(({ name }) => name), ...triggers]
  let number = 0
  while (used.includes(`${prefix}${number}`) && !w.oneIn(100)) number++
  return `${prefix}${number}`
}

function onConflict(w: World): string {
  return w.maybe(4, () => ` ON CONFLICT ${w.pick(['REPLACE', 'IGNORE', 'FAIL', 'ROLLBACK', 'ABORT'])}`)
}

function references(w: World): string {
  const actions = ['DELETE', 'UPDATE'].map((event) => w.maybe(2, () => ` ON ${event} ${w.pick(ACTIONS)}`))
  const deferred = w.maybe(
    3,
    () => ` ${w.pick(['DEFERRABLE INITIALLY DEFERRED', 'NOT DEFERRABLE', 'DEFERRABLE INITIALLY IMMEDIATE'])}`,
  )
  return `REFERENCES ${w.relation('table').name} ${w.oneIn(4) ? '' : '(id)'}${w.maybe(9, () => ' MATCH SIMPLE')}${actions.join('')}${deferred}`
}

function columnDefinition(w: World, name: string, earlier: readonly string[], isStrict = false): string {
  const type = w.pick(
    isStrict
      ? ['ANY', 'ANY', 'INTEGER', 'TEXT', 'REAL']
      : ['', '', 'INTEGER', 'INT', 'VARCHAR(9)', 'DECIMAL(9, 2)', 'UNSIGNED INT', ...TYPES],
  )
  const generated = w.optional(
    'generated',
    5,
    () =>
      `${w.maybe(3, () => 'GENERATED ALWAYS ')}AS (${expression(w, pure(earlier), 2)}) ${w.pick(['', 'VIRTUAL', 'STORED'])}`,
  )
  return [
    name,
    type,
    w.optional('collations', 3, () => `COLLATE ${w.pick(COLLATIONS)}`),
    generated ||
      w.maybe(
        4,
        () =>
          `DEFAULT ${w.oneIn(2) ? w.pick(['1', '-1', '+0.5', "'a'", 'a']) : `(${expression(w, STORED, 0)})`}`,
      ),
    w.optional('constraints', 7, () => `${w.pick(['NOT NULL', 'UNIQUE', 'NULL'])}${onConflict(w)}`),
    w.optional('constraints', 9, () => `CONSTRAINT k CHECK (${condition(w, pure([...earlier, name]), 1)})`),
    w.optional('foreignKeys', 5, () => references(w)),
  ].join(' ')
}

export function createTable(w: World, temporary = ''): string {
  const [isStrict, hasNoRowid] = [w.has('strict') && w.oneIn(3), w.has('withoutRowid') && w.oneIn(2)]
  const names = COLUMNS.slice(0, w.pick([3, 4, 4, 5]))
  const keys = [
    'INTEGER PRIMARY KEY',
    'INTEGER PRIMARY KEY',
    `INTEGER PRIMARY KEY${onConflict(w)}`,
    'TEXT PRIMARY KEY',
    'INT PRIMARY KEY DESC',
    'INT',
  ]
  const key = w.pick(hasNoRowid ? keys : [...keys, 'INTEGER PRIMARY KEY AUTOINCREMENT', 'INTEGER UNIQUE'])
  const parts = [
    `id ${key}`,
    ...names.slice(1).map((name, i) => columnDefinition(w, name, names.slice(0, i + 1), isStrict)),
    isStrict ? '' : w.optional('vectors', 2, () => 'v F32_BLOB(2)'),
    key === 'INT' && (hasNoRowid || w.oneIn(2)) ? `PRIMARY KEY (${w.pick(['id, a', 'a DESC, id'])})` : '',
    w.optional('constraints', 6, () => `UNIQUE (${w.some(names, 3)})${onConflict(w)}`),
    w.optional('constraints', 12, () => `CHECK (${condition(w, pure(names), 1)})`),
    w.optional('foreignKeys', 9, () => `FOREIGN KEY (a) ${references(w)}`),
  ]
  const options = [hasNoRowid ? 'WITHOUT ROWID' : '', isStrict ? 'STRICT' : '']
  return `CREATE ${temporary} TABLE ${w.maybe(9, () => 'IF NOT EXISTS ')}${newName(w, 't')} (${parts.filter(Boolean).join(', ')}) ${options.filter(Boolean)}`
}

export function createIndex(w: World): string {
  const table = w.relation('table')
  const scope = pure(table.columns)
  const term = (): string =>
    w.choose(
      [
        6,
        () =>
          `${column(w, scope)}${w.optional('collations', 5, () => ` COLLATE ${w.pick(COLLATIONS)}`)}${w.maybe(5, () => ' DESC')}`,
      ],
      [
        'partial',
        () => `(${w.oneIn(3) ? `${expression(w, scope, 2)} + 0` : shared(w, scope, w.expressions)})`,
      ],
    )
  const partial = w.optional(
    'partial',
    2,
    () => `WHERE ${w.oneIn(4) ? condition(w, scope, 1) : shared(w, scope, w.conditions)}`,
  )
  const terms =
    table.columns.includes('v') && w.oneIn(2)
      ? `libsql_vector_idx(v${w.maybe(2, () => ", 'metric=l2'")})`
      : w.list(1, w.pick([1, 3]), term)
  return `CREATE ${w.optional('constraints', 6, () => 'UNIQUE ')}INDEX ${newName(w, 'i')} ON ${table.name} (${terms}) ${partial}`
}

export function createView(w: World, temporary = ''): string {
  const query = w.has('nesting') && w.oneIn(20) ? deepQuery(w) : select(w, STORED, w.below(3)).sql
  return `CREATE ${temporary} VIEW ${newName(w, 'v')} AS ${query}`
}

/** A view through which restricted callers can search a full-text table. */
export function createSearchView(w: World, { name }: Relation): string {
  return `CREATE VIEW ${newName(w, 'v')} AS SELECT rowid AS id, a, ${name} AS words, rank FROM ${name}`
}

export function createTrigger(w: World, temporary = ''): string {
  const table = w.choose(
    [5, () => w.relation('table')],
    [2, () => w.relation('view')],
    [w.with('shadows', 0.5), () => w.relation('shadow')],
  )
  const [event = '', ...rows] = w.pick([
    ['INSERT', 'new'],
    ['DELETE', 'old'],
    ['UPDATE', 'old', 'new'],
    [`UPDATE OF ${w.pick(table.columns)}`, 'new'],
  ])
  const scope = { ...STORED, sources: rows.map((name) => ({ ...table, name })) }
  const raise = (): string =>
    `SELECT RAISE(${w.oneIn(4) ? 'IGNORE' : `${w.pick(['ABORT', 'FAIL', 'ROLLBACK'])}, ${w.has('hugeResults') ? hugeValue(w) : "'no'"}`}) WHERE ${condition(w, scope, 1)}`
  const steps = w.list(1, 2, () => `${w.oneIn(4) ? raise() : write(w, scope, w.below(2))};`)
  const time = table.kind === 'view' ? 'INSTEAD OF' : w.pick(['BEFORE', 'AFTER', 'AFTER', ''])
  const when = w.maybe(2, () => `FOR EACH ROW WHEN ${condition(w, scope, 1)}`)
  return `CREATE ${temporary} TRIGGER ${newName(w, 'g')} ${time} ${event} ON ${table.name} ${when} BEGIN ${steps.join(' ')} END`
}

export function createVirtualTable(w: World): string {
  const modules = [...(w.has('fullText') ? FULL_TEXT : []), ...(w.has('trees') ? [...TREES, ...TREES] : [])]
  return `CREATE VIRTUAL TABLE ${newName(w, 'x')} USING ${w.pick(modules)}`
}

export function migration(w: World): string {
  const table = w.has('shadows') && w.oneIn(10) ? w.relation('shadow') : w.relation('table')
  const [name, free] = [w.pick(table.columns), COLUMNS.find((one) => !table.columns.includes(one)) ?? 'e']
  const alter = (what: string): string => `ALTER TABLE ${table.name} ${what}`
  const ifExists = w.maybe(3, () => 'IF EXISTS ')
  return w.choose(
    [3, () => createIndex(w)],
    [1, () => createTable(w)],
    [1, () => `CREATE TABLE ${newName(w, 't')} AS SELECT * FROM (${select(w, STORED, 1).sql}) LIMIT 12`],
    ['views', () => createView(w)],
    ['triggers', () => createTrigger(w)],
    [1, () => alter(`ADD ${w.maybe(2, () => 'COLUMN ')}${columnDefinition(w, free, table.columns)}`)],
    [1, () => alter(w.either(`RENAME ${name} TO ${free}`, `DROP COLUMN ${name}`))],
    [
      0.5,
      () =>
        alter(
          w.either(
            `ALTER ${name} SET NOT NULL`,
            `ALTER COLUMN ${name} DROP NOT NULL`,
            'DROP CONSTRAINT k',
            () => `ADD ${w.maybe(2, () => 'CONSTRAINT k')} CHECK (${condition(w, pure(table.columns), 0)})`,
          ),
        ),
    ],
    // libSQL's form.
    [w.with('vectors', 0.5), () => alter(`ALTER COLUMN ${name} TO ${columnDefinition(w, name, ['id'])}`)],
    [0.5, () => `ALTER TABLE ${w.relation('table', 'virtual').name} RENAME TO ${newName(w, 't')}`],
    [0.5, () => `DROP TABLE ${ifExists}${w.oneIn(2) ? table.name : w.relation('virtual').name}`],
    [1, () => `DROP INDEX ${ifExists}${w.pick(w.catalog.indexes)?.name ?? 'i0'}`],
    [w.with('views', 0.3), () => `DROP VIEW ${ifExists}${w.relation('view').name}`],
    [w.with('triggers', 0.3), () => `DROP TRIGGER ${ifExists}${w.pick(w.catalog.triggers) ?? 'g0'}`],
    [
      0.5,
      () =>
        w.pick(['VACUUM', 'REINDEX', `REINDEX main.${table.name}`, 'VACUUM main', 'PRAGMA user_version = 7']),
    ],
  )
}

/** The ways in which migration tools replace a table, not always with all of its rows. */
export function rebuild(w: World): string[] {
  const tables = w.relations('table')
  const parents = tables.filter(({ name }) => tables.some(({ sql }) => sql.includes(`REFERENCES ${name} `)))
  const { name, sql, writable } = w.pick(parents) ?? w.relation('table')
  const other = newName(w, 't')
  const create = (as: string): string => sql.replace(/^CREATE TABLE [^(]+/, `CREATE TABLE ${as} `)
  const copy = (from: string, to: string): string =>
    `INSERT INTO ${to} (${writable}) SELECT ${writable} FROM ${from} ${w.maybe(3, () => 'LIMIT 2')}`
  const rename = (from: string, to: string): string => `ALTER TABLE ${from} RENAME TO ${to}`
  return w.pick([
    [create(other), copy(name, other), `DROP TABLE ${name}`, rename(other, name)],
    [
      create(other),
      copy(name, other),
      `DROP TABLE ${name}`,
      create(name),
      copy(other, name),
      `DROP TABLE ${other}`,
    ],
    [rename(name, other), create(name), copy(other, name), `DROP TABLE ${other}`],
  ])
}

export function statistics(w: World): string {
  return w.choose(
    [4, () => w.pick(['ANALYZE', 'ANALYZE', `ANALYZE ${w.relation('table').name}`])],
    [
      w.with('forgedStatistics', 3),
      () =>
        `UPDATE sqlite_stat1 SET stat = '${w.pick(['1000000 1 1 1', '1000000 500000 9 1', '1 1 1 1', '9000 30 3 1 unordered'])}' WHERE rowid % 2 = ${w.below(2)}`,
    ],
    ['volatile', () => 'PRAGMA optimize'],
  )
}

/** Rules are conditions like any other, but most compare something with the caller. */
function ruleCondition(w: World, sources: readonly Relation[], depth: number): string {
  const scope = { ...STORED, sources }
  const own = { ...STORED, sources: sources.slice(-1) }
  if (depth === 0)
    return w.choose(
      [3, () => `${column(w, own)} = ${identity(w)}`],
      [1, () => `${identity(w)} ${w.pick(['=', '=', 'IS NOT'])} ${literal(w)}`],
      [1, () => `(${shared(w, own, w.expressions)}) = ${identity(w)}`],
      [3, () => lookup(w, own, identity(w))],
      [2, () => shared(w, own, w.conditions)],
      [1, () => condition(w, scope, 1)],
    )
  const next = (): string => ruleCondition(w, sources, depth - 1 - w.below(2) * Math.sign(depth - 1))
  const { name, columns, lookups } = w.relation('table', 'view', 'virtual')
  const other = { name: w.alias(), columns, lookups }
  const key = `${other.name}.${w.pick(columns)}`
  const join = (): string => {
    const third = { ...w.relation('table'), alias: w.alias() }
    if (w.oneIn(4)) return `NATURAL JOIN ${third.name} ${third.alias}`
    return `${w.pick(['', 'LEFT'])} JOIN ${third.name} ${third.alias} ON ${third.alias}.${w.pick(third.columns)} = ${key}`
  }
  const link = (): string => w.either(`${key} = ${column(w, own)}`, `${column(w, own)} = ${key}`)
  const from = (): string =>
    `FROM ${name} ${other.name} ${w.maybe(5, join)} WHERE ${ruleCondition(w, [...sources, other], w.below(depth))}`
  return w.choose(
    [4, () => `(${next()} OR ${next()})`],
    [4, () => `(${next()} AND ${w.maybe(8, () => 'NOT ')}${next()})`],
    [2, () => `${column(w, own)} ${w.maybe(8, () => 'NOT ')}IN (SELECT ${key} ${from()})`],
    [0.5, () => `${identity(w)} IN (SELECT ${key} ${from()} ${w.maybe(2, () => `AND ${link()}`)})`],
    [
      1,
      () =>
        `${column(w, own)} IN (SELECT DISTINCT ${key} ${from()} ${w.pick(['UNION', 'UNION ALL', 'EXCEPT'])} SELECT ${key} ${from()})`,
    ],
    [1, () => `(claim('role') = 1 OR ${next()})`],
    [
      0.5,
      () =>
        `EXISTS (SELECT ${w.pick(['*', 'count(*)'])} ${from()} AND (${link()} ${w.pick(['AND', 'OR'])} ${link()}))`,
    ],
    [2, () => `${w.maybe(8, () => 'NOT ')}EXISTS (SELECT 1 ${from()} AND ${link()})`],
    [1, () => condition(w, scope, depth)],
  )
}

export function topicRule(w: World): string {
  return setRules(w, { name: 'debros_topics', columns: ['topic'] }, ['read', 'insert'])
}

export function setRules(w: World, table: Relation, actions: readonly string[]): string {
  const usual = ruleCondition(w, [table], w.below(4))
  const rows = actions.map((action) => {
    const versions = action === 'update' ? ['old', 'new'].map((name) => ({ ...table, name })) : [table]
    const allow = w.pick([
      usual,
      usual,
      usual,
      action === 'read' ? usual : w.either('1', () => ruleCondition(w, versions, 1)),
    ])
    return `('${table.name}', '${action}', '${allow.replaceAll("'", "''")}')`
  })
  return `REPLACE INTO debros_rules (on_table, action, allow) VALUES ${rows}`
}

export function changeRules(w: World): string {
  const table = w.oneIn(15) ? w.relation('virtual', 'shadow') : w.relation('table', 'view')
  return w.choose(
    [2, () => 'SELECT debros_rule_scans(on_table, action, allow) FROM debros_rules'],
    [4, () => setRules(w, table, w.some(['read', 'read', 'insert', 'update', 'delete'], 2))],
    [
      1,
      () =>
        `UPDATE debros_rules SET allow = allow || '${w.pick([' AND missing', ' OR', ' OR 0', ') UNION SELECT (1', ') LIMIT (1', ' OR ?', ' --'])}' WHERE on_table = '${table.name}'`,
    ],
    [0.3, () => `DELETE FROM debros_rules WHERE on_table = '${table.name}' AND action <> 'read'`],
  )
}
