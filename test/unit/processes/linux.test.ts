import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { bytesWritten, residentMb } from '../../processes/linux.ts'

test.runIf(process.platform === 'linux')('linux - the figures of a process are its own', async () => {
  const program = `const kept = Buffer.alloc(100e6, 1)
    require('node:fs').writeFileSync(process.argv[1], kept.subarray(0, 1e6))
    console.log('done')
    setInterval(() => {}, 1e6)`
  // Not in the temporary directory, which may be in memory, where writes are not counted.
  const file = join(import.meta.dirname, `../../../node_modules/.linux-test-${process.pid}`)
  const child = spawn(process.execPath, ['-e', program, file])
  try {
    await once(child.stdout, 'data')
    const pid = child.pid as number
    expect(residentMb(pid)).toBeGreaterThan(100)
    expect(residentMb(pid)).toBeLessThan(1_000)
    expect(bytesWritten(pid)).toBeGreaterThanOrEqual(1e6)
    expect(bytesWritten(pid)).toBeLessThan(10e6)
  } finally {
    child.kill('SIGKILL')
    await rm(file, { force: true })
  }
})
