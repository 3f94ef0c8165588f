/** Random requests whose statements fail in every way that SQLite has, mostly after they have changed some rows. */
import fc from 'fast-check'

const count = (n: number) => `WITH RECURSIVE r (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r LIMIT ${n})`

export const SCHEMA = [
  // No constraint can fail in these two, so SQLite opens no statement journal for them.
  'CREATE TABLE stock (id INTEGER PRIMARY KEY, qty INTEGER) STRICT',
  'CREATE TABLE log (what)',
  'CREATE TABLE item (id INTEGER PRIMARY KEY, name UNIQUE, size NOT NULL DEFAULT 1 CHECK (size < 100))',
  'CREATE TABLE part (id INTEGER PRIMARY KEY, item REFERENCES item, tag UNIQUE)',
  'CREATE TABLE late (id INTEGER PRIMARY KEY, item REFERENCES item DEFERRABLE INITIALLY DEFERRED, tag UNIQUE)',
  'CREATE TABLE alarm (level)',
  `CREATE TRIGGER rings AFTER INSERT ON alarm BEGIN
    INSERT INTO log VALUES (new.level);
    SELECT CASE new.level WHEN 1 THEN raise(ABORT, 'abort') WHEN 2 THEN raise(FAIL, 'fail')
      WHEN 3 THEN raise(ROLLBACK, 'rollback') WHEN 4 THEN raise(ABORT, 'execute timeout') END;
  END`,
  "CREATE VIEW source AS SELECT qty FROM stock UNION ALL SELECT 'text'",
  `${count(40)} INSERT INTO stock (qty) SELECT 2 + (i = 40) FROM r`,
  "INSERT INTO item (id, name) VALUES (1, 'a'), (2, 'b')",
  'INSERT INTO late VALUES (1, 1, 1)',
]
/** With a virtual table, no transaction is shared, and small budgets are not estimated. */
export const FULL_TEXT = 'CREATE VIRTUAL TABLE words USING fts4(body)'
export const TABLES = {
  stock: ['id', 'qty'],
  log: ['what'],
  item: ['id', 'name', 'size'],
  part: ['id', 'item', 'tag'],
  late: ['id', 'item', 'tag'],
  alarm: ['level'],
}

const pick = <T>(...choices: T[]) => fc.constantFrom(...choices)
const small = fc.integer({ min: 1, max: 9 })
const or = pick('', '', 'OR FAIL', 'OR FAIL', 'OR ROLLBACK', 'OR IGNORE', 'OR REPLACE')

const withoutJournal = fc.oneof(
  fc.integer({ min: 1, max: 120 }).map((n) => `INSERT INTO stock (qty) VALUES ${'(2), '.repeat(n)}('x')`),
  pick(
    'UPDATE stock SET qty = qty * 1.5',
    "INSERT OR IGNORE INTO item (id, name) VALUES (NULL, NULL), ('x', NULL)",
    "INSERT INTO words (docid, body) VALUES (NULL, 'one'), ('x', 'two')",
  ),
)

const constrained = fc.oneof(
  fc
    .tuple(or, small, pick("'a', 1", 'NULL, NULL', 'NULL, 500', 'NULL, 2'))
    .map(([how, n, last]) => `INSERT ${how} INTO item (name, size) VALUES ('n${n}', 1), (${last})`),
  fc
    .tuple(or, pick('part', 'late'), pick(1, 99), small, small)
    .map(([how, t, item, a, b]) => `INSERT ${how} INTO ${t} (item, tag) VALUES (${item}, ${a}), (1, ${b})`),
  or.map((how) => `UPDATE ${how} item SET size = size + 33 * id`),
  small.map((level) => `INSERT INTO alarm VALUES (0), (${level})`),
  pick(
    'DELETE FROM item WHERE id < 3',
    'INSERT INTO stock (qty) SELECT qty FROM source',
    "INSERT INTO stock (qty) VALUES (4), ('x') RETURNING id",
    "UPDATE stock SET qty = iif(id > 20, json('{'), 5)",
    'INSERT INTO log VALUES (1), (abs(-9223372036854775808))',
    'CREATE UNIQUE INDEX one_of_each ON stock (qty)',
    'ALTER TABLE item ADD COLUMN bad NOT NULL DEFAULT 0 CHECK (bad > 0)',
    'INSERT INTO nowhere VALUES (1)',
    'INSERT INTO log VALUES (',
  ),
)

const succeeding = pick(
  'INSERT INTO stock (qty) VALUES (2), (3)',
  'UPDATE stock SET qty = 2 + (id % 30 = 0)',
  'DELETE FROM stock WHERE id > 60',
  'DELETE FROM late WHERE id > 1',
  "INSERT INTO words VALUES ('some words')",
  "INSERT INTO log VALUES (total_changes() || ' ' || changes() || ' ' || last_insert_rowid())",
  'SELECT total_changes(), changes(), last_insert_rowid()',
  'SELECT count(*) FROM sqlite_temp_schema',
)

const statement = fc.oneof(withoutJournal, constrained, constrained, succeeding)
const several = (max: number) => fc.array(statement, { minLength: 1, maxLength: max })

/** Texts, each of one or more statements. */
const script: fc.Arbitrary<string[][]> = fc.oneof(
  { weight: 3, arbitrary: several(3).map((list) => list.map((sql) => [sql])) },
  { weight: 1, arbitrary: fc.array(several(3), { minLength: 1, maxLength: 2 }) },
  {
    weight: 2,
    arbitrary: fc
      .tuple(several(2), several(2), pick('RELEASE s', 'ROLLBACK TO s'))
      .map(([a, b, end]) =>
        ['BEGIN', ...a, 'SAVEPOINT s', ...b, end, 'COMMIT', 'ROLLBACK'].map((sql) => [sql]),
      ),
  },
)

/** Budgets that every request fits: none, counted exactly, estimated, and metered. */
export const ampleLimits = pick(
  { stepsMax: 0 },
  { stepsMax: 800_000 },
  { stepsMax: 400_000_000 },
  { stepsMax: 900_000, countsWork: true },
  { stepsMax: 400_000_000, countsWork: true },
)

/** Budgets that end some requests, and that the estimate of many exceeds. */
export const tightLimits = fc.oneof(
  fc.record({ stepsMax: fc.integer({ min: 1, max: 900 }) }),
  fc.record({ stepsMax: fc.integer({ min: 1_000, max: 20_000 }), countsWork: fc.constant(true) }),
  fc.record({ stepsMax: fc.constant(40_000), countsWork: fc.constant(true), isTrial: fc.boolean() }),
)

export interface FailingRequest {
  readonly script: string[][]
  readonly mode: 'execute' | 'request'
  readonly transaction: boolean
  readonly limits: { readonly stepsMax: number; readonly countsWork?: boolean; readonly isTrial?: boolean }
}

export function failingRequest(limits: fc.Arbitrary<FailingRequest['limits']>): fc.Arbitrary<FailingRequest> {
  const transaction = pick(false, false, false, true)
  return fc.record({ script, mode: pick('execute', 'request'), transaction, limits })
}
