/** Few copies are compared at a time, and the others follow in their order. */
import { setImmediate as turn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inTurn, turnsFor } from '../../../../src/feeds/sync/replica-turns.ts'

const ROWS = { type: 'rows', table: 't', columns: ['a'], bytes: new Uint8Array(1) } as const
const SIGN = { ...ROWS, bytes: new Uint8Array(0) }

test('turns - the next copy begins with the first rows of another, or with its end', async () => {
  const begun: string[] = []
  const turns = turnsFor(2)
  const copy = (name: string, pieces) => {
    const comparing = inTurn(
      async function* () {
        begun.push(name)
        yield* pieces
      },
      { share: 'app', caller: name },
      new AbortController().signal,
      turns,
    )
    return { comparing, first: comparing.next() }
  }
  const [a, b, c, d, e] = [
    copy('a', [SIGN, ROWS, ROWS]),
    copy('b', [SIGN]),
    copy('c', [SIGN]),
    copy('d', [SIGN]),
    copy('e', []),
  ]
  await turn()
  expect(begun).toEqual(['a', 'b'])
  await a.first
  await a.comparing.next() // its rows, which its device may take slowly
  await turn()
  expect(begun).toEqual(['a', 'b', 'c'])
  await b.first
  expect(await b.comparing.next()).toMatchObject({ done: true })
  await turn()
  expect(begun).toEqual(['a', 'b', 'c', 'd'])
  await c.first
  await c.comparing.return() // its device has left
  await turn()
  expect(begun).toEqual(['a', 'b', 'c', 'd', 'e'])
  await d.first
  for (const { comparing } of [a, d, e]) await comparing.return()
  // All turns are free again.
  const others = ['f', 'g'].map((name) => copy(name, [SIGN]))
  await turn()
  expect(begun.slice(5)).toEqual(['f', 'g'])
  for (const { comparing, first } of others) {
    await first
    await comparing.return()
  }
})
