import { Worker } from 'node:worker_threads'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createIoWorkerPool } from '../../../../../src/base/system/index.ts'

function pool() {
  const workers = []
  const open = createIoWorkerPool(() => {
    workers.push(new Worker(new URL('./echo-worker.ts', import.meta.url), { execArgv: [] }))
    return workers.at(-1)
  })
  onTestFinished(() => Promise.all(workers.map((worker) => worker.terminate())))
  const part = (thread) => {
    const ended = Promise.withResolvers()
    let answer = (_id) => {}
    const link = open({ part: 'echo', thread }, { onMessage: (id) => answer(id), onEnded: ended.resolve })
    const threadId = () =>
      new Promise((resolve) => {
        answer = resolve
        link.post('which')
      })
    return { ...link, threadId, ended: ended.promise }
  }
  return { part, workers }
}

describe('I/O workers', () => {
  test('are shared by the parts of all ports, and end with their last', async () => {
    const { part, workers } = pool()
    const [api, gateway, other] = [part(1), part(1), part(2)]
    const id = await api.threadId()
    expect(await gateway.threadId()).toBe(id)
    expect(await other.threadId()).not.toBe(id)
    api.close()
    await api.ended
    expect(await gateway.threadId()).toBe(id)
    gateway.close()
    await gateway.ended
    expect(workers.map(({ threadId }) => threadId === -1)).toEqual([true, false])
  })

  test('that fail end their own parts, and are started again', async () => {
    const { part } = pool()
    const [api, gateway, other] = [part(1), part(1), part(2)]
    const [id, otherId] = [await api.threadId(), await other.threadId()]
    api.post('fail')
    expect(await Promise.all([api.ended, gateway.ended])).toMatchObject([
      { message: 'as asked' },
      { message: 'as asked' },
    ])
    expect(await other.threadId()).toBe(otherId)
    expect([id, otherId]).not.toContain(await part(1).threadId())
  })
})
