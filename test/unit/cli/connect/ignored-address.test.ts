import { PassThrough, Readable } from 'node:stream'
import { expect, test, vi } from 'vitest'
import { run } from '../../../../src/cli/program.ts'
import { fakeIo } from '../fake-io.ts'

// No command may reach the default ports, where a developer's cluster can listen.
vi.mock('../../../../src/cli/backup/backup-call.ts', async (original) => ({
  ...(await original()),
  withEndpoint: (_options, io) => io.out('connected'),
}))

const PRODUCTION = { DEBROS_URL: 'https://shop.test' }

test.each([
  ['history t', PRODUCTION, true],
  ['branch a b --replace', PRODUCTION, true],
  ['history t --api db:5001', PRODUCTION, false],
  ['history t', {}, false],
])('%s - with %o, warns of an ignored address: %s', async (line, env, warns) => {
  const io = fakeIo(env)
  const streams = { input: Readable.from([]), output: new PassThrough(), error: new PassThrough() }
  await run(line.split(' '), { ...io, streams })
  expect([io.output(), /ignores DEBROS_URL/.test(io.errors())]).toEqual(['connected', warns])
})

test.each([
  ['n', ''],
  ['y', 'connected'],
])('--replace - at a terminal, asks before it ignores DEBROS_URL: %s', async (answer, output) => {
  const io = fakeIo(PRODUCTION)
  const input = Object.assign(new PassThrough(), { isTTY: true })
  const error = Object.assign(new PassThrough(), { isTTY: true }).once('data', () =>
    input.write(`${answer}\n`),
  )
  await run(['branch', 'a', 'b', '--replace'], {
    ...io,
    streams: { input, output: new PassThrough(), error },
  })
  expect(io.output()).toBe(output)
})
