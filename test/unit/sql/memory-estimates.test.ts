/** Compares the estimates that the account of callers' memory relies on with the real heap, in a separate process. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

const source = (path: string) => JSON.stringify(new URL(`../../../src/${path}`, import.meta.url).href)

/** The number of rows, and an expression for row `i`. */
const SHAPES = {
  'ASCII text': [5_000, '[i, text(i, 1000)]'],
  'text with a ’': [5_000, "[i, text(i, 1000) + '’']"],
  'short texts': [50_000, '[i, text(i, 10), text(i, 20)]'],
  blobs: [5_000, '[i, new Uint8Array(randomBytes(1000))]'],
  'blobs of zeros': [5_000, '[i, new Uint8Array(1000)]'],
  'small blobs': [50_000, '[i, new Uint8Array(randomBytes(16))]'],
  'small numbers': [100_000, '[i % 100]'],
  // With this many properties, V8's hash table has just doubled.
  'wide rows of numbers': [2_000, 'Array.from({ length: 88 }, (_, at) => i + at / 4)'],
  'wide rows of text': [2_000, 'Array.from({ length: 88 }, (_, at) => text(i + at, 12))'],
}

const PROGRAM = `
  import { randomBytes } from 'node:crypto'
  import { RowKeeper } from ${source('sql/statements/row-keeper.ts')}
  import { comparedRowsBytes } from ${source('feeds/limits.ts')}
  import { rowListOf } from ${source('api/row-list.ts')}
  const text = (i, length) => String(i).padEnd(length, 'x')
  // Like Statement.rowBytes.
  const sizeOf = (value) => 8 + (typeof value === 'number' ? 0 : Buffer.byteLength(value))
  function memoryOf(rows) {
    let memory = 0
    const keeper = new RowKeeper({ isWanted: true, onGrowth: (more) => (memory += more) })
    for (const row of rows) keeper.count(row.reduce((sum, value) => sum + sizeOf(value), 0), row)
    return memory
  }
  async function used() {
    for (let i = 0; i < 3; i++) {
      gc()
      await new Promise(setImmediate)
    }
    const { heapUsed, external } = process.memoryUsage()
    return heapUsed + external
  }
  async function measure(build) {
    const before = await used()
    globalThis.kept = build()
    const real = (await used()) - before
    const { estimate } = globalThis.kept
    globalThis.kept = undefined
    return estimate / real
  }
  const ratios = {}
  for (const [name, count, rowAt] of [${Object.entries(SHAPES).map(([name, [count, row]]) => `['${name}', ${count}, (i) => ${row}]`)}]) {
    // Rows come from another thread.
    const arrived = () => structuredClone(Array.from({ length: count }, (_, i) => rowAt(i)))
    const columns = rowAt(0).map((_, at) => 'column' + at)
    const sent = await measure(() => {
      const values = arrived()
      const encode = (one) => (one instanceof Uint8Array ? Buffer.from(one).toString('base64') : one)
      const encoded = Buffer.from(JSON.stringify(values.map((row) => row.map(encode))))
      return { values, encoded, estimate: memoryOf(values) }
    })
    const compared = await measure(() => {
      const list = rowListOf(columns, arrived())
      const characters = list.keys.reduce((sum, { length }) => sum + length, 0)
      return { list, estimate: comparedRowsBytes(characters, count, columns.length) }
    })
    ratios[name] = { sent, compared }
  }
  console.log(JSON.stringify(ratios))`

test('estimates of memory - cover the real use, and do not waste much', { tags: 'release' }, async () => {
  const flags = ['--no-warnings', '--experimental-transform-types', '--expose-gc', '--input-type=module']
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, '-e', PROGRAM])
  const ratios = Object.entries(JSON.parse(stdout))
  expect(ratios).toHaveLength(Object.keys(SHAPES).length)
  // Each is an estimate divided by the real use. `sent` is of rows together with their encoding, as they are at their peak.
  for (const [name, { sent, compared }] of ratios) {
    expect.soft(sent, `sent rows of ${name}`).toBeGreaterThanOrEqual(1)
    expect.soft(sent, `sent rows of ${name}`).toBeLessThan(4)
    expect.soft(compared, `compared rows of ${name}`).toBeGreaterThanOrEqual(1)
    expect.soft(compared, `compared rows of ${name}`).toBeLessThan(4)
  }
})
