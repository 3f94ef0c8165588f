/** The log entries of a gateway about its nodes. */
import { expect, test, vi } from 'vitest'
import { DebrosError, silentLogger } from '../../../../src/base/index.ts'
import { watchNodes } from '../../../../src/cli/gateway/run-gateway.ts'

test('watch nodes - the log reports a failure once, and its end', async () => {
  const said: unknown[] = []
  const logger = {
    ...silentLogger,
    warn: (fields: object, text: string) => void said.push([text, fields]),
    info: (_fields: object, text: string) => void said.push([text]),
  }
  const stop = new AbortController()
  const answers = ['no key', true, false, false, true, true]
  const ask = vi.fn(async () => {
    const answer = answers.shift()
    if (answers.length === 0) stop.abort()
    if (answer === 'no key') throw new DebrosError('AUTH_REQUIRED', 'who calls?')
    if (answer !== true) throw new Error('nobody there')
  })
  await watchNodes(ask, { logger, signal: stop.signal, pauseMs: 1 })
  expect(ask).toHaveBeenCalledTimes(6)
  expect(said).toEqual([
    ['no node is available to the gateway; requests fail until one is', { error: 'nobody there' }],
    ['the gateway reconnected to the cluster'],
  ])
})
