import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

const HOOK = new URL('../../../src/deploy/process/database/libsql-hook.ts', import.meta.url)

/** Runs in a process of its own, because hooking defines a global for good. */
async function hookedAmong(versions: readonly string[]): Promise<string[]> {
  const program = `
    import Module from 'node:module'
    import { hookLibsql } from '${HOOK}'
    Module.registerHooks = () => console.log(process.versions.node)
    const define = Object.defineProperty
    Object.defineProperty = (target, name, how) => define(target, name, { ...how, configurable: true })
    for (const value of ${JSON.stringify(versions)}) {
      define(process.versions, 'node', { value })
      hookLibsql({})
    }`
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program])
  return stdout.trim().split('\n')
}

test('libsql hook - is registered only on versions of Node that are known to bear it', async () => {
  const safe = ['22.22.3', '22.23.0', '24.11.1', '24.24.0', '25.1.0', '26.0.0', process.versions.node]
  const others = ['22.15.0', '22.22.2', '23.11.1', '24.9.5', '24.11.0', '25.0.0', '99.0.0']
  expect(await hookedAmong([...others, ...safe])).toEqual(safe)
})
