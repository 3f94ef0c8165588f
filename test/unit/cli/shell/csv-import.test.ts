/** `.import`: CSV files as people, spreadsheets and Windows save them. */
import { createReadStream, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse } from 'csv-parse'
import { expect, test } from 'vitest'
import { type ImportOptions, planImport } from '../../../../src/import/index.ts'
import { temporaryDirectory } from '../temporary-directory.ts'
import { DEBROS_STATUS, fakeServer, shell } from './fake-server.ts'

function saved(content: string | Uint8Array): string {
  const path = join(temporaryDirectory(), 'people.csv')
  writeFileSync(path, content)
  return path
}

async function imported(
  content: string | Uint8Array,
  { columns: names, types = [], required = [], ...options } = {},
) {
  const path = saved(content)
  const columns = names?.map((name, i) => ({ name, type: types[i] ?? '', isRequired: required[i] }))
  const plan = await planImport(() => createReadStream(path), parse, { columns, ...options })
  const rows = await Array.fromAsync(plan.rows())
  return {
    ...plan,
    columns: plan.targets.map((column) => column?.name),
    rows: rows.map(({ values }) => values.map((value) => value?.number ?? value)),
    lines: rows.map(({ line }) => line),
  }
}

const PEOPLE = 'id,name,price\n1,Änna,"1,5"\n2,"a ""b""\nc",free\n'
const EXPECTED = {
  columns: ['id', 'name', 'price'],
  rows: [
    ['1', 'Änna', '1,5'],
    ['2', 'a "b"\nc', 'free'],
  ],
}
const bytes = (text: string, encoding: BufferEncoding) => Buffer.from(text, encoding)

test.each<[string, string | Uint8Array, Partial<ImportOptions>?]>([
  ['as it is', PEOPLE],
  ['without a line feed at its end', PEOPLE.trimEnd()],
  ['with a byte-order mark', `\ufeff${PEOPLE}`],
  ['in UTF-16', bytes(`\ufeff${PEOPLE}`, 'utf16le')],
  ['in UTF-16 with the other byte order', bytes(`\ufeff${PEOPLE}`, 'utf16le').swap16()],
  ['in UTF-16 without a mark', bytes(PEOPLE, 'utf16le'), { encoding: 'utf-16le' }],
  ['with a mark that overrules the option', `\ufeff${PEOPLE}`, { encoding: 'windows-1252' }],
  ['in an older encoding', bytes(PEOPLE, 'latin1'), { encoding: 'windows-1252' }],
  ['with semicolons', 'id;name;price\n1;Änna;1,5\n2;"a ""b""\nc";free\n'],
  ['with tabs', 'id\tname\tprice\n1\tÄnna\t1,5\n2\t"a ""b""\nc"\tfree\n'],
  ['with a line that names the separator', 'sep=|\r\nid|name|price\r\n1|Änna|1,5\r\n2|"a ""b""\nc"|free\r\n'],
  ['with another separator', 'id:name:price\n1:Änna:1,5\n2:"a ""b""\nc":free\n', { separator: ':' }],
  ['with spaces', 'id, name, price\n1, Änna, "1,5"\n2, "a ""b""\nc", free\n'],
  ['with aligned columns', 'id | name | price\n1  | Änna | 1,5\n2  | "a ""b""\nc" | free\n'],
  ['with empty rows and columns', `,,,\n${PEOPLE.replace('id,name,price', 'id,name,price,,')}\n\n,,,,\n`],
])('a file %s - has the same rows', async (_, content, format) => {
  expect(await imported(content, format)).toMatchObject(EXPECTED)
})

test('line ends of Windows, also mixed ones - are no part of the values', async () => {
  expect(await imported('a,b\r\n1,2\n3,4\r\n')).toMatchObject({
    rows: [
      ['1', '2'],
      ['3', '4'],
    ],
    lines: [2, 3],
  })
})

test('names of a new table - are distinct, and every column has one', async () => {
  expect((await imported(',a,b,A\n1,2,3,4\n')).columns).toEqual(['column_1', 'a_2', 'b', 'A_4'])
})

test('a title - is never taken for the names of columns', async () => {
  const titled = `Sales 2024,,\n,,\n${PEOPLE}`
  await expect(imported(titled)).rejects.toMatchObject({
    ...{
      code: 'CSV_INVALID',
      message: expect.stringMatching(/^line 1 has one value, and line 3 has 3: .*--skip 1/),
    },
  })
  expect(await imported(titled, { skip: 1 })).toMatchObject(EXPECTED)
  expect(await imported(titled, { columns: ['id', 'name', 'price'] })).toMatchObject(EXPECTED)
})

test('an existing table - gets every row but the names of its columns, in whichever order they are', async () => {
  const { rows } = EXPECTED
  expect(await imported(PEOPLE, { columns: ['Price', 'ID', 'name', 'more'] })).toMatchObject({
    rows,
    columns: ['ID', 'name', 'Price'],
    notes: [expect.stringContaining('line 1 has the names')],
  })
  expect(await imported(PEOPLE, { columns: ['a', 'b', 'c'] })).toMatchObject({
    ...{ columns: ['a', 'b', 'c'], rows: [['id', 'name', 'price'], ...rows] },
  })
  expect((await imported(PEOPLE, { columns: ['id', 'name', 'price'], skip: 0 })).rows).toHaveLength(3)
})

test('rows above the names of the columns - are never dropped silently', async () => {
  const columns = ['name', 'city']
  const late = 'Anna,Lyon\n\n"Ben\nB.",Porto\nname,city\nCleo,Graz\n'
  await expect(imported(late, { columns })).rejects.toMatchObject({
    code: 'CSV_INVALID',
    message: expect.stringMatching(
      /^line 5 has the names of the columns, but line 1 has values: .*--skip 3.*--skip 0/,
    ),
  })
  expect((await imported(late, { columns, skip: 3 })).rows).toEqual([['Cleo', 'Graz']])
  expect((await imported(late, { columns, skip: 0 })).rows).toHaveLength(4)
  await expect(imported(late, { columns, skip: 1 })).rejects.toThrow('line 3 has values')
  await expect(imported('Anna\nname\nCleo\n', { columns: ['name'] })).rejects.toThrow('line 1 has values')
  await expect(imported('Anna,Lyon\ncity,\n', { columns })).rejects.toThrow('line 1 has values')
  expect((await imported('Guests,\nname,city\nCleo,Graz\n', { columns })).notes).toContain(
    'line 1 ("Guests") has a title, which is not imported',
  )
})

async function withPrices(line: string, content: string) {
  const values = [
    ['name', 'TEXT', 0],
    ['price', 'REAL', 0],
  ]
  const { port, asked } = await fakeServer(
    ({ url }) =>
      url.startsWith('/db/query') ? [{ columns: ['name', 'type', 'notnull'], types: [], values }] : [{}, {}],
    DEBROS_STATUS,
  )
  const result = await shell(port, [`.import ${line} ${saved(content)} t`])
  return {
    ...result,
    written: asked.filter(({ body }) => body.includes('INSERT')).flatMap(({ body }) => JSON.parse(body)),
  }
}

const TEA = 'Name;Unit price\nTea;12,50\n'
const PREVIEW = /Name → name \| Unit price → price.*'Tea' +\| 12\.50/s

test('a doubt - stops the import, and shows the mapping and the first rows', async () => {
  const { code, stderr, written } = await withPrices('', TEA)
  expect([code, written]).toEqual([1, []])
  expect(stderr).toMatch(/line 1 has headings that differ.*add --yes/s)
  expect(stderr).toMatch(PREVIEW)
})

test('a doubt at the end of a large file - is found before anything is sent', async () => {
  const { stderr, written } = await withPrices('', `${'Tea,1\n'.repeat(6_000)}Rum,n/a\n`)
  expect([stderr, written]).toEqual([expect.stringContaining('line 6001 ("n/a")'), []])
})

test.each(['--yes', '--skip 1', '--columns name,price --decimal comma'])(
  '%s - settles a doubtful header',
  async (flags) => {
    expect(await withPrices(flags, TEA)).toMatchObject({
      code: 0,
      written: [`INSERT INTO "t"("name", "price") VALUES('Tea',12.50)`, 'SELECT 1'],
    })
  },
)

test('the option that a doubt suggests - works as it is printed', async () => {
  const [option] = /--null .*/.exec((await withPrices('', '\\N,1\n')).stderr)
  expect((await withPrices(option, '\\N,1\n')).written).toEqual([
    expect.stringContaining('(NULL,1)'),
    'SELECT 1',
  ])
})

/** Runs `.import` against a server without tables. */
async function intoNewTable(content: string | Uint8Array, flags = '', options = {}) {
  const { port, asked } = await fakeServer(({ url }) => (url.startsWith('/db/query') ? [{}] : [{}, {}, {}]))
  const result = await shell(port, [`.import ${flags} ${saved(content)} t`], options)
  const written = asked.filter(({ body }) => body.includes('INSERT')).flatMap(({ body }) => JSON.parse(body))
  return { ...result, written: written.join('\n') }
}

test('a code page - is never guessed', async () => {
  const czech = bytes('name\nDvo\xf8\xe1k\n', 'latin1')
  const stderr = expect.stringMatching(/line 2 is not UTF-8.*--encoding/)
  expect(await intoNewTable(czech)).toMatchObject({ code: 1, stderr, written: '' })
  expect((await intoNewTable(czech, '--encoding windows-1250')).written).toContain('Dvořák')
  expect((await intoNewTable(czech, '--encoding czech')).stderr).toContain('unknown encoding czech')
})

test('--dry-run - only shows the rows', async () => {
  expect(await withPrices('--dry-run --yes', TEA)).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(PREVIEW),
    written: [],
  })
})

test('a row that is too short - stops the import, unless --yes ends it with NULL', async () => {
  const cutOff = 'id,item,amount\n1,tea,1250\n2,pot,3400\n3,cu'
  const stderr = expect.stringContaining(
    'line 4 ("3,cu") has fewer than 3 values, as if the file were cut off',
  )
  expect(await intoNewTable(cutOff)).toMatchObject({ code: 1, stderr, written: '' })
  expect((await intoNewTable(cutOff, '--yes')).written).toContain("(3,'cu',NULL)")
  expect((await imported(cutOff, { columns: ['id', 'item', 'amount'] })).doubts).toHaveLength(1)
  expect((await imported('1,x\n2,y\n', { columns: ['a', 'b', 'c'] })).doubts, 'all rows are short').toEqual(
    [],
  )
})

test("a spreadsheet's totals - are doubtful", async () => {
  const { doubts } = await imported('item,note,amount\ntea,,1\npot,,2\nTotal,,3\n')
  expect(doubts).toEqual([expect.stringMatching(/^line 4 .*totals/)])
})

test('the rqlite shell - creates TEXT columns, and pads short rows', async () => {
  const content = 'n,day,more\n9,24/12/2026,x\n100,25/12/2026\n'
  const { written } = await intoNewTable(content, '', { command: 'rqlite' })
  expect(written).toMatch(/"n" TEXT.*\('100','25\/12\/2026',NULL\)/s)
  const typed = await intoNewTable(content, '--yes --date-format DD/MM/YYYY')
  expect(typed.written).toMatch(/"n" INTEGER.*\(100,'2026-12-25',NULL\)/s)
})

test.each<[string, string | Uint8Array, RegExp]>([
  ['too many values', 'a,b\n"x\ny",2\n3,4,5\n', /^line 4 has 3 values for 2 columns$/],
  [
    'a quote without an end',
    'a,b\n1,2\n3,"4\n5,6\n',
    /^the row that begins in line 3 has a quote that does not end$/,
  ],
  [
    'two encodings',
    Buffer.concat([bytes('ä', 'utf8'), bytes(PEOPLE, 'latin1')]),
    /^line 2 is not UTF-8: .*--encoding windows-1252 for Western Europe$/,
  ],
  ['UTF-16 without a mark', bytes(PEOPLE, 'utf16le'), /^line 1 has a NUL .*--encoding utf-16le$/],
  ['a bad byte after a CR', bytes('a\rb\ré', 'latin1'), /^line 3 is not UTF-8/],
  ['a bad row after a quoted CR LF', 'a,b\r\n"x\r\ny",2\r\n3,4,5\r\n', /^line 4 has 3 values/],
  ['rows above the header', '# a\n# b\nx,y\n1,2\n', /^line 3 has 2 values for 1 column: .*--skip 2$/],
  ['a workbook', 'PK\x03\x04', /is a workbook/],
  ['no bytes', '', /^the file has no rows$/],
  ['nothing', '\n\n', /^the file has no rows$/],
])('%s - is an error that names the line', async (_, content, message) => {
  const expected = { code: 'CSV_INVALID', message: expect.stringMatching(message) }
  await expect(imported(content)).rejects.toMatchObject(expected)
})

test('a few rows - are one transaction, whose error names the line of the file', async () => {
  const columns = { columns: ['name'], types: ['text'], values: [['a'], ['b']] }
  const { port, asked } = await fakeServer(({ url }) => {
    if (url.startsWith('/db/query')) return [columns]
    return [{ rows_affected: 1 }, { error: 'UNIQUE constraint failed: t.a' }]
  }, DEBROS_STATUS)
  const path = saved(`1,'x'\n2,"y\nz"\n2,3\n`)
  const { code, stderr } = await shell(port, [`.import --csv '${path}' t`])
  expect(JSON.parse(asked.at(-1)?.body ?? '')).toEqual([
    `INSERT INTO "t"("a", "b") VALUES('1','''x''')`,
    `INSERT INTO "t"("a", "b") VALUES('2','y\nz')`,
    `INSERT INTO "t"("a", "b") VALUES('2','3')`,
    'SELECT 1',
  ])
  expect(asked.at(-1)?.url).toContain('transaction')
  expect([code, stderr]).toEqual([
    1,
    `Error: UNIQUE constraint failed: t.a (${path}, line 2)\nthe transaction was rolled back\n`,
  ])
})

test('many rows - are sent as they are read, and an error names the line of the file', async () => {
  const { port, asked } = await fakeServer(({ url, body }) => {
    if (url.startsWith('/db/query')) return [{ columns: ['name'], types: ['text'] }]
    const line = body.split('\n').findIndex((text) => text.includes('(4321,')) + 1
    return [{ error: `line ${line}: no luck` }]
  }, DEBROS_STATUS)
  const rows = Array.from({ length: 6_000 }, (_, i) => `${i},"two\nlines"\n`).join('')
  const path = saved(`n,text\n${rows}`)
  const { stderr } = await shell(port, [`.import ${path} t`])
  expect(asked.at(-1)).toMatchObject({ url: '/db/load', method: 'POST' })
  expect(stderr).toBe(`Error: no luck (${path}, line ${2 + 4_321 * 2})\nnothing was imported\n`)
})

test.each([
  ['', /please specify a CSV file and a table/],
  ['a.csv', /please specify a CSV file and a table/],
  ['--ascii a.csv t', /unknown option --ascii; valid options: --csv, --skip/],
  ['--skip x a.csv t', /--skip needs a number/],
  ['--decimal x a.csv t', /--decimal needs comma or point/],
  ['|cat t', /importing from a command is not supported/],
])('.import %s - says what is wrong', async (line, message) => {
  const { port } = await fakeServer(() => [])
  expect((await shell(port, [`.import ${line}`])).stderr).toMatch(message)
})

test.each([
  [undefined, ['', null, ''], ['NULL', null, '1']],
  ['', [null, null, ''], ['NULL', null, '1']],
  ['NULL', ['', null, ''], [null, null, '1']],
])('--null %j - applies to unquoted cells', async (nullText, empty, word) => {
  const target = {
    columns: ['must', 'id', 'name', 'seats'],
    types: ['INT', 'INT', 'TEXT', 'INT'],
    required: [true],
  }
  const { rows } = await imported('id,name,seats,must\n1,,,\n2,NULL,NULL,1\n3,"NULL","",1\n', {
    ...target,
    nullText,
  })
  expect(rows.map((row) => row.slice(1))).toEqual([empty, word, ['NULL', null, '1']])
})

test('--exported - reverses what the shell writes', async () => {
  const values = [
    ['t', 'TEXT', 0],
    ['r', 'REAL', 0],
    ['b', 'BLOB', 0],
    ['f', 'BOOLEAN', 0],
  ]
  const { port, asked } = await fakeServer(
    ({ url }) =>
      url.startsWith('/db/query')
        ? [{ columns: ['name', 'type', 'notnull'], types: [], values }]
        : [{}, {}, {}, {}],
    DEBROS_STATUS,
  )
  const path = saved('t,r,b,f\nNULL,-Infinity,AP8=,true\n"NULL",NULL,"[0,255]",NULL\n"","","",""\n')
  await shell(port, [`.import --exported ${path} t`])
  expect(
    JSON.parse(asked.at(-1).body)
      .slice(0, -1)
      .map((sql) => sql.split('VALUES')[1]),
  ).toEqual(["(NULL,-9e999,x'00ff',1)", "('NULL',NULL,x'00ff',NULL)", "('','',x'','')"])
})

test.each([
  ['Anna,a|b|c', ['name', 'tags'], ['Anna', 'a|b|c']],
  ['Anna;a,b,c', ['name', 'tags'], ['Anna', 'a,b,c']],
  ['Tea;12,50', ['name', 'price'], ['Tea', '12,50']],
  ['Anna;1,5;;', ['name', 'price'], ['Anna', '1,5']],
  ['tags\na|b', ['name', 'tags'], ['a|b']],
  ['a|b|c', ['tags'], ['a|b|c']],
])('the separator of %j - fits the table', async (text, columns, row) => {
  expect((await imported(text, { columns })).rows).toEqual([row])
})

test.each(['a,b', 'name;\nAnna;Lyon'])('%j - does not fit one column', async (text) => {
  await expect(imported(text, { columns: ['name'] })).rejects.toThrow('2 values for 1 column')
})
