/** A second verdict on registers by an independent checker: Porcupine, if Go is available to build it. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { CheckResult } from '../../checkers/history.ts'
import { temporaryDirectory } from '../../processes/children.ts'
import type { RecordedHistory, Verdict } from './judge.ts'
import { GO, pathOf } from './tools.ts'

const SOURCE = fileURLToPath(new URL('./porcupine', import.meta.url))
const BUILD_MS = 180_000
const SUFFIX = ', by Porcupine'
const run = promisify(execFile)

let building: Promise<string> | undefined

async function build(go: string): Promise<string> {
  const program = join(await temporaryDirectory('porcupine'), 'judge')
  await run(go, ['build', '-o', program, '.'], { cwd: SOURCE, timeout: BUILD_MS })
  return program
}

/**
 * Judges the histories in this directory. Without Go, or without access to Porcupine, says so and returns no verdict.
 * In CI, that is an error.
 */
export async function judgeOutside(
  directory: string,
  histories: readonly RecordedHistory[],
): Promise<readonly Verdict[]> {
  const registers = histories.filter(
    ({ checker, operations }) => checker === 'registers' && operations.length > 0,
  )
  if (registers.length === 0) return []
  try {
    building ??= build(pathOf(GO))
    const files = registers.map(({ name }) => join(directory, `${name}.jsonl`))
    const { stdout } = await run(await building, files)
    const words = stdout.trim().split('\n')
    return registers.map(({ name }, i) => ({
      check: 'porcupine',
      name: name + SUFFIX,
      basis: 'the same history',
      result: resultOf(words[i]),
    }))
  } catch (error) {
    if (process.env.CI) throw error
    console.error(`no second verdict by Porcupine: ${(error as Error).message}`)
    return []
  }
}

export function isOutside({ name }: Verdict): boolean {
  return name.endsWith(SUFFIX)
}

function resultOf(word: string | undefined): CheckResult {
  if (word === 'ok') return { verdict: 'ok' }
  if (word !== 'violated') return { verdict: 'undecided', reason: 'not decided within a minute' }
  const message = 'the history is not linearizable'
  return { verdict: 'violated', anomalies: [{ kind: 'not-linearizable', message, operations: [] }] }
}
