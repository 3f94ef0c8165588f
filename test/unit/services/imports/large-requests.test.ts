/** Large requests with a log that accepts every step, and requests from other nodes at a leader. */

import { describe, expect, test } from 'vitest'
import { NODE, type Permission } from '../../../../src/api/access/index.ts'
import type { SqlRequest } from '../../../../src/api/index.ts'
import { DebrosError } from '../../../../src/base/index.ts'
import { readCommand } from '../../../../src/cluster/codec/command-codec.ts'
import { Admission } from '../../../../src/cluster/index.ts'
import { LargeRequests } from '../../../../src/services/imports/large-requests.ts'
import { LoadSteps, type LoadStepsComponents } from '../../../../src/services/imports/load-steps.ts'
import type { SqlLoad, SqlMode, SqlResult } from '../../../../src/sql/index.ts'
import { LoadAction, LoadRequest, SqlMode as WireMode } from '../../../../src/wire/index.ts'
import { NO_QUOTAS } from '../../auth/no-quotas.ts'
import { stmt } from '../../sql/support.ts'

interface Bench {
  readonly large: LargeRequests
  /** The entries in the log. */
  readonly log: SqlLoad[]
  /** Answers a member that asks the leader. */
  readonly serve: (request: Uint8Array) => Promise<Uint8Array>
}

interface BenchInit {
  readonly may?: readonly Permission[]
  readonly propose?: (load: SqlLoad) => readonly SqlResult[]
}

function bench({ may = [], propose = () => [] }: BenchInit = {}, entryBytesMax = 10_000): Bench {
  const log: SqlLoad[] = []
  let serve: Bench['serve'] | undefined
  const components = {
    consensus: {
      commitIndex: 0,
      propose: async (data: Uint8Array) => {
        const command = readCommand(data)
        if (command.kind !== 'load') throw new Error(`a load's step, not ${command.kind}`)
        log.push(command.load)
        const result = propose(command.load)
        return { index: 1, term: 1, result: { kind: 'sql', outcome: { kind: 'done', index: 1, result } } }
      },
    },
    router: {
      remoteLeader: () => undefined,
      backOff: (_: unknown, error: unknown) => Promise.reject(error),
    },
    admission: new Admission(),
    identity: { tenants: { usage: { add: () => {} } } },
    rpc: {
      handle: (
        _method: string,
        _caller: string,
        run: (bytes: Uint8Array, call: object) => Promise<Uint8Array>,
      ) => {
        serve = (bytes) => run(bytes, {})
      },
    },
    featureLevel: { inForce: 8, isServed: true },
    quotas: NO_QUOTAS,
    authorizer: { allows: (_: unknown, permission: Permission) => may.includes(permission) },
  }
  // Only the called methods exist.
  const steps = new LoadSteps(components as unknown as LoadStepsComponents, { servedBy: () => 'n1' })
  return {
    large: new LargeRequests(steps, { entryBytesMax }),
    log,
    serve: serve as Bench['serve'],
  }
}

function request(count: number, bytes: number, mode: SqlMode = 'execute'): SqlRequest {
  const statements = Array.from({ length: count }, () =>
    stmt('INSERT INTO t VALUES (?)', ['x'.repeat(bytes)]),
  )
  return { namespace: 'n', mode, transaction: false, statements }
}

const write = ({ large }: Bench, content: SqlRequest) =>
  large.write({ request: content, requestId: 'r'.repeat(16), principal: NODE }, { timeoutMs: 1_000 }, () => 7)

describe('a large request', () => {
  test('is one too large for a log entry', () => {
    const { large } = bench()
    expect(large.mayBeLarge(request(1, 9_000))).toBe(false)
    expect(large.mayBeLarge(request(1, 10_000))).toBe(true)
    expect(large.mayBeLarge(request(1, 10_000, 'query'))).toBe(false) // it is not in the log
    expect(large.mayBeLarge(request(100, 0))).toBe(false)
    expect(() => large.mayBeLarge(request(70, 1_000_000))).toThrow(
      expect.objectContaining({ code: 'RAFT_ENTRY_TOO_LARGE', outcome: 'not-applied' }),
    )
  })

  test('counts the effects of offline writes', () => {
    const offline = { number: 2, after: 1, timeMs: 0, seed: new Uint8Array(16), count: 1 }
    const withEffects = (effects: string): SqlRequest => ({
      ...request(1, 1),
      device: { id: 'a', owner: '', known: 0, writes: [{ ...offline, effects }] },
    })
    expect(bench().large.mayBeLarge(withEffects('{}'))).toBe(false)
    expect(bench().large.mayBeLarge(withEffects('é'.repeat(5_000)))).toBe(true)
  })

  test('is split into pieces that fit into entries, the last as the request itself', async () => {
    const { large, log, serve } = bench()
    const response = await write({ large, log, serve }, request(20, 1_000))
    expect(response).toMatchObject({ results: [], servedBy: 'n1' })
    expect(log.map(({ step }) => step)).toEqual(['stage', 'stage', 'stage', 'stage', 'commit'])
    for (const load of log)
      expect(load).toMatchObject({ loadId: log[0]?.loadId, featureLevel: 8, namespace: 'n' })
    expect(log.at(-1)).toMatchObject({ content: 'request' })
  })

  test('includes those with very many values', async () => {
    const statement = { ...stmt(''), positional: Array(50_000).fill(null) }
    const many = { ...request(0, 0), statements: [statement] }
    const all = bench({}, 1_000_000)
    expect(all.large.mayBeLarge(many)).toBe(true)
    expect(await write(all, many)).toEqual(expect.anything())
  })

  test('is left whole if it fits into an entry after all', async () => {
    const all = bench()
    expect(await write(all, request(1, 9_800))).toBeUndefined()
    expect(all.log).toEqual([])
  })

  test.each([
    [new DebrosError('CALL_TIMEOUT', 'late', { outcome: 'unknown' }), 'CALL_TIMEOUT'],
    [new DebrosError('CALL_ABORTED', 'gone', { outcome: 'unknown' }), 'CALL_ABORTED'],
    [new DebrosError('RAFT_LEADERSHIP_LOST', 'lost', { outcome: 'unknown' }), 'RAFT_NO_LEADER'],
    [undefined, 'RAFT_BUSY'],
  ])('that fails before its last piece has done nothing: %s', async (error, code) => {
    const all = bench({
      propose: (load) => {
        if (load.step !== 'stage' || load.offset === 0) return []
        if (error !== undefined) throw error
        return [{ kind: 'error', message: 'the load was given up' }]
      },
    })
    await expect(write(all, request(20, 1_000))).rejects.toMatchObject({ code, outcome: 'not-applied' })
    expect(all.log.map(({ step }) => step)).toEqual(['stage', 'stage', 'abort'])
  })
})

describe("another node's step", () => {
  const step = (action: LoadAction, requestMode?: WireMode): Uint8Array =>
    LoadRequest.encode({
      ...{ requestId: Buffer.alloc(16), sinceIndex: 0, timeoutMs: 1_000, username: 'u', password: 'p' },
      step: { namespace: 'n', loadId: Buffer.alloc(16), action, offset: 0, data: new Uint8Array(1) },
      ...(requestMode !== undefined && { requestMode }),
    })

  test.each<[LoadAction, WireMode | undefined, Permission[], boolean]>([
    [LoadAction.STAGE, undefined, ['load'], true],
    [LoadAction.STAGE, undefined, ['execute'], false],
    [LoadAction.STAGE, WireMode.EXECUTE, ['execute'], true],
    [LoadAction.COMMIT_REQUEST, WireMode.REQUEST, ['execute'], false],
    [LoadAction.COMMIT_REQUEST, WireMode.REQUEST, ['execute', 'query'], true],
    [LoadAction.COMMIT_FILE, WireMode.EXECUTE, ['execute'], false],
  ])('%s of %s needs the same permissions as the whole: with %j', async (action, mode, may, isAllowed) => {
    const { log, serve } = bench({ may })
    const served = serve(step(action, mode))
    if (isAllowed) await served
    else await expect(served).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
    expect(log).toHaveLength(Number(isAllowed))
  })
})
