/** The handwritten codec for commands in the log agrees with the one generated from `proto/command.proto`. */
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { sqlRequestFromWire, sqlRequestToWire } from '../../src/api/index.ts'
import {
  DETERMINISM_LEVEL,
  FIRST_LEVEL,
  NEWEST_LEVEL,
  SALT_LEVEL,
  SYSTEM_NAMESPACE,
} from '../../src/base/index.ts'
import type { SqlEntry } from '../../src/sql/engine/entry-codec.ts'
import {
  encodeSqlEntry,
  readSqlEntryHead,
  SqlEntryDecoder,
  type SqlParameter,
  type SqlStatement,
} from '../../src/sql/index.ts'
import { asTyped, isTyped } from '../../src/sql/portable/index.ts'
import { Command } from '../../src/wire/index.ts'
import { runs } from '../runs.ts'

// Excludes incomplete surrogate pairs. They are not text, each codec replaces them differently, and SQLite never
// receives them.
const text = fc.oneof(fc.string({ unit: 'grapheme' }), fc.string({ maxLength: 200 }))
const int64 = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n })
const parameter: fc.Arbitrary<SqlParameter> = fc.oneof(
  fc.constantFrom(null, true, false, 0, -1, 2 ** 51, -(2 ** 51), 2 ** 53, 2 ** 32, -(2n ** 63n), 2n ** 53n),
  fc.maxSafeInteger(),
  fc.double(),
  fc.record({ real: fc.integer() }),
  int64,
  text,
  fc.uint8Array({ maxLength: 300 }),
)
const statement = fc.record({
  sql: fc.oneof(fc.constantFrom('', 'INSERT INTO t VALUES (?)', 'SELECT 1'), text),
  positional: fc.array(parameter, { maxLength: 4 }),
  named: fc.dictionary(text, parameter, { maxKeys: 3, noNullPrototype: true }),
})
const caller = fc.record(
  { id: text, claims: fc.dictionary(text, fc.oneof(text, fc.integer(), fc.boolean()), { maxKeys: 3 }) },
  { requiredKeys: ['id'] },
)
const device = fc.record({
  id: text,
  owner: text,
  known: fc.maxSafeNat(),
  writes: fc.array(
    fc.record({
      number: fc.maxSafeNat(),
      after: fc.maxSafeNat(),
      timeMs: fc.maxSafeNat(),
      seed: fc.uint8Array({ minLength: 16, maxLength: 16 }),
      count: fc.nat(50_000),
    }),
    { maxLength: 3 },
  ),
})
const entry: fc.Arbitrary<SqlEntry> = fc
  .record({
    id: fc.uint8Array({ minLength: 16, maxLength: 16 }),
    since: fc.maxSafeNat(),
    timeMs: fc.nat(2 ** 43),
    seed: fc.nat(2 ** 32 - 1),
    namespace: fc.oneof(text, fc.constant(SYSTEM_NAMESPACE)),
    mode: fc.constantFrom('execute' as const, 'query' as const, 'request' as const),
    transaction: fc.boolean(),
    statements: fc.array(statement, { maxLength: 5 }),
    stepsMax: fc.maxSafeNat(),
    qualifyColumns: fc.boolean(),
    featureLevel: fc.integer({ min: FIRST_LEVEL, max: NEWEST_LEVEL }),
    caller: fc.option(caller, { nil: undefined }),
    device: fc.option(device, { nil: undefined }),
    parts: fc.option(
      fc.record(
        { counts: fc.array(fc.nat(50_000)), stepsMax: fc.maxSafeNat() },
        { requiredKeys: ['counts'] },
      ),
      {
        nil: undefined,
      },
    ),
    batch: fc.option(fc.oneof(text, fc.uint8Array({ maxLength: 200 })), { nil: undefined }),
  })
  .map(({ id, since, timeMs, ...command }) => ({
    request: { id: Buffer.from(id).toString('latin1'), since, timeMs },
    command: { ...command, timeMs },
  }))

function generated({ request, command }: SqlEntry): Uint8Array {
  const requestId = Buffer.from(request.id, 'latin1')
  const { timeMs, seed, featureLevel = FIRST_LEVEL } = command
  const sql = sqlRequestToWire(command)
  return Command.encode({
    requestId,
    timeMs,
    seed,
    sinceIndex: request.since,
    featureLevel,
    ...(featureLevel === FIRST_LEVEL ? { sql } : { leveledSql: sql }),
  })
}

const textOf = ({ sql }: SqlStatement): string => sql
const partsOf = ({ sql, positional, named }: SqlStatement): SqlStatement => ({ sql, positional, named })

describe('sql entries', () => {
  it('mark typed statements only at a level that no older member applies', () => {
    fc.assert(
      fc.property(entry, fc.boolean(), (one, isLazy) => {
        const statements = one.command.statements.map((each, i) => (i % 2 ? each : asTyped(each)))
        const bytes = encodeSqlEntry({ ...one, command: { ...one.command, statements } })
        const { command } = new SqlEntryDecoder({ isLazy }).decode(bytes)
        if (command.featureLevel < DETERMINISM_LEVEL) expect(bytes).toEqual(encodeSqlEntry(one))
        else expect(command.statements.map(isTyped)).toEqual(statements.map(isTyped))
      }),
    )
  })

  it('have the bytes, and the meaning, of the generated codec', () => {
    const decoder = new SqlEntryDecoder()
    const lazyDecoder = new SqlEntryDecoder({ isLazy: true })
    fc.assert(
      fc.property(entry, fc.nat(9), (one, offset) => {
        const bytes = encodeSqlEntry(one)
        expect(Buffer.from(bytes).equals(generated(one))).toBe(true)

        const shifted = new Uint8Array(offset + bytes.length)
        shifted.set(bytes, offset)
        const { leveledSql, sql = leveledSql, timeMs, seed, featureLevel } = Command.decode(bytes)
        if (sql === undefined) throw new Error('an entry without its command')
        const { request, command } = decoder.decode(shifted.subarray(offset))
        expect(request).toEqual(one.request)
        const salt = featureLevel < SALT_LEVEL ? undefined : request.id
        expect(command).toEqual({ ...sqlRequestFromWire(sql), timeMs, seed, featureLevel, salt })
        expect(command.statements.map(textOf)).toEqual(one.command.statements.map(textOf))
        const lazy = lazyDecoder.decode(shifted.subarray(offset)).command.statements
        expect(lazy.map(partsOf).reverse()).toEqual(command.statements.map(partsOf).reverse())

        const { mode } = command
        const requestId = mode === 'query' ? request.id : ''
        expect(readSqlEntryHead(shifted.subarray(offset))).toEqual({
          ...{ timeMs, mode, requestId },
          isSystem: command.namespace === SYSTEM_NAMESPACE,
        })
      }),
      { numRuns: runs(1_000) },
    )
  })

  it('store a repeated text once', () => {
    const entryOf = (count: number): SqlEntry => ({
      request: { id: '0123456789abcdef', since: 3, timeMs: 7 },
      command: {
        ...{ namespace: 'n', mode: 'execute', transaction: false, timeMs: 7, seed: 1 },
        statements: Array.from({ length: count }, (_, i) => ({
          sql: i < 100 ? 'INSERT INTO t VALUES (?)' : 'DELETE FROM t WHERE x = ?',
          positional: [1],
          named: {},
        })),
      },
    })
    expect(encodeSqlEntry(entryOf(200)).length).toBeLessThan(200 * 10)
    const { command } = new SqlEntryDecoder().decode(encodeSqlEntry(entryOf(200)))
    expect(command.statements.map(textOf)).toEqual(entryOf(200).command.statements.map(textOf))
  })

  it('that are truncated or changed are refused or something else, and never read beyond their end', () => {
    fc.assert(
      fc.property(entry, fc.nat(), fc.nat(255), (one, at, byte) => {
        const bytes = encodeSqlEntry(one)
        const changed = new Uint8Array(bytes)
        changed[at % bytes.length] = byte
        for (const broken of [bytes.subarray(0, at % bytes.length), changed]) {
          try {
            new SqlEntryDecoder().decode(broken)
          } catch (error) {
            expect(error).toBeInstanceOf(Error)
          }
        }
      }),
    )
  })

  it('contain nothing of an earlier entry that could not be written', () => {
    const entryWith = (value: SqlParameter): SqlEntry => ({
      request: { id: '0123456789abcdef', since: 3, timeMs: 7 },
      command: {
        ...{ namespace: 'n', mode: 'execute', transaction: false, timeMs: 7, seed: 1 },
        statements: [{ sql: 'INSERT INTO t VALUES (?)', positional: [value], named: {} }],
      },
    })
    const expected = encodeSqlEntry(entryWith(1))
    expect(() => encodeSqlEntry(entryWith(undefined as unknown as null))).toThrow()
    expect(encodeSqlEntry(entryWith(1))).toEqual(expected)
  })

  it('of other kinds have no head', () => {
    const rest = { requestId: new Uint8Array(0), timeMs: 1, seed: 0, sinceIndex: 5 }
    expect(readSqlEntryHead(Command.encode({ ...rest, digest: {} }))).toBeUndefined()
    const put = { put: { key: Uint8Array.of(34), value: new Uint8Array(300) } }
    expect(
      readSqlEntryHead(Command.encode({ ...rest, kv: { namespace: 'n', operations: [put] } })),
    ).toBeUndefined()
  })

  it('may hold fields that a later version has added', () => {
    const added = {
      number: [0x38, 0x96, 0x01],
      bytes: [0x82, 0x01, 0x02, 0x22, 0x00],
      fixed: [0x39, 1, 2, 3, 4, 5, 6, 7, 8],
    }
    const entry = encodeSqlEntry({
      request: { id: '0123456789abcdef', since: 3, timeMs: 7 },
      command: { namespace: 'n', mode: 'request', transaction: false, statements: [], timeMs: 7, seed: 1 },
    })
    const extended = Uint8Array.from([...added.number, ...added.bytes, ...added.fixed, ...entry])
    expect(readSqlEntryHead(extended)).toEqual(readSqlEntryHead(entry))
    expect(new SqlEntryDecoder().decode(extended)).toEqual(new SqlEntryDecoder().decode(entry))
  })
})
