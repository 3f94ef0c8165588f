/** A connection through a tunnel carries nothing of the user's until it is known to lead to the node. */
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { expect, onTestFinished, test } from 'vitest'
import { openApiRelay } from '../../../../src/cli/machines/api-relay.ts'

/** `answers` are the node's listeners at each check. The server stands for whatever has the member's port. */
async function relayTo(answers: string[][]) {
  const seen = []
  const server = createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray())
    seen.push(`${request.method} ${request.headers.authorization} ${body.length}`)
    response.end(body)
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const listeners = async () => {
    seen.push('check')
    return answers.shift() ?? []
  }
  const relay = await openApiRelay({ port: server.address().port, listeners, rejection: 'not sent' })
  onTestFinished(() => {
    relay[Symbol.dispose]()
    server.close().closeAllConnections()
  })
  const post = async (body = 'rows') => {
    // Not `fetch`, which retries after the status 421.
    const options = { method: 'POST', headers: { authorization: 'password' }, agent: false }
    const [response] = await once(request(relay.url, options).end(body), 'response')
    return `${response.statusCode} ${Buffer.concat(await response.toArray())}`
  }
  return { post, seen, server }
}

test('API relay - sends a request once the same listener was there before and after connecting', async () => {
  const { post, seen } = await relayTo([
    ['1', '2'],
    ['3', '1'],
  ])
  const body = 'x'.repeat(5_000_000)
  expect((await post(body)) === `200 ${body}`).toBe(true)
  expect(seen).toEqual(['check', 'HEAD undefined 0', 'check', 'POST password 5000000'])
})

test.each([
  ['has stopped', [[]], ['check']],
  ['stops while connecting', [['1'], []], ['check', 'HEAD undefined 0', 'check']],
  ['restarts while connecting', [['1'], ['2']], ['check', 'HEAD undefined 0', 'check']],
])('API relay - sends no password if the node %s', async (_, answers, expected) => {
  const { post, seen } = await relayTo(answers)
  expect(await post()).toBe('421 not sent')
  expect(seen).toEqual(expected)
})

test('API relay - rejects a request if nothing accepts the connection', async () => {
  const { post, server } = await relayTo([['1'], ['1']])
  await once(server.close(), 'close')
  expect(await post()).toBe('421 not sent')
})

test('API relay - works again once the node is back', async () => {
  const { post } = await relayTo([[], ['2'], ['2']])
  expect([await post(), await post()]).toEqual(['421 not sent', '200 rows'])
})
