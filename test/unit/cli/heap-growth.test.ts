/** Uses a separate process, because V8's flags apply to the whole process. V8 only reports this limit in a trace. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

const MODULE = new URL('../../../src/cli/v8-tuning.ts', import.meta.url).href

test('heap growth - what the program allocates besides buffers does not matter', async () => {
  const program = `
    const { growHeapBeforeCollecting } = await import(${JSON.stringify(MODULE)})
    growHeapBeforeCollecting(300e6)
    const kept = Array.from({ length: 500_000 }, (_, i) => ({ i }))
    for (let i = 0; i < 4; i++) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50)
      gc()
    }
    console.log(kept.length)`
  const flags = ['--no-warnings', '--expose-gc', '--trace-gc-verbose', '--input-type=module']
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, '-e', program])
  const factors = [...stdout.matchAll(/\[HeapController\] factor ([\d.]+)/g)].map(([, factor]) => factor)
  expect(factors.length).toBeGreaterThanOrEqual(4)
  expect(factors.slice(-4)).toEqual(['3.0', '3.0', '3.0', '3.0'])
})

test('heap growth - is less while there are many buffers', async () => {
  const program = `
    const { growHeapBeforeCollecting } = await import(${JSON.stringify(MODULE)})
    growHeapBeforeCollecting(300e6)
    const kept = new Uint8Array(590e6)
    await new Promise((resolve) => setTimeout(resolve, 1_100))
    gc()
    console.log(kept.length)`
  const flags = ['--no-warnings', '--expose-gc', '--trace-gc-verbose', '--input-type=module']
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, '-e', program])
  expect([...stdout.matchAll(/\[HeapController\] factor ([\d.]+)/g)].at(-1)?.[1]).toBe('1.5')
})

test('heap growth - short-lived buffers do not trigger full collections', async () => {
  const program = `
    const { growHeapBeforeCollecting } = await import(${JSON.stringify(MODULE)})
    growHeapBeforeCollecting(300e6)
    const kept = Array.from({ length: 2_000_000 }, (_, i) => ({ i }))
    gc()
    console.log('filled')
    for (let i = 0; i < 1_000; i++) {
      new Uint8Array(100_000)
      await new Promise(setImmediate)
    }
    console.log('passed', kept.length)`
  const flags = ['--no-warnings', '--expose-gc', '--trace-gc', '--no-memory-reducer', '--input-type=module']
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, '-e', program])
  const [, meanwhile] = /filled([\s\S]*)passed/.exec(stdout) ?? []
  expect(meanwhile).toBeDefined()
  expect(meanwhile).not.toContain('Mark-Compact')
})

test('young generations - of threads are limited despite the flag of bin/debros', async () => {
  const thread = "console.log(require('node:v8').getHeapStatistics().heap_size_limit / 2 ** 20)"
  const program = `
    require(require('node:url').fileURLToPath(${JSON.stringify(MODULE)})).limitYoungGenerations(2)
    new (require('node:worker_threads').Worker)(${JSON.stringify(thread)}, { eval: true })`
  const flags = ['--no-warnings', '--max-semi-space-size=16', '--max-old-space-size=100']
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, '-e', program])
  expect(stdout).toContain('106')
})
