/** Uses a separate process, because V8's flags apply to the whole process. V8 only reports optimizations in a trace. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

const MODULE = new URL('../../../src/cli/v8-tuning.ts', import.meta.url).href
const SQL = new URL('../../../src/sql/index.ts', import.meta.url).href

test('later optimization - the first statements of a node do not make V8 optimize SQLite', async () => {
  expect(await optimizedBy(100)).toBe(false)
  expect(await optimizedBy(20_000)).toBe(true)
})

async function optimizedBy(statements: number): Promise<boolean> {
  const program = `
    const { optimizeSqliteLater } = await import(${JSON.stringify(MODULE)})
    const { compileSqlite, SqlEngine } = await import(${JSON.stringify(SQL)})
    optimizeSqliteLater()
    const engine = new SqlEngine({ binary: compileSqlite() })
    for (let i = 0; i < ${statements}; i++) {
      engine.query('default', [{ sql: 'SELECT ' + i, positional: [], named: {} }])
    }`
  const flags = [
    '--no-warnings',
    '--wasm-sync-tier-up',
    '--trace-wasm-compilation-times',
    '--input-type=module',
  ]
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, '-e', program], {
    maxBuffer: 16 * 1024 * 1024,
  })
  // Node has its own WebAssembly modules. SQLite is the last one to be compiled.
  const compiled = [...stdout.matchAll(/^Compiled function (\w+)#\d+ using (\w+)/gm)]
  const sqlite = compiled.findLast(([, , compiler]) => compiler === 'Liftoff')?.[1]
  expect(sqlite).toBeDefined()
  return compiled.some(([, module, compiler]) => module === sqlite && compiler === 'TurboFan')
}
