import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { StartTurn } from '../../../../src/cli/node/auto-node.ts'

test('start turn - a node that has to wait for long says so once, and then has its turn', {
  tags: 'ci',
}, async () => {
  const directory = await mkdtemp(join(tmpdir(), 'debros-turn-'))
  onTestFinished(() => rm(directory, { recursive: true }))
  const first = await StartTurn.take(directory, expect.unreachable)
  const waiting = Promise.withResolvers<void>()
  let reports = 0
  const second = StartTurn.take(directory, () => {
    reports++
    waiting.resolve()
  })
  await waiting.promise
  await first.end()
  await (await second).end()
  expect(reports).toBe(1)
})
