/** A run within its namespaces, started by isolation.ts. Its result is the report. */
import { rmSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describeLoad } from './health.ts'
import { commandOf } from './options.ts'
import { BROKEN_OFF, writeReport } from './report/index.ts'
import { type RunInit, run } from './run.ts'

/** The exit code that shells use for SIGINT. */
const INTERRUPTED = 130

const init = JSON.parse(process.argv[2] as string) as RunInit
const interrupted = new AbortController()
process.on('SIGINT', () => interrupted.abort())
process.on('SIGTERM', () => interrupted.abort())

process.stdin.on('data', () => interrupted.abort())

/**
 * Nobody is waiting for this run any more. The other processes in the namespace end with this one, which is its first.
 */
process.stdin.resume().on('end', () => {
  rmSync(init.directory, { recursive: true, force: true })
  process.exit(1)
})

await mkdir(init.out, { recursive: true })
try {
  const { record, histories } = await run(init, interrupted.signal)
  await writeReport(init.out, record, histories)
  process.exit(interrupted.signal.aborted ? INTERRUPTED : 0)
} catch (error) {
  const text = `the run broke off: ${(error as Error).stack}\n${describeLoad()}`
  await writeFile(join(init.out, BROKEN_OFF), `${text}\n`)
  console.error(text)
  console.error(`repeat with: ${commandOf(init)}`)
  process.exit(interrupted.signal.aborted ? INTERRUPTED : 1)
}
