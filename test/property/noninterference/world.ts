/** Generates two databases with the same schema, rules, statistics and visible rows, and with different hidden rows. */
import type { Dice } from './dice.ts'
import {
  ADMIN,
  COLUMNS,
  CREDIT,
  DELETE,
  INSERT,
  ME,
  MEMBER,
  OWN,
  QUOTA,
  READ,
  type Rule,
  type Rules,
  UPDATE,
} from './model.ts'

/** The caller writes these directly. */
export const OPEN_TABLES = ['notes', 'pages', 'members', 'buys']
/** These are only reached through triggers and views. */
export const CLOSED_TABLES = ['drafts', 'accounts', 'receipts', 'audit']

/**
 * Keys are a documented leak. So the hidden rows with small keys exist in both databases, with other values, and those that
 * exist in only one have keys that the caller looks up but never writes.
 */
export const PRIVATE_IDS = [-700_117, 700_113, 700_241, 700_379, 700_487, 700_591]
/** A hidden row in both databases, so that new row ids are equal. */
const LAST_ID = 900_000

export interface World {
  /** The statements that build each database. */
  readonly setups: readonly [string[], string[]]
  /** By the table whose rows they protect. */
  readonly rules: Readonly<Record<string, Rules>>
  readonly readable: readonly string[]
  readonly writable: readonly string[]
  readonly indexes: Readonly<Record<string, readonly string[]>>
  /** A change of hidden rows, for one of the databases. */
  readonly hiddenChange: (side: number) => string
}

const ALL = COLUMNS.join(', ')
const INDEXES = [
  '(text)',
  '(n)',
  '(n, text)',
  '(text, meta, n)',
  '(owner)',
  '(owner, n)',
  '(team, text)',
  '(state, n DESC, text)',
  '(meta)',
  '(lower(text))',
  '(n + 1, text)',
  '(text COLLATE NOCASE)',
  '(text, n) WHERE n > 1',
  "(n, meta) WHERE state = 'open'",
  "(text) WHERE owner = 'bert'",
]
/** Their rows follow from the rules of their tables. */
const VIEWS = {
  plain: `SELECT ${ALL} FROM notes WHERE n IS NOT 4`,
  merged: `SELECT ${ALL} FROM notes UNION ALL SELECT ${ALL} FROM pages`,
  joined:
    'SELECT a.id, a.owner, b.team, b.n, b.text, a.meta, b.slug, a.state FROM notes a LEFT JOIN pages b ON a.n = b.n',
  totals:
    'SELECT min(id) id, owner, max(team) team, count(*) n, max(text) text, min(meta) meta, max(slug) slug, state FROM pages GROUP BY owner, state',
}
/** They have a rule of their own, and read with the owner's rights. */
const RULED_VIEWS = {
  my_drafts: `SELECT ${ALL} FROM drafts`,
  everything: `SELECT ${ALL} FROM drafts UNION ALL SELECT ${ALL} FROM notes`,
  sums: 'SELECT min(id) id, owner, team, max(n) n, max(text) text, min(meta) meta, max(slug) slug, max(state) state FROM drafts GROUP BY owner, team',
  ranked:
    'SELECT id, owner, row_number() OVER (PARTITION BY owner, n ORDER BY id) team, n, text, meta, slug, state FROM drafts',
  distinct_drafts: `SELECT DISTINCT ${ALL} FROM drafts`,
  paired:
    'SELECT a.id, b.owner, a.team, a.n, a.text, a.meta, b.slug, b.state FROM drafts a JOIN accounts b ON a.owner = b.owner',
}
const TRIGGERS = [
  `CREATE TRIGGER pay AFTER INSERT ON buys BEGIN
    UPDATE accounts SET n = n - new.n WHERE owner = new.owner;
    INSERT INTO receipts (id, owner, slug) VALUES (new.id, new.owner, new.slug);
  END`,
  `CREATE TRIGGER guard BEFORE UPDATE ON pages WHEN old.text LIKE 'secret%' BEGIN SELECT RAISE(ABORT, 'guarded'); END`,
  `CREATE TRIGGER peek BEFORE DELETE ON pages BEGIN SELECT json(old.meta); END`,
  `CREATE TRIGGER skip BEFORE UPDATE ON notes WHEN old.n = 2 BEGIN SELECT RAISE(IGNORE); END`,
  `CREATE TRIGGER log AFTER UPDATE ON notes BEGIN INSERT INTO audit (text, n) VALUES (old.text, new.n); END`,
]
const INSTEAD = [
  `CREATE TRIGGER add_draft INSTEAD OF INSERT ON my_drafts BEGIN
    INSERT INTO drafts (${ALL}) VALUES (${COLUMNS.map((column) => `new.${column}`)});
  END`,
  `CREATE TRIGGER edit_draft INSTEAD OF UPDATE ON my_drafts BEGIN
    UPDATE drafts SET owner = new.owner, text = new.text, n = new.n, state = new.state WHERE id = old.id;
  END`,
  'CREATE TRIGGER drop_draft INSTEAD OF DELETE ON my_drafts BEGIN DELETE FROM drafts WHERE id = old.id; END',
]

/** The topics that the caller may use, in the shape of a table. */
const TOPICS = [
  `CREATE VIEW topics (${ALL}) AS SELECT value, topic, value, key, topic, NULL, topic, 'open'
    FROM json_each('[1,2,3,4]'), debros_topics('team/' || value)`,
  `INSERT INTO debros_rules VALUES ('debros_topics', 'read',
    'topic IN (SELECT ''team/'' || team FROM members WHERE owner = caller())')`,
]

/** `isClassic`: only what feature level 4 supports. */
export function worldOf(dice: Dice, isClassic: boolean): World {
  const rule = (all: readonly Rule[]) => dice.pick(all.filter(({ isNew }) => !(isNew && isClassic)))
  const often = (all: readonly Rule[]) => (dice.oneIn(8) ? undefined : rule(all))
  const free = () => ({
    read: rule(READ),
    insert: often(INSERT),
    update: often(UPDATE),
    delete: often(DELETE),
  })
  const rules: Record<string, Rules> = {
    notes: free(),
    pages: dice.oneIn(5) ? { read: OWN, insert: QUOTA, update: OWN, delete: OWN } : free(),
    members: { read: rule([OWN, ...MEMBER]), insert: ADMIN, update: ADMIN, delete: rule([OWN, ADMIN]) },
    buys: { read: OWN, insert: OWN },
    drafts: isClassic ? {} : { read: OWN, insert: OWN, update: OWN, delete: often([OWN]) },
  }
  const filled = [...OPEN_TABLES, 'drafts']
  const tables = filled.map((name) => tableOf(dice, name))
  const indexes = Object.fromEntries(filled.map((name) => [name, [] as string[]]))
  const schema = [
    ...tables.map(({ create }) => create),
    `CREATE TABLE accounts (${ALL}, CHECK (n >= 0))`,
    `CREATE TABLE receipts (${ALL}, UNIQUE (slug))`,
    `CREATE TABLE audit (${ALL})`,
    ...filled.flatMap((name) =>
      dice.list(0, 3, () => {
        const index = `${name}_${indexes[name].length}`
        indexes[name].push(index)
        return `CREATE INDEX ${index} ON ${name} ${dice.pick(INDEXES)}`
      }),
    ),
    ...(dice.oneIn(3) ? ['CREATE UNIQUE INDEX by_slug ON pages (lower(slug))'] : []),
    ...(dice.oneIn(3) ? [] : statistics(dice, filled)),
  ]
  const hidden = (table: string, side: number, id: number, slug: string) => {
    const poison = (...values: string[]) => (dice.oneIn(side === 0 ? 2 : 6) ? dice.pick(values) : undefined)
    const secret = `'secret-${side}-${dice.below(100)}'`
    const n = poison(
      ...(table === 'buys' ? [] : ['-9223372036854775808']),
      '9223372036854775807',
      '2000000000',
    )
    const [owner, state] = [dice.pick(["'bert'", "'carl'"]), dice.pick(["'open'", "'admin'"])]
    const meta = poison(secret) ?? metaOf(dice)
    return `(${id}, ${owner}, ${3 + dice.below(2)}, ${n ?? dice.below(5)}, ${poison(secret) ?? pathOf(dice)}, ${meta}, '${slug}', ${state})`
  }
  const rows = tables.map(({ name, insert }) => {
    const ids = Array.from({ length: 12 }, (_, i) => i + 1)
    const shown = ids.filter(() => dice.oneIn(name === 'buys' ? 6 : 2))
    const shared = [...ids.filter((id) => !shown.includes(id) && !dice.oneIn(3)), LAST_ID]
    const visible = shown.map((id, i) => {
      const isFounder = name === 'members' && i === 0
      const owner = isFounder || !dice.oneIn(4) ? ME : 'bert'
      const state = isFounder ? 'admin' : dice.pick(['open', 'open', 'public'])
      return `(${id}, '${owner}', ${1 + dice.below(2)}, ${dice.below(5)}, ${pathOf(dice)}, ${metaOf(dice)}, 's${id}', '${state}')`
    })
    return [0, 1].map((side) =>
      insert([
        ...visible,
        ...shared.map((id, i) => hidden(name, side, id, i === 0 ? 'home' : `s${id}`)),
        ...PRIVATE_IDS.filter(() => dice.oneIn(2)).map((id) => hidden(name, side, id, `private${id}`)),
      ]),
    )
  })
  const views = { ...VIEWS, ...(!isClassic && RULED_VIEWS) }
  const allowed = [
    ...Object.entries(rules).flatMap(([table, all]) =>
      Object.entries(all).map(
        ([action, one]) => [table === 'drafts' ? 'my_drafts' : table, action, one] as const,
      ),
    ),
    ...Object.keys(isClassic ? {} : RULED_VIEWS).map((view) => [view, 'read', OWN] as const),
  ].flatMap(([on, action, one]) =>
    one === undefined ? [] : `('${on}', '${action}', '${one.sql.replace('%', on).replaceAll("'", "''")}')`,
  )
  const rest = [
    `INSERT INTO accounts (id, owner, n) VALUES (1, '${ME}', ${CREDIT}), (2, 'bert', 7), (3, 'carl', 9)`,
    "INSERT INTO receipts (id, owner, slug) VALUES (1, 'bert', 's20'), (2, 'bert', 's21')",
    // Added afterwards, because it fails on some hidden rows.
    ...['notes', 'pages'].map(
      (name) =>
        `ALTER TABLE ${name} ADD COLUMN x AS (${dice.pick(["meta ->> 'x'", 'abs(n)', 'length(text)'])})`,
    ),
    ...Object.entries(views).map(([name, select]) => `CREATE VIEW ${name} AS ${select}`),
    'CREATE VIEW my_teams AS SELECT team FROM members WHERE owner = caller()',
    ...TRIGGERS.filter((_, i) => i === 0 || dice.oneIn(2)),
    ...(isClassic ? [] : [...INSTEAD, ...TOPICS]),
    `REPLACE INTO debros_rules VALUES ${allowed.join(', ')}`,
  ]
  const setupOf = (side: number) => [...schema, ...rows.map((both) => both[side]), ...rest]
  return {
    setups: [setupOf(0), setupOf(1)],
    rules,
    readable: [
      ...OPEN_TABLES,
      'notes',
      'notes',
      'notes',
      'pages',
      'pages',
      'pages',
      ...Object.keys(views),
      ...(isClassic ? [] : ['topics']),
    ],
    writable: [...OPEN_TABLES, 'notes', 'pages', ...(isClassic ? [] : ['my_drafts'])],
    indexes,
    hiddenChange: (side) => {
      const { name, insert } = dice.pick(tables.filter((table) => table.name !== 'buys'))
      const id = dice.pick(PRIVATE_IDS)
      return dice.either(
        `DELETE FROM ${name} WHERE id = ${id}`,
        `UPDATE ${name} SET team = 7 - team WHERE id = ${id} AND ${name === 'notes' ? 0 : 1}`,
        () => insert([hidden(name, side, id, `private${id}`)]),
      )
    },
  }
}

function tableOf(dice: Dice, name: string) {
  const [id, options = ''] = dice.pick([
    ['INTEGER PRIMARY KEY'],
    ['INTEGER PRIMARY KEY'],
    ['INTEGER PRIMARY KEY AUTOINCREMENT'],
    ['INT PRIMARY KEY', ' WITHOUT ROWID'],
    ['INT NOT NULL UNIQUE'],
  ])
  const conflict = name === 'pages' ? dice.pick(['', '', ' ON CONFLICT REPLACE', ' ON CONFLICT IGNORE']) : ''
  const slug =
    name === 'pages' || name === 'buys' || dice.oneIn(3) ? ` NOT NULL DEFAULT 'home' UNIQUE${conflict}` : ''
  const n = name === 'buys' ? " NOT NULL DEFAULT 1 CHECK (typeof(n) = 'integer' AND n >= 0)" : ''
  const stored = dice.maybe(4, () => ', size AS (length(text)) STORED')
  return {
    name,
    create: `CREATE TABLE ${name} (id ${id}, owner TEXT DEFAULT '${ME}', team INTEGER DEFAULT 1, n INTEGER${n}, text TEXT, meta TEXT, slug TEXT${slug}, state TEXT DEFAULT 'open'${stored})${options}`,
    // Row ids must not depend on the number of hidden rows.
    insert: (rows: readonly string[]) =>
      id.includes('PRIMARY')
        ? `INSERT INTO ${name} (${ALL}) VALUES ${rows.join(', ')}`
        : `INSERT INTO ${name} (rowid, ${ALL}) SELECT column1, * FROM (VALUES ${rows.join(', ')})`,
  }
}

/** Analyzes rows that are then removed, so that both databases get the same plans: those for large tables. */
function statistics(dice: Dice, tables: readonly string[]): string[] {
  const fill = (name: string) =>
    `WITH RECURSIVE i(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM i WHERE i < ${dice.pick([3, 30, 100, 400])})
    INSERT INTO ${name} (${ALL}) SELECT i, 'p' || (i % ${dice.pick([2, 50])}), i % 7, i % ${dice.pick([3, 200])}, 't' || (i % ${dice.pick([2, 500])}), i, 's' || i, 'open' FROM i`
  return [...tables.map(fill), 'ANALYZE', ...tables.map((name) => `DELETE FROM ${name}`)]
}

export function pathOf(dice: Dice): string {
  return `'$.${dice.pick(['a', 'b', 'c', 'x'])}'`
}

export function metaOf(dice: Dice): string {
  return dice.pick([`'{"x":1}'`, `'{"a":2}'`, "'[1,2]'", 'NULL'])
}
