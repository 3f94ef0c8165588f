import { describe, expect, test } from 'vitest'
import { QueryParameters } from '../../../../src/server/rqlite/parameters.ts'

describe('query parameters', () => {
  // Row 2 of the checklist.
  test.each([
    ['timeout=abc', 'timeout is not a valid duration'],
    ['timeout=', 'timeout is not a valid duration'],
    ['timeout=5', 'timeout is not a valid duration'],
    ['freshness=1', 'freshness is not a valid duration'],
    ['db_timeout=x', 'db_timeout is not a valid duration'],
    ['linearizable_timeout=1y', 'linearizable_timeout is not a valid duration'],
    ['retries=two', 'retries is not a valid integer'],
    ['retries=1.5', 'retries is not a valid integer'],
    ['retries=9223372036854775808', 'retries is not a valid integer'],
    ['trailing_logs=', 'trailing_logs is not a valid integer'],
    ['freshness_strict', 'freshness_strict requires freshness'],
    ['q=', 'query parameter not set'],
    ['q', 'query parameter not set'],
    ['q=%zz', 'invalid URL escape "%zz"'],
    ['q=%', 'invalid URL escape "%"'],
    ['a=1;b=2', 'invalid semicolon separator in query'],
    ['q=M%FCller', 'the query of the URL is not UTF-8'],
    ['q=%ED%A0%80', 'the query of the URL is not UTF-8'],
    ['level=linearisable', 'level must be one of none, weak, linearizable, strong, auto'],
    ['level=stronk', 'level must be one of none, weak, linearizable, strong, auto'],
    ['levl=strong', 'unknown parameter levl: did you mean level?'],
    ['transactions', 'unknown parameter transactions: did you mean transaction?'],
    ['Transaction', 'unknown parameter Transaction: did you mean transaction?'],
    ['tranaction&pretty', 'unknown parameter tranaction: did you mean transaction?'],
    ['namespce=photos', 'unknown parameter namespce: did you mean namespace?'],
    ['namepsace=photos', 'unknown parameter namepsace: did you mean namespace?'],
    ['NAMESPACE=photos', 'unknown parameter NAMESPACE: did you mean namespace?'],
    ['freshnes=1s', 'unknown parameter freshnes: did you mean freshness?'],
    ['freshness=1s&freshnessStrict', 'unknown parameter freshnessStrict: did you mean freshness_strict?'],
    ['a&'.repeat(1_001), 'more than 1000 parameters'],
  ])('validation - %s is refused: %s', (query, message) => {
    expect(() => QueryParameters.parse(query)).toThrow(expect.objectContaining({ status: 400, message }))
  })

  test.each([
    '',
    '&&',
    'unknown=%F0%9F%98%80',
    'retries=-3&retries=x',
    'freshness_strict&freshness=1s',
    'a&'.repeat(999),
    // Parameters of other versions, of proxies, and for avoiding caches.
    'notime&byte_array&bypass&_=123&label=a&timing&consistency=strong',
    'name=a&nonvoters&noleader&noparse&norwrandom&norwtime&nodes',
  ])('validation - %j is accepted', (query) => {
    expect(() => QueryParameters.parse(query)).not.toThrow()
  })

  // Row 3 of the checklist.
  test.each(['pretty', 'pretty=', 'pretty=false', 'a=b&pretty=0'])('booleans - %s is true', (query) => {
    expect(QueryParameters.parse(query).has('pretty')).toBe(true)
  })

  test('names - are case-sensitive, and the first of a repeated one counts', () => {
    const parameters = QueryParameters.parse('Pretty&key=a&key=b')
    expect(parameters.has('pretty')).toBe(false)
    expect(parameters.get('key')).toBe('a')
  })

  test('decoding - plus is a space and escapes are bytes', () => {
    expect(QueryParameters.parse('q=SELECT+%22%C3%A9%22%2B1').get('q')).toBe('SELECT "é"+1')
  })

  // Row 48 of the checklist.
  test.each([
    ['', 'weak'],
    ['level=', 'weak'],
    ['level=NONE', 'none'],
    ['level=Strong', 'strong'],
    ['level=linearizable', 'linearizable'],
    ['level=aUTO', 'auto'],
    ['level=weak', 'weak'],
  ])('level - %j means %s', (query, level) => {
    expect(QueryParameters.parse(query).level).toBe(level)
  })

  test.each([
    ['', { timeoutMs: 30_000, linearizableTimeoutMs: 10_000, freshnessMs: 0 }],
    [
      'timeout=1.5s&linearizable_timeout=20ms&freshness=2m',
      { timeoutMs: 1_500, linearizableTimeoutMs: 20, freshnessMs: 120_000 },
    ],
    [
      'timeout=0&linearizable_timeout=-1s&freshness=-1s',
      { timeoutMs: 30_000, linearizableTimeoutMs: 10_000, freshnessMs: 0 },
    ],
    [
      'timeout=1000h&linearizable_timeout=1000h', // a timer set for so long would end at once
      { timeoutMs: 2 ** 31 - 1, linearizableTimeoutMs: 2 ** 31 - 1 },
    ],
  ])('durations - %j', (query, expected) => {
    expect(QueryParameters.parse(query)).toMatchObject(expected)
  })

  test('timeout - other requests only have the given one', () => {
    expect(QueryParameters.parse('timeout=2s').givenTimeout).toEqual({ timeoutMs: 2_000 })
    expect(QueryParameters.parse('timeout=1000h').givenTimeout).toEqual({ timeoutMs: 2 ** 31 - 1 })
    expect(QueryParameters.parse('').givenTimeout).toEqual({})
    expect(QueryParameters.parse('timeout=0').givenTimeout).toEqual({})
  })
})
