import { expect, onTestFinished, test, vi } from 'vitest'
import { Counters } from '../../../../src/base/index.ts'
import { BridgedNode } from '../../../../src/server/workers/bridge/index.ts'
import { WorkerApi } from '../../../../src/server/workers/rqlite-api.ts'

function inWorker() {
  const open = vi.spyOn(BridgedNode.prototype, 'open').mockImplementation(async function (this: BridgedNode) {
    this.services = { database: { query: async () => ({ results: [], servedBy: '' }) } } as never
    return this.services
  })
  onTestFinished(() => open.mockRestore())
  const main = { answer: async ({ headers }) => ({ status: headers.origin === undefined ? 200 : 403 }) }
  const context = { main, calls: { root: () => ({}) }, counters: new Counters(), host: {} }
  const api = new WorkerApi(context as never, { headers: {} } as never)
  const ask = (headers: object) =>
    api.answer({ method: 'GET', url: '/db/query?q=SELECT+1', remoteAddress: '127.0.0.1', headers } as never)
  return { ask, open, main }
}

test('rqlite API in a worker - requests of web pages are always checked by the main thread', async () => {
  const { ask, open } = inWorker()
  expect(await ask({})).toEqual({ status: 200 })
  expect(open).toHaveBeenCalledOnce() // the worker now serves this caller itself
  expect((await ask({ origin: 'https://elsewhere.test' })).status).toBe(403)
})

test("rqlite API in a worker - the main thread's response is sent even if the services fail to load", async () => {
  const { ask, open } = inWorker()
  open.mockRejectedValue(new Error('too many open files'))
  expect(await ask({})).toEqual({ status: 200 })
})

test('rqlite API in a worker - a forwarded caller is not taken for the local one at its address', async () => {
  const { ask, main } = inWorker()
  await ask({})
  main.answer = async () => ({ status: 401 })
  expect((await ask({ 'x-forwarded-for': '203.0.113.9' })).status).toBe(401)
})

test('rqlite API in a worker - a generated password is checked again after a second', async () => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0)
  onTestFinished(() => now.mockRestore())
  const { ask, main } = inWorker()
  const headers = { 'x-forwarded-for': '203.0.113.9', authorization: `Basic ${btoa('operator:old')}` }
  await ask(headers)
  main.answer = async () => ({ status: 401 })
  now.mockReturnValue(1_000)
  expect((await ask(headers)).status).toBe(401)
})

test('rqlite API in a worker - long headers are not cached', async () => {
  const { ask } = inWorker()
  const headers = { 'accept-language': 'x'.repeat(100_000) }
  expect([await ask(headers), await ask(headers)]).toEqual([{ status: 200 }, { status: 200 }])
})
