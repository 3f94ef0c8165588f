/** Does what `debros doctor` says. doctor-remedies.test.ts checks that some test does so for every command. */
import { expect } from 'vitest'
import { debros } from '../unit/cli/fake-io.ts'

export const findingsAt = async (...args) => JSON.parse((await debros(['doctor', '--json', ...args])).out)

/**
 * Waits for a finding that prints `command`, in which `…` stands for values. Runs the command as printed, and waits
 * until the finding is gone. `at` are the doctor's connection options, and `via` the command's. `file` replaces FILE.
 * If the command only shows the fault or bridges it, `repair` gets its result and does the rest.
 */
export async function followRemedy(
  command,
  { at, via = at, runner = debros, file = '', repair = undefined },
) {
  const escaped = RegExp.escape(command).replaceAll('…', '[^,"]+?')
  const pattern = new RegExp(`${escaped}(?=$|[,.]\\s|[")])`)
  const textOf = ({ problem, next }) => pattern.exec(next)?.[0] ?? pattern.exec(problem)?.[0]
  let printed = ''
  await expect
    .poll(async () => {
      printed = (await findingsAt(...at)).map(textOf).find(Boolean)
      return printed
    })
    .toBeDefined()
  const words = printed.split(' ').map((word) => (word === 'FILE' ? file : word.replace(/^'(.*)'$/, '$1')))
  const run = () => runner([...words.slice(1), ...via])
  // A command may be rejected until a restarted member has connected.
  if (repair === undefined) await expect.poll(run, { message: printed }).toMatchObject({ code: 0 })
  else await repair(await run())
  await expect.poll(async () => (await findingsAt(...at)).map(textOf)).not.toContain(printed)
}
