/** Asks the user before a destructive change. */
import { createInterface } from 'node:readline/promises'
import { DebrosError } from '../base/index.ts'
import { type Io, processStreams } from './io.ts'

/**
 * Asks for confirmation, and throws `NOT_CONFIRMED` unless the user agrees. If `name` is given, the user must type it
 * to agree. Scripts pass `--yes` instead.
 */
export async function confirm(
  io: Io,
  question: string,
  { name, signal }: { readonly name?: string; readonly signal?: AbortSignal },
): Promise<void> {
  const { input, error } = io.streams ?? processStreams()
  if (input.isTTY !== true)
    throw new DebrosError('NOT_CONFIRMED', 'nothing was changed: use --yes to skip the confirmation')
  const terminal = createInterface({ input, output: error })
  try {
    const prompt = name === undefined ? ' [y/N] ' : `\nType "${name}" to continue: `
    const answer = (await terminal.question(question + prompt, { signal })).trim()
    if (name === undefined ? /^y(es)?$/i.test(answer) : answer === name) return
  } finally {
    terminal.close()
  }
  throw new DebrosError('NOT_CONFIRMED', 'nothing was changed')
}
