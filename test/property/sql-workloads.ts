/** Statements that try to do as much as possible for each unit of their budget. */
import { type Statement, stmt, TestEngine } from '../unit/sql/support.ts'

export const count = (n: number) =>
  `WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT ${n})`
const repeated = (text: string, n: number) => `replace(printf('%.*c', ${n}, '~'), '~', '${text}')`
const list = (n: number, item: (i: number) => string, by = ', ') =>
  Array.from({ length: n }, (_, i) => item(i)).join(by)

/** Large values, by their column in the table `v`. */
export const VALUES = {
  text: `${repeated('a', 200_000)}`,
  half: `${repeated('a', 100_000)} || 'b'`,
  others: `${repeated('b', 20_000)} || 'a'`,
  pattern: `'%' || ${repeated('a', 4_000)} || 'b%'`,
  glob: `'*[' || ${repeated('b', 8_000)} || ']*'`,
  digits: repeated('1', 200_000),
  format: repeated('%J%f', 50_000),
  blob: 'randomblob(200000)',
  array: `'[' || ${repeated('1.5,', 50_000)} || '0]'`,
  object: `(${count(10_000)} SELECT json_group_object('k' || i, i) FROM c)`,
  deep: `${repeated('[', 900)} || ${repeated('0,', 20_000)} || 0 || ${repeated(']', 900)}`,
  polygon: `(${count(4_000)} SELECT geopoly_blob(json_insert(json_group_array(json_array(i % 2 * 9000 + i, i)), '$[#]', json_array(9001, 1))) FROM c)`,
  size: '8000000',
  path: `'$[#-1]'`,
  real: '1.2345e300',
}

/** Functions, with columns of `v` as arguments, whose work exceeds the size of those. */
export const COSTLY_CALLS = [
  ['instr', 'text', 'half'],
  ['replace', 'text', 'half', 'size'],
  ['ltrim', 'text', 'others'],
  ['rtrim', 'text', 'others'],
  ['like', 'pattern', 'text'],
  ['glob', 'glob', 'text'],
  ['json_patch', 'object', 'object'],
  ['json_pretty', 'deep', 'text'],
  ['geopoly_overlap', 'polygon', 'polygon'],
  ['randomblob', 'size'],
]

export function database(): TestEngine {
  const db = new TestEngine()
  const results = db.execute(
    `CREATE TABLE v AS SELECT ${Object.entries(VALUES).map(([name, value]) => `${value} AS "${name}"`)}`,
    'CREATE TABLE t (id INTEGER PRIMARY KEY, a, b)',
    'CREATE TABLE pages (id INTEGER PRIMARY KEY, n, filler)',
    `${count(3_000)} INSERT INTO pages SELECT i, i, zeroblob(3000) FROM c`,
    `CREATE TABLE wide (${list(1_000, (i) => `c${i}`)})`,
    'INSERT INTO wide (c0) VALUES (1)',
    'CREATE VIRTUAL TABLE f5 USING fts5(body)',
    "CREATE VIRTUAL TABLE grams USING fts5(body, tokenize = 'trigram')",
    'CREATE VIRTUAL TABLE f4 USING fts4(body)',
    'CREATE VIRTUAL TABLE r USING rtree(id, x0, x1, y0, y1)',
    ...['f5', 'f4'].flatMap((table) => [
      `INSERT INTO ${table} SELECT ${repeated('a ', 20_000)}`,
      `${count(2_000)} INSERT INTO ${table} SELECT 'w w' || i || ' x' || (i % 7) FROM c`,
    ]),
    `${count(2_000)} INSERT INTO r SELECT i, i, i + 9, i % 50, i % 50 + 9 FROM c`,
  )
  const failed = results.find(({ kind }) => kind === 'error')
  if (failed !== undefined) throw new Error(JSON.stringify(failed))
  return db
}

/** Evaluates an expression over `v` endlessly. The term with `i` keeps SQLite from computing it only once. */
export const endless = (expression: string) => `${count(-1)} SELECT count(${expression}) FROM c CROSS JOIN v`
const again = (query: string) => endless(`(SELECT count(*) FROM (${query}) WHERE i)`)
const search = (table: string, query: string, what = 'rowid') =>
  `${count(-1)} SELECT max((SELECT ${what} FROM ${table} WHERE ${table} MATCH '${query}' || substr('', i) ORDER BY 1)) FROM c`
const doubling = (first: string, next: (before: string) => string) =>
  `WITH t0 AS NOT MATERIALIZED (${first}), ${list(24, (i) => `t${i + 1} AS NOT MATERIALIZED (${next(`t${i}`)})`)} SELECT * FROM t24`
const many = (statement: Statement) => new Array<Statement>(9_000).fill(statement)

/** None of them ends within a budget of 100 ms. */
export const WORKLOADS: Readonly<Record<string, Statement | readonly Statement[]>> = {
  instructions: endless('i'),
  'random blobs': endless('length(randomblob(5000000))'),
  concatenation: endless('text || half || i'),
  casts: endless('CAST(CAST(text AS BLOB) AS TEXT)'),
  'text as a number': endless('digits + i'),
  comparisons: endless('text < half'),
  'comparisons without case': endless('text < half COLLATE NOCASE'),
  'widths of printf': endless(`printf('%*d%.*f', size, i, size, real)`),
  'many JSON paths': endless(`json_extract("array", ${list(500, () => 'path')})`),
  'JSON edits': endless(`json_insert("array", ${list(200, () => "'$[#]', i")})`),
  'JSON trees': `${count(-1)} SELECT max(fullkey) FROM c CROSS JOIN v CROSS JOIN json_tree(deep)`,
  'a sort of numbers': `${count(-1)} SELECT i FROM c ORDER BY random()`,
  'a sort of large keys': `${count(-1)} SELECT i FROM c CROSS JOIN v ORDER BY text, -i`,
  'many small sorts': again('SELECT i UNION SELECT i + 1 ORDER BY 1'),
  DISTINCT: `${count(-1)} SELECT count(DISTINCT randomblob(500)) FROM c`,
  'a sliding window': `${count(-1)} SELECT max(x) FROM (SELECT group_concat(i) OVER (ROWS 5000 PRECEDING) AS x FROM c)`,
  'wide rows': `${count(-1)} INSERT INTO wide SELECT wide.* FROM c CROSS JOIN wide`,
  'small rows': `${count(-1)} INSERT INTO t SELECT random(), i, i FROM c`,
  'large rows': `${count(-1)} INSERT INTO t SELECT i, zeroblob(1000000), i FROM c`,
  'returned rows': `${count(30_000)} INSERT INTO t SELECT i, i, i FROM c RETURNING ${list(40, () => 'a')}`,
  'scattered reads': endless('(SELECT n FROM pages WHERE id = i * 997 % 3000)'),
  'scattered writes': many('UPDATE pages SET n = n + 1 WHERE id % 2'),
  'counted pages': endless('(SELECT count(*) + i FROM pages)'),
  'many statements': many(stmt('INSERT INTO t (a) VALUES (?)', [1])),
  'many texts': Array.from({ length: 4_000 }, (_, i) => `INSERT INTO t (a) VALUES (${i})`),
  'integrity checks': many('PRAGMA integrity_check'),
  'doubling expressions': doubling('SELECT a AS x FROM t', (t) => `SELECT x + x AS x FROM ${t}`),
  'many constants': `SELECT CASE a ${list(20_000, (i) => `WHEN ${i} THEN a + ${i}`, ' ')} END FROM t`,
  'many parameters': `SELECT 1 IN (${list(30_000, (i) => `:p${i}`)})`,
  'large joins': Array.from(
    { length: 200 },
    (_, n) =>
      `SELECT ${n} FROM ${list(60, (i) => `t t${i}`)} WHERE ${list(59, (i) => `t${i}.a = t${i + 1}.id`, ' AND ')}`,
  ),
  'FTS5 inserts': `${count(-1)} INSERT INTO f5 SELECT hex(randomblob(4)) || ' ' || i FROM c`,
  'FTS5 trigrams': `${count(-1)} INSERT INTO grams SELECT hex(randomblob(20000)) FROM c`,
  'FTS5 prefixes': search('f5', 'w*', 'rank'),
  'FTS5 phrases': search('f5', `"${list(500, () => 'a', ' ')}"`),
  'FTS5 alternatives': search(
    'f5',
    list(500, () => 'w', ' OR '),
    'rank',
  ),
  'FTS5 NEAR': search('f5', `NEAR(${list(100, () => 'a', ' ')})`),
  'FTS5 snippets': search('f5', 'a', "snippet(f5, 0, '', '', '', 9)"),
  'FTS5 highlights': search('f5', 'a', "highlight(f5, 0, '<', '>')"),
  'FTS4 inserts': `${count(-1)} INSERT INTO f4 SELECT hex(randomblob(4)) || ' ' || i FROM c`,
  'FTS4 prefixes': search('f4', 'w*', "matchinfo(f4, 'pcxls')"),
  'FTS4 phrases': search('f4', `"${list(500, () => 'a', ' ')}"`),
  'FTS4 NEAR': search(
    'f4',
    list(10, () => 'a', ' NEAR '),
  ),
  'FTS4 snippets': search('f4', 'a', 'snippet(f4) || offsets(f4)'),
  'R-Tree inserts': `${count(-1)} INSERT INTO r SELECT NULL, i % 999, i % 999 + 1, i % 77, i % 77 + 1 FROM c`,
  'R-Tree searches': endless('(SELECT count(*) FROM r WHERE x0 < 1e9 + i AND y0 > 48.5)'),
}

const columns = (prefix: string) => list(1_900, (i) => `${prefix}${i}`)
const WIDE = [`CREATE TABLE w (${columns('c')})`, `CREATE TABLE u (${columns('d')})`]
const WIDE_JOIN = list(60, (i) => `w w${i}`)
const fts4 = (names = 'body') => [
  `CREATE VIRTUAL TABLE f USING fts4(${names})`,
  `INSERT INTO f (body) SELECT 'rare ' || ${repeated('a b ', 6_000)}`,
]
const matchinfo = (format: string, query: string) =>
  `SELECT matchinfo(f, '${format}') FROM f WHERE f MATCH '${query}'`
const LABELS = `{${list(2_000, () => '"a":0')}}`
const LINE_BREAKS = `"${'\\\n'.repeat(5_000)}x"`

/** Reads that spend nearly all their time within one instruction, or in the compiler. */
export const LONG_LOOPS: Readonly<Record<string, readonly [schema: readonly string[], read: string]>> = {
  'matchinfo of subsequences': [fts4(), matchinfo('s', 'a b '.repeat(50))],
  'matchinfo with a long format': [fts4(), matchinfo('y'.repeat(5_000), 'a b')],
  'matchinfo of many columns': [fts4(`body, ${list(500, (i) => `c${i}`)}`), matchinfo('x', 'a '.repeat(20))],
  'deferred FTS4 tokens': [
    [...fts4(), `${count(2_000)} INSERT INTO f SELECT 'a a a a a a a a' FROM c`],
    `SELECT rowid FROM f WHERE f MATCH 'rare "${'a '.repeat(300)}"'`,
  ],
  'line breaks in a JSON path': [[], `SELECT '${LABELS}' -> '$.${LINE_BREAKS}'`],
  'line breaks in a JSON patch': [[], `SELECT json_patch('${LABELS}', '{${LINE_BREAKS}:1}')`],
  'names among many columns': [WIDE, `SELECT ${list(1_500, () => 'z')} FROM ${WIDE_JOIN}, (SELECT 1 AS z)`],
  'a natural join of many columns': [WIDE, `SELECT 1 FROM ${WIDE_JOIN} NATURAL JOIN u`],
  'many ways to use an index': [
    ['CREATE TABLE t (a, b, c, d)', 'CREATE INDEX i ON t (a, b, c, d)'],
    `SELECT 1 FROM t WHERE ${list(800, (i) => `${'abcd'[i % 4]} = 1`, ' AND ')}`,
  ],
}
