import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { parseStatements } from '../../../../src/server/rqlite/statements.ts'

/** The parameters of `["...", <json>]`. */
function bound(json: string) {
  const [statement] = parseStatements(`[["INSERT", ${json}]]`)
  return statement!
}

describe('request bodies', () => {
  // Row 8 of the checklist.
  test('forms - strings, arrays and both in one body', () => {
    expect(parseStatements('["SELECT 1", ["SELECT 2"], ["SELECT ?, ?", 1, "x"]]')).toEqual([
      { sql: 'SELECT 1', positional: [], named: {} },
      { sql: 'SELECT 2', positional: [], named: {} },
      { sql: 'SELECT ?, ?', positional: [1, 'x'], named: {} },
    ])
  })

  // Row 9 of the checklist.
  test.each([
    ['', 'invalid JSON body: it is empty'],
    [' \n', 'invalid JSON body: it is empty'],
    [
      'SELECT 1',
      'invalid JSON body: line 1, column 1: expected a value; SQL by itself takes Content-Type: text/plain',
    ],
    ['["SELECT 1"', 'invalid JSON body: line 1, column 12: expected "," or "]", but it ends there'],
    ['["SELECT 1]', 'invalid JSON body: line 1, column 2: expected a text that ends with a double quote'],
    ['["a",\n "b" "c"]', 'invalid JSON body: line 2, column 6: expected "," or "]"'],
    ['["a",\n]', 'invalid JSON body: line 2, column 1: expected a value after the comma'],
    ["['a']", 'invalid JSON body: line 1, column 2: expected a text in straight double quotes (")'],
    ['[“a”]', 'invalid JSON body: line 1, column 2: expected a text in straight double quotes (")'],
    [
      '["a\nb"]',
      'invalid JSON body: line 1, column 4: expected no line break or control character in a text (write \\n)',
    ],
    [
      '["C:\\data"]',
      'invalid JSON body: line 1, column 5: expected an escape such as \\n or \\u0041, or \\\\ for a backslash',
    ],
    ['[["a", {b: 1}]]', 'invalid JSON body: line 1, column 9: expected a name in double quotes'],
    ['[["a", {"b" 1}]]', 'invalid JSON body: line 1, column 13: expected ":"'],
    ['{}', 'invalid request: expected an array of statements'],
    ['"SELECT 1"', 'invalid request: expected an array of statements'],
    ['null', 'invalid request: expected an array of statements'],
    ['[]', 'no statements'],
    ['[] x', 'no statements'],
    ['[["S", 1e999]]', 'invalid number 1e999 (statement 1)'],
    ['["a", ["S", {"a": -1e999}]]', 'invalid number -1e999 (statement 2)'],
    ['[["S", {"a": {"b": 1}}]]', 'unsupported type: object (statement 1)'],
  ])('errors - %j is refused: %s', (body, message) => {
    expect(() => parseStatements(body)).toThrow(expect.objectContaining({ status: 400, message }))
  })

  test.each(['[]', '1', 'null', '{"sql":"SELECT 1"}', '[1, "SELECT 1"]', '1.0'])(
    'errors - %s is not a statement',
    (statement) => {
      const message =
        'invalid request: expected SQL as a text, or an array of it and its parameters (statement 2)'
      expect(() => parseStatements(`["SELECT 1", ${statement}]`)).toThrow(
        expect.objectContaining({ status: 400, message }),
      )
    },
  )

  test.each([
    '["a\\"]", ["b]", "\\\\"]] trailing',
    '["a\\"]", ["b]", "\\\\"]]]]',
    '["a\\"]", ["b]", "\\\\"]]{"x":1.0}',
  ])('trailing - text after the array is ignored: %s', (body) => {
    expect(parseStatements(body)).toEqual([
      { sql: 'a"]', positional: [], named: {} },
      { sql: 'b]', positional: ['\\'], named: {} },
    ])
  })

  // Rows 10 and 11 of the checklist.
  test.each([
    ['0', 0],
    ['-0', 0],
    ['42', 42],
    ['9007199254740991', 9_007_199_254_740_991],
    ['9007199254740993', 9_007_199_254_740_993n],
    ['-9007199254740993', -9_007_199_254_740_993n],
    ['1676555296046783000', 1_676_555_296_046_783_000n],
    ['9223372036854775807', 2n ** 63n - 1n],
    ['-9223372036854775808', -(2n ** 63n)],
    ['9223372036854775808', { real: 2 ** 63 }],
    ['-9223372036854775809', { real: -(2 ** 63) }],
    ['123456789012345678901234567890', { real: 1.2345678901234568e29 }],
    ['1.0', { real: 1 }],
    ['-1.000', { real: -1 }],
    ['1e3', { real: 1_000 }],
    ['1E+2', { real: 100 }],
    ['0.00000000000000000000000001e26', { real: 1 }],
    ['0.99999999999999999999', { real: 1 }],
    ['123456789.000000001', { real: 123_456_789 }],
    ['9007199254740993.5', { real: 9_007_199_254_740_994 }],
    ['1.5', 1.5],
    ['-0.05', -0.05],
  ])('numbers - %s binds as %s', (json, value) => {
    const [parameter] = bound(json).positional
    expect(
      typeof parameter === 'object' && parameter ? parameter : Object.is(parameter, -0) ? '-0' : parameter,
    ).toEqual(value)
  })

  test('numbers - exactly the texts of 64-bit integers are INTEGER', () => {
    fc.assert(
      fc.property(fc.bigInt({ min: -(2n ** 65n), max: 2n ** 65n }), (integer) => {
        const [parameter] = bound(String(integer)).positional
        const fits = BigInt.asIntN(64, integer) === integer
        expect(typeof parameter === 'object').toBe(!fits)
        if (fits) expect(BigInt(parameter as number | bigint)).toBe(integer)
      }),
    )
  })

  test('numbers - keep their kind wherever they stand', () => {
    expect(
      parseStatements('[["a",1],\n["b",1.0],["c",{"x":1.0,"y":1}]]').map((s) => [
        s.positional,
        { ...s.named },
      ]),
    ).toEqual([
      [[1], {}],
      [[{ real: 1 }], {}],
      [[], { x: { real: 1 }, y: 1 }],
    ])
  })

  // Row 12 of the checklist.
  test('booleans and null - are passed on', () => {
    expect(bound('true, false, null').positional).toEqual([true, false, null])
  })

  // Row 13 of the checklist.
  test.each([
    ['"x\'0102ff\'"', [1, 2, 255]],
    ['" X\'\' "', []],
    ['[0, 128, 255]', [0, 128, 255]],
    ['[]', []],
  ])('blobs - %s', (json, bytes) => {
    expect(bound(json).positional).toEqual([new Uint8Array(bytes)])
  })

  test.each(["x'010203", "x'01020'", "x'0g'", "y'01'", "x'01'x"])('blobs - %j is text', (text) => {
    expect(bound(JSON.stringify(text)).positional).toEqual([text])
  })

  test.each(['[256]', '[-4]', '[1.5]', '[1.0]', '["1"]', '[[1]]', '[null]', '[true]', '[{}]', '[1e1]'])(
    'blobs - %s is refused',
    (json) => {
      expect(() => bound(json)).toThrow(
        expect.objectContaining({ status: 400, message: expect.stringMatching(/^unsupported type/) }),
      )
    },
  )

  // Row 14 of the checklist.
  test('named - objects give named parameters, mixed with positional ones', () => {
    const { positional, named } = bound('1, {"age": 20, "name": "fiona"}, 2, {"data": [1]}')
    expect(positional).toEqual([1, 2])
    expect({ ...named }).toEqual({ age: 20, name: 'fiona', data: new Uint8Array([1]) })
  })

  test('named - a name is only a name', () => {
    const { named } = bound('{"__proto__": 1, "constructor": 2}')
    expect(Object.keys(named)).toEqual(['__proto__', 'constructor'])
  })

  test('text - half a surrogate pair becomes the replacement character', () => {
    expect(parseStatements('["a\\ud800", ["b", "c\\udc00"]]')).toEqual([
      { sql: 'a\ufffd', positional: [], named: {} },
      { sql: 'b', positional: ['c\ufffd'], named: {} },
    ])
  })

  test('size - a long unfinished body is refused quickly', { tags: 'ci' }, () => {
    expect(() => parseStatements(`["${'\\"'.repeat(5_000_000)}`)).toThrow('invalid JSON body')
    expect(() => parseStatements('['.repeat(5_000_000))).toThrow()
  })
})
