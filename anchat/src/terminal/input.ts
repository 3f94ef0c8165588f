/** Hands the lines of a screen to its session. */
import { isCommand } from '../core/commands.ts'
import type { Session } from '../core/session.ts'
import { harmless } from '../core/text.ts'
import type { Screen } from './screen.ts'

/** A message that takes longer than this is shown as waiting. */
const SLOW_MS = 1_000

export function inputHandler(
  session: Session,
  screen: () => Pick<Screen, 'print' | 'restore' | 'close' | 'isTyping'>,
): (text: string) => void {
  // Some terminals do not mark pastes, whose lines then arrive together. After a rejected `/join`, the others would go to the wrong room.
  let rejected: string[] = []
  const giveBack = (): void => {
    const [first = '', ...others] = rejected
    // The next message would be appended to a command, and could become a public description.
    if (others.length === 0 && !isCommand(first) && !screen().isTyping) screen().restore(first)
    else screen().print(`Not sent:\n${harmless(rejected.join('\n'))}`)
    rejected = []
  }
  return (text) => {
    const { title } = session.current
    const outcome = rejected.length === 0 ? session.submit(text) : undefined
    if (outcome === undefined) {
      if (rejected.push(text) === 1) setImmediate(giveBack)
      return
    }
    const slow = setTimeout(
      () => screen().print(`Waiting for the network, in ${title}: ${harmless(text)}`),
      SLOW_MS,
    )
    void outcome.then((result) => {
      clearTimeout(slow)
      if (result === 'quit') screen().close()
    })
  }
}
