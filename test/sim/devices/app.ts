/** The simulated app: its tables and rules, and its writes, each with what its user meant by it. */
import type { Prng } from '../../../src/base/index.ts'
import type { Change, Row, User } from './node.ts'
import { REASONED_ACTIONS } from './reasons.ts'

export const TEAMS = ['red', 'blue']
export const LISTS = ['home', 'work', 'shop']
export const USERS = ['ann', 'bob']

export const READ_RULES = [
  'owner = caller()',
  'team IN (SELECT team FROM members WHERE person = caller())',
  'EXISTS (SELECT 1 FROM members WHERE members.team = notes.team AND person = caller())',
  'owner = caller() OR (SELECT count(*) FROM members WHERE members.team = notes.team AND person = caller()) > 0',
]

export function rule(table: string, action: string, allow: string): string {
  return `REPLACE INTO debros_rules (on_table, action, allow) VALUES ('${table}', '${action}', '${allow}')`
}

const open = (table: string, allow = '1') =>
  ['read', 'insert', 'update', 'delete'].map((action) => rule(table, action, allow))

/** Migrations drop and create this table. */
export const EXTRA = ['CREATE TABLE extra (id TEXT PRIMARY KEY)', ...open('extra')]

export const SCHEMA = [
  'CREATE TABLE log (id INTEGER PRIMARY KEY, label TEXT NOT NULL, drawn)',
  'CREATE INDEX log_label ON log (label)',
  'CREATE TABLE counters (id TEXT PRIMARY KEY, n INTEGER)',
  'CREATE TABLE seats (seat TEXT PRIMARY KEY, taken TEXT) WITHOUT ROWID',
  'CREATE TABLE template (name TEXT PRIMARY KEY) WITHOUT ROWID',
  'CREATE TABLE items (id INTEGER PRIMARY KEY, name TEXT, origin TEXT)',
  'CREATE TABLE members (team TEXT, person TEXT, PRIMARY KEY (team, person))',
  `CREATE TABLE notes (id TEXT PRIMARY KEY, owner TEXT NOT NULL, team TEXT, list TEXT, text TEXT,
    done INTEGER DEFAULT 0, locked INTEGER DEFAULT 0, photo TEXT)`,
  'CREATE TABLE people (id TEXT PRIMARY KEY, phone, mail)',
  'CREATE TABLE tags (id TEXT PRIMARY KEY, note TEXT REFERENCES notes ON DELETE CASCADE)',
  ...['log', 'counters', 'seats', 'template', 'items', 'notes', 'tags', 'people'].flatMap((table) =>
    open(table),
  ),
  rule('notes', 'update', 'locked = 0'),
  rule('notes', 'delete', 'locked = 0'),
  ...EXTRA,
  'CREATE TABLE tasks (id TEXT PRIMARY KEY, a T1, b T2, c T3)',
  'CREATE TABLE boards (id INTEGER PRIMARY KEY)',
  'CREATE TABLE cards (id INTEGER PRIMARY KEY, board INTEGER REFERENCES boards ON DELETE CASCADE)',
  'CREATE TABLE diary (id TEXT PRIMARY KEY, owner TEXT, text TEXT)',
  ...['tasks', 'boards', 'cards'].flatMap((table) => open(table)),
  ...open('diary', "owner = caller() OR claim(''role'') = ''admin''"),
  "INSERT INTO diary (id, owner) VALUES ('first', 'ann'), ('second', 'bob')",
  "INSERT INTO counters VALUES ('c0', 0), ('c1', 0), ('c2', 0)",
  "INSERT INTO template VALUES ('milk'), ('tea')",
  "INSERT INTO members VALUES ('red', 'ann'), ('red', 'bob'), ('blue', 'ann')",
]

export const SYNCED = [
  'log',
  'counters',
  'seats',
  'template',
  'items',
  'notes',
  'tags',
  'extra',
  'people',
  'tasks',
  'boards',
  'cards',
  'diary',
]

/** Which notes a device syncs. */
export interface Part {
  readonly table: object
  readonly sql: string
  readonly has: (note: Row) => boolean
}

const is = (column: string, value: unknown) => ({ column, is: '=', value })
const WITHOUT_PHOTO = ['owner', 'team', 'list', 'text', 'done', 'locked']

export const PARTS: readonly Part[] = [
  { table: {}, sql: '1', has: () => true },
  { table: { where: [is('list', 'home')] }, sql: "list = 'home'", has: ({ list }) => list === 'home' },
  {
    table: { where: [is('list', 'work')], columns: WITHOUT_PHOTO },
    sql: "list = 'work'",
    has: ({ list }) => list === 'work',
  },
  {
    table: { where: [{ column: 'list', is: 'in', value: ['home', 'shop'] }] },
    sql: "list IN ('home', 'shop')",
    has: ({ list }) => list !== 'work',
  },
  {
    table: { where: [{ or: [[is('list', 'shop')], [is('team', 'blue')]] }] },
    sql: "list = 'shop' OR team = 'blue'",
    has: ({ list, team }) => list === 'shop' || team === 'blue',
  },
]

/** What the user has in front of them. */
export interface Screen {
  readonly prng: Prng
  /** Names the write. It is the first parameter of its first statement. */
  readonly label: string
  readonly isRestricted: boolean
  /** The labels of the device's pending writes. */
  readonly pending: readonly string[]
  /** The pending writes that came from the device's backup. Their outcomes may be unknown, which confines later writes. */
  readonly cloned: readonly string[]
  /** Whether a note is in the device's part of the table. */
  readonly inPart: (note: Row) => boolean
  readonly query: (sql: string) => Promise<readonly Row[]>
}

/** The truth when the cluster decides on a write. */
export interface Facts {
  readonly user: User
  /** As they were just before the write. */
  readonly rows: Record<string, readonly Row[]>
  /** For the schema. Rows already include the whole batch. */
  readonly select: (sql: string) => readonly Row[]
  readonly actionOf: (label: string) => string
  readonly wasApplied: (label: string) => boolean
  /** The writes that changed fewer rows than on their device. */
  readonly partial: ReadonlySet<string>
}

export interface Intent {
  /** Each gets the label as `?1`. */
  readonly statements: readonly string[]
  /** Runs when the device has applied the write. */
  readonly shown?: () => Promise<void>
  /**
   * Whether the cluster did what the user meant, if it calls the write done. `notes`: those that the user may read
   * afterwards.
   */
  readonly isMet: (changes: readonly Change[], notes: ReadonlyMap<unknown, Row>, facts: Facts) => boolean
  /** Whether the cluster may reject the write. @default not checked */
  readonly hasReason?: (facts: Facts) => boolean
}

/** Undefined if there is no row to use. */
export type Action = (screen: Screen) => Promise<Intent | undefined>

async function one({ prng, query }: Screen, sql: string): Promise<Row | undefined> {
  const rows = await query(sql)
  return rows.length === 0 ? undefined : prng.pick(rows)
}

/** Whether the row is as before but for these values. */
function sets({ before, after }: Change, values: Row): boolean {
  return before !== undefined && JSON.stringify({ ...before, ...values }) === JSON.stringify(after)
}

function only(changes: readonly Change[], test: (change: Change) => boolean): boolean {
  return changes.length === 1 && test(changes[0])
}

/** Without the tags that go with deleted notes. */
function direct(changes: readonly Change[]): readonly Change[] {
  const deleted = changes
    .filter(({ table, after }) => table === 'notes' && !after)
    .map(({ before }) => before.id)
  return changes.filter(({ table, before }) => table !== 'tags' || !deleted.includes(before?.note))
}

function updating(column: string, choose: (screen: Screen) => string | number): Action {
  return async (screen) => {
    const note = await one(screen, 'SELECT id FROM notes ORDER BY id')
    const value = choose(screen)
    const literal = typeof value === 'string' ? `'${value}'` : value
    return (
      note && {
        statements: [`UPDATE notes SET text = ?1, ${column} = ${literal} WHERE id = '${note.id}'`],
        isMet: (changes) =>
          only(
            changes,
            (change) =>
              change.before?.id === note.id && sets(change, { text: screen.label, [column]: value }),
          ),
      }
    )
  }
}

function deleting(whereOf: (note: Row) => string, columns: string): Action {
  return async (screen) => {
    const note = await one(screen, `SELECT ${columns} FROM notes ORDER BY id`)
    return (
      note && {
        statements: [`DELETE FROM notes WHERE ${whereOf(note)} AND ?1 NOT NULL`],
        isMet: (changes, notes) =>
          direct(changes).every(({ before }) => before?.id === note.id) &&
          !(notes.has(note.id) && screen.inPart(notes.get(note.id))),
      }
    )
  }
}

/** A statement about all notes that are done. It means those of the device's part, including ones that it lacks so far. */
function sweeping(sql: string, isDeletion: boolean): Action {
  return async ({ query, inPart }) => {
    const seen = (await query('SELECT id FROM notes WHERE done')).map(({ id }) => id)
    // As the manual says, the part includes notes that pending writes have moved out of it.
    const local = (await query('SELECT id, list, team FROM notes')).filter((note) => !inPart(note))
    const meant = [...seen, ...local.map(({ id }) => id)]
    return {
      statements: [sql],
      isMet: (changes, notes) =>
        direct(changes).every(
          ({ before }) => before.done === 1 && (inPart(before) || meant.includes(before.id)),
        ) &&
        (changes.length > 0 ||
          (isDeletion
            ? !seen.some((id) => notes.get(id)?.done && inPart(notes.get(id)))
            : seen.length === 0)),
    }
  }
}

export const ACTIONS: Readonly<Record<string, readonly [weight: number, Action]>> = {
  ...REASONED_ACTIONS,
  log: [
    3,
    async ({ prng, label, query }) => {
      let shown: Row | undefined
      const counter = `c${prng.between(0, 3)}`
      return {
        statements: [
          'INSERT INTO log (label, drawn) VALUES (?1, random() % 1000000)',
          `UPDATE counters SET n = n + 1 WHERE id = '${counter}' AND ?1 NOT NULL`,
        ],
        shown: async () => {
          ;[shown] = await query(`SELECT id, drawn FROM log WHERE label = '${label}'`)
        },
        isMet: ([added, counted, ...rest]) =>
          added?.after.label === label &&
          (shown === undefined || (added.after.id === shown.id && added.after.drawn === shown.drawn)) &&
          counted?.before.id === counter &&
          sets(counted, { n: counted.before.n + 1 }) &&
          rest.length === 0,
        hasReason: () => false,
      }
    },
  ],
  // The cluster rejects some of these, because another device was faster.
  seat: [
    1,
    async ({ prng, label }) => ({
      statements: [`INSERT INTO seats (seat, taken) VALUES ('${prng.between(0, 4)}', ?1)`],
      isMet: (changes) => only(changes, ({ after }) => after?.taken === label),
    }),
  ],
  extra: [
    1,
    async ({ label }) => ({
      statements: ['INSERT INTO extra VALUES (?1)'],
      isMet: (changes) => only(changes, ({ after }) => after?.id === label),
    }),
  ],
  // Each value is the name of the column that the user sees in its place.
  'add person': [
    3,
    async ({ query }) => {
      const names = (await query("SELECT name FROM pragma_table_info('people') WHERE cid > 0")).map(
        ({ name }) => name,
      )
      return {
        statements: [`INSERT INTO people VALUES (?1, ${names.map((name) => `'${name}'`)})`],
        isMet: (changes) => only(changes, ({ after }) => names.every((name) => after[name] === name)),
      }
    },
  ],
  'add note': [
    3,
    async ({ prng, label, isRestricted }) => ({
      statements: [
        `INSERT INTO notes (id, owner, team, list, text, done, photo) VALUES (?1, ${isRestricted ? 'caller()' : "'ann'"},
          '${prng.pick(TEAMS)}', '${prng.pick(LISTS)}', ?1, ${prng.between(0, 2)}, 'photo')`,
      ],
      isMet: (changes) => only(changes, ({ after }) => after?.id === label && after.photo === 'photo'),
      hasReason: () => false,
    }),
  ],
  'edit note': [4, updating('done', ({ prng }) => prng.between(0, 2))],
  'move note': [1, updating('list', ({ prng }) => prng.pick(LISTS))],
  'set added column': [1, updating('more', ({ label }) => label)],
  'tag note': [
    1,
    async (screen) => {
      const note = await one(screen, 'SELECT id FROM notes ORDER BY id')
      return (
        note && {
          statements: [`INSERT INTO tags VALUES (?1, '${note.id}')`],
          isMet: (changes) => only(changes, ({ after }) => after?.note === note.id),
        }
      )
    },
  ],
  'delete note': [1, deleting(({ id }) => `id = '${id}'`, 'id')],
  'delete note by rowid': [1, deleting(({ place }) => `rowid = ${place}`, 'id, rowid AS place')],
  'delete done notes': [1, sweeping('DELETE FROM notes WHERE done AND ?1 NOT NULL', true)],
  'edit done notes': [1, sweeping('UPDATE notes SET text = ?1 WHERE done', false)],
  'copy template': [
    2,
    async ({ label, query }) => {
      let shown: readonly Row[] = []
      return {
        statements: ['INSERT INTO items (name, origin) SELECT name, ?1 FROM template'],
        shown: async () => {
          shown = await query(`SELECT id, name FROM items WHERE origin = '${label}'`)
        },
        isMet: (changes) =>
          (changes.length > 0 || shown.length === 0) &&
          changes.every(({ after }) =>
            shown.every(({ id, name }) => (after.id === id) === (after.name === name)),
          ),
      }
    },
  ],
  'delete item': [
    2,
    async (screen) => {
      const item = await one(screen, 'SELECT * FROM items ORDER BY id')
      return (
        item && {
          statements: [`DELETE FROM items WHERE id = ${item.id} AND ?1 NOT NULL`],
          isMet: (changes) =>
            changes.every(({ before }) => before.name === item.name && before.origin === item.origin),
        }
      )
    },
  ],
}
