/** The order of the worker's answers. The test runs the turns of its event loop. */
import { describe, expect, it, vi } from 'vitest'
import type { CallAnswer } from '../../../src/base/index.ts'
import { packItems } from '../../../src/sql/engine/packed-entries.ts'
import { SQL_DIGESTS_MAX } from '../../../src/sql/limits.ts'
import { DigestQueue, WorkerHost } from '../../../src/sql/threads/worker-host.ts'
import { NAMESPACE, stmt, TestEngine } from './support.ts'

interface Request {
  readonly method: string
  readonly args?: unknown
}

const STATS: Request = { method: 'operate', args: { name: 'stats', args: [] } }

function insert(index: number): Request {
  const command = {
    namespace: NAMESPACE,
    mode: 'execute' as const,
    statements: [stmt('INSERT INTO t VALUES (1)')],
    transaction: false,
    timeMs: 0,
    seed: index,
  }
  return {
    method: 'apply',
    args: { items: packItems([{ index, command, wantResults: false }]), readers: { newest: 0, inUse: [] } },
  }
}

/** A worker with a database whose digest takes several steps. */
class TestHost {
  readonly engine = new TestEngine()
  readonly answered: CallAnswer[] = []
  readonly #scheduled: (() => void)[] = []
  readonly #host = new WorkerHost(
    this.engine.engine,
    (responses) => {
      for (const response of responses) if ('id' in response) this.answered.push(response)
    },
    new DigestQueue((run) => this.#scheduled.push(run)),
  )
  #lastId = 0

  constructor() {
    this.engine.execute('CREATE TABLE t (x)', 'INSERT INTO t VALUES (zeroblob(4000000))')
  }

  get ids(): number[] {
    return this.answered.map(({ id }) => id)
  }

  /** Numbers them from 1. */
  handle(...requests: Request[]): void {
    this.#host.handle(
      requests.map(({ method, args }) => ({
        kind: 'call',
        id: ++this.#lastId,
        on: 0,
        method,
        args,
        hasSignal: false,
      })),
    )
  }

  /** Returns false if there is nothing to do. */
  async turn(): Promise<boolean> {
    const run = this.#scheduled.shift()
    run?.()
    await new Promise(setImmediate)
    return run !== undefined
  }

  async settle(): Promise<void> {
    while (await this.turn());
  }

  answer(id: number): unknown {
    const response = this.answered.find((each) => each.id === id)
    if (response === undefined) throw new Error(`no answer to ${id}`)
    return response.error ?? response.result
  }
}

const DIGEST: Request = { method: 'digest' }

describe('sql worker - digests', () => {
  it('delay nothing that comes later, in the same message or while they are computed', async () => {
    const host = new TestHost()
    host.handle(DIGEST, STATS, insert(10))
    expect(host.ids).toEqual([2, 3])
    await host.turn()
    host.handle(STATS)
    expect(host.ids).toEqual([2, 3, 4])
    await host.turn()
    host.handle(insert(11), STATS)
    expect(host.ids).toEqual([2, 3, 4, 5, 6])
    await host.settle()
    expect(host.ids).toEqual([2, 3, 4, 5, 6, 1])
    expect(await host.turn()).toBe(false)
  })

  it('reflect the state at their place among the calls', async () => {
    const host = new TestHost()
    const before = host.engine.digest()
    host.handle(DIGEST, insert(10), DIGEST, insert(11))
    const after = host.engine.digest()
    host.handle(STATS, DIGEST)
    await host.settle()
    expect(host.answer(1)).toBe(before)
    expect(host.answer(6)).toBe(after)
    expect(new Set([1, 3, 6].map((id) => host.answer(id))).size).toBe(3)
    expect(host.ids.filter((id) => [1, 3, 6].includes(id))).toEqual([1, 3, 6])
  })

  it('are shared by all callers while the state is the same', async () => {
    const host = new TestHost()
    const begin = vi.spyOn(host.engine.engine, 'digest')
    host.handle(...Array.from({ length: 2 * SQL_DIGESTS_MAX }, () => DIGEST))
    await host.turn()
    host.handle(STATS, DIGEST)
    expect(begin).toHaveBeenCalledTimes(1)
    await host.settle()
    const expected = host.engine.digest()
    const ids = host.ids.filter((id) => id !== 2 * SQL_DIGESTS_MAX + 1)
    expect(ids).toHaveLength(2 * SQL_DIGESTS_MAX + 1)
    for (const id of ids) expect(host.answer(id)).toBe(expected)
  })

  it('can be requested again afterwards', async () => {
    const host = new TestHost()
    for (const id of [1, 2]) {
      host.handle(DIGEST)
      await host.settle()
      expect(host.answer(id)).toBe(host.engine.digest())
    }
  })

  it('a restore makes it another state', async () => {
    const host = new TestHost()
    const before = host.engine.digest()
    const empty = new TestEngine()
    host.handle(DIGEST, { method: 'beginRestore' }, { method: 'pushRestore', args: empty.snapshot() })
    host.handle({ method: 'finishRestore' }, DIGEST)
    await host.settle()
    expect([host.answer(1), host.answer(5)]).toEqual([before, empty.digest()])
  })

  it('of too many states at once are refused, until one is done', async () => {
    const host = new TestHost()
    const busy = { code: 'SQL_BUSY', retryable: true, outcome: 'not-applied' }
    for (let i = 0; i < SQL_DIGESTS_MAX; i++) host.handle(DIGEST, insert(10 + i))
    host.handle(DIGEST)
    const refused = 2 * SQL_DIGESTS_MAX + 1
    expect(host.answer(refused)).toMatchObject(busy)
    while (!host.ids.includes(1)) await host.turn()
    host.handle(DIGEST)
    await host.settle()
    expect(host.answer(refused + 1)).toBe(host.engine.digest())
  })

  it('that fail are answered as such, and the next one is computed', async () => {
    const host = new TestHost()
    const release = vi.fn()
    vi.spyOn(host.engine.engine, 'digest').mockReturnValueOnce({
      step: () => {
        throw new Error('out of luck')
      },
      release,
    })
    host.handle(DIGEST, insert(10), DIGEST)
    await host.settle()
    expect(host.answer(1)).toMatchObject({ code: 'SQL_ENGINE_FAILED', message: 'out of luck' })
    expect(release).toHaveBeenCalledOnce()
    expect(host.answer(3)).toBe(host.engine.digest())
  })
})
