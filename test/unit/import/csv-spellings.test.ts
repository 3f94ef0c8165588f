/** Each spelling of a CSV file stores the clean file's rows in SQLite, or gets a message that names the cause. */
import { DatabaseSync } from 'node:sqlite'
import { parse } from 'csv-parse'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { toCsv } from '../../../src/console/export.ts'
import { importStatements, planImport } from '../../../src/import/index.ts'
import { toCell } from '../../../src/server/gateway/sql/values.ts'

async function stored(schema: string, content: string | Buffer, options = {}) {
  using db = new DatabaseSync(':memory:')
  db.exec(`CREATE TABLE t(${schema})`)
  const columns = db.prepare(`SELECT name, type, "notnull" AS isRequired FROM pragma_table_info('t')`).all()
  const bytes = Buffer.from(content)
  async function* chunks() {
    for (let at = 0; at < bytes.length; at += 101) yield bytes.subarray(at, at + 101)
  }
  const plan = await planImport(chunks, parse, { columns, ...options })
  for await (const { sql } of importStatements('t', plan)) db.exec(sql)
  return { rows: db.prepare('SELECT * FROM t').all().map(Object.values), doubts: plan.doubts }
}

const SCHEMA = 'id INTEGER NOT NULL, name TEXT, unit_price REAL, banned BOOLEAN, seen TIMESTAMPTZ, photo BLOB'
const CLEAN = `id,name,unit_price,banned,seen,photo
1,Müller’s €,1234.5,1,2026-12-24 18:30:00+00:00,0x00ff
2,007,2.125,0,,
`
const ROWS = [
  [1, 'Müller’s €', 1234.5, 1, '2026-12-24 18:30:00+00:00', Uint8Array.of(0, 255)],
  [2, '007', 2.125, 0, null, null],
]
const GERMAN = CLEAN.replaceAll(',', ';').replaceAll('.', ',')
const booleans = (yes, no) => CLEAN.replace(',1,', `,${yes},`).replace(',0,', `,${no},`)
const eachLine = (change) => CLEAN.replaceAll(/.+/g, (line) => change(line.split(',')).join())
const legacy = (text) => Buffer.from(text.replace('’', '\x92').replace('€', '\x80'), 'latin1')

test.each([
  ['the clean file', CLEAN],
  ['PostgreSQL', booleans('t', 'f').replace('+00:00', '+00').replace('0x', '\\x')],
  ['lower-case words', booleans('true', 'false').replace(',,', ',null,null')],
  ['MySQL', CLEAN.replace(',,', ',\\N,\\N').replaceAll(',', '\t')],
  ["Excel's CSV UTF-8", `\ufeff${booleans('TRUE', 'FALSE').replaceAll('\n', '\r\n')}`],
  ["Excel's CSV", legacy(GERMAN), { encoding: 'windows-1252' }],
  ['PowerShell', `\ufeff${eachLine((cells) => cells.map((cell) => `"${cell}"`)).replaceAll('\n', '\r\n')}`],
  ['UTF-16 with sep=', Buffer.from(`\ufeffsep=;\n${GERMAN}`, 'utf16le')],
  ['yes and no', booleans('Yes', ' no ')],
  ['grouping commas', CLEAN.replace('1234.5', '"1,234.50"')],
  ['grouping points', GERMAN.replace('1234', '1.234')],
  ['grouping spaces', GERMAN.replace('1234', '1\u202f234')],
  ['a title and headings', `Guests\n\n${CLEAN.replace('unit_price', 'Unit Price')}`],
  ['spaces', CLEAN.replaceAll(',', ', ')],
  ['day-first dates', CLEAN.replace('2026-12-24', '24.12.2026'), { dateFormat: 'DD.MM.YYYY' }],
  ['no header', CLEAN.replace(/.*\n/, '')],
  ['another order', eachLine((cells) => cells.reverse())],
])('%s - gives the clean rows', async (_, content, options = {}) => {
  expect(await stored(SCHEMA, content, options)).toEqual({ rows: ROWS, doubts: [] })
})

test.each([
  [/line 2 \("ja"\).*not true or false in the BOOLEAN column banned/, booleans('ja', 'nein')],
  [/line 3 \("\$2"\).*not a number/, CLEAN.replace('2.125', '$2')],
  [/line 3 \("2,125"\).*--decimal/, GERMAN.replace('1234,5', '7')],
  [/line 3 \("2.125"\).*--decimal/, GERMAN.replace('1234,5', '7').replace(',', '.')],
  [
    /line 2 .*--date-format DD\/MM\/YYYY or --date-format MM\/DD\/YYYY/,
    CLEAN.replace('2026-12-24', '01/02/2026'),
  ],
  [/line 3 \("46380"\).*not a date/, CLEAN.replace(',,', ',46380,')],
  [/line 2 .*not bytes/, CLEAN.replace('0x00ff', 'AP8=')],
  [/line 3 .*NOT NULL/, CLEAN.replace('\n2', '\n')],
  [/line 3 .*a fraction/, CLEAN.replace('\n2', '\n2.5')],
  [/line 3 .*loses digits/, CLEAN.replace('\n2', '\n1.23457E+15')],
  [/line 3 .*loses digits/, CLEAN.replace('\n2', '\n9223372036854775808')],
  [/line 3 .*--null 'NULL'/, CLEAN.replace('007', 'NULL')],
  [/line 3 .*--from console/, CLEAN.replace('007', "'+49")],
  [/line 1 .*"cost" → unit_price/, CLEAN.replace('unit_price', 'cost')],
  [/line 1 .*"a" → id/, CLEAN.replace(/.*/, 'a,b,c,d,e,f')],
  [/line 1 .*"x" → \(left out\)/, eachLine((cells) => ['x', ...cells])],
  [/line 4 .*names of the columns again/, CLEAN + CLEAN],
  [/line 4 .*a single value/, `${CLEAN}(2 rows)\n`],
  [/line 2 .*a space after each separator/, CLEAN.replaceAll(/(?<=\n.*),/g, ', ')],
  [/line 3 .*cut off/, CLEAN.slice(0, -5)],
])('a doubtful spelling - is reported as %s', async (message, content) => {
  expect((await stored(SCHEMA, content)).doubts[0]).toMatch(message)
})

test('a decimal mark - comes from the whole column or from the option, never from another column', async () => {
  const schema = 'a REAL, b REAL'
  expect((await stored(schema, `${'1.234;1\n'.repeat(500)}1.000,5;1`)).rows[0]).toEqual([1234, 1])
  expect((await stored(schema, '52.520\t0,5')).doubts).toEqual([expect.stringContaining('--decimal')])
  expect(await stored(schema, '52.520,1')).toEqual({ rows: [[52.52, 1]], doubts: [] })
  expect(await stored(schema, '1.234;1,234', { decimal: ',' })).toEqual({ rows: [[1234, 1.234]], doubts: [] })
})

test.each(['t', 'TRUE', '12,50', '\\x00ff', '007', '=1+1', "')--", ''])(
  '%j - stays as it is in a text column',
  async (text) => {
    expect(await stored('n INT, a TEXT, b', `n;a;b\n1;${text};${text}`)).toEqual({
      rows: [[1, text, text]],
      doubts: [],
    })
  },
)

test('a mapping - may leave columns out, and must name each column at most once', async () => {
  const mapped = (...into) => stored('a, b', '1,2,3', { into })
  expect((await mapped('b', '', 'a')).rows).toEqual([['3', '1']])
  expect((await stored('a, b', 'b,x', { into: ['a', 'b'] })).doubts, 'may be data').toHaveLength(1)
  await expect(mapped('a', 'c')).rejects.toThrow('no column "c"')
  await expect(mapped('a', 'A')).rejects.toThrow('named twice')
})

test("the console's export - is imported unchanged, and holds no formula", { tags: 'ci' }, async () => {
  const unit = fc.constantFrom(...'\'=+-@",; \t\r\n05ä\ufeff\ufffd', '0x', 'ff', 'NULL', 'Infinity', 'b')
  const value = fc.oneof(
    fc.string({ unit, maxLength: 3 }),
    fc.constantFrom(null, -Infinity, 1.234, 1e21, '+49 30 1234'),
    fc.integer(),
    fc.uint8Array({ maxLength: 2 }),
  )
  await fc.assert(
    fc.asyncProperty(fc.array(fc.tuple(value, value)), fc.constantFrom(1, 2), async (pairs, width) => {
      const columns = ['=a', 'b'].slice(0, width)
      const rows = pairs.map((pair) => pair.slice(0, width))
      const csv = toCsv({ columns, rows: rows.map((row) => row.map((one) => toCell(one))) })
      expect(await stored(columns.map((name) => `"${name}"`).join(), csv)).toEqual({ rows, doubts: [] })
      for (const cell of (await Array.fromAsync(parse(csv, { bom: true }))).flat())
        if (/^\s*[=+\-@]/.test(cell)) expect(rows.flat()).toContain(Number(cell))
    }),
    { numRuns: 300 },
  )
})
