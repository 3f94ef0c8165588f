/** Runs the statements for keys on the engine that replicas use, with the time of the log entry. */
import { expect, test } from 'vitest'
import { NODE } from '../../../src/api/access/index.ts'
import { KeyRing } from '../../../src/auth/keys/key-ring.ts'
import { ENDED_KEY_KEPT_MS, ENDED_KEYS_MAX } from '../../../src/auth/limits.ts'
import { addAuditEntry, issueKey, READ_ALL, revokeKey, rotateKey } from '../../../src/auth/statements.ts'
import type { SystemStatement } from '../../../src/auth/system-database.ts'
import { compileSqlite, SqlEngine } from '../../../src/sql/index.ts'

const binary = await compileSqlite()

/** A replica, and its node's cached keys. */
class Replica {
  readonly ring = new KeyRing()
  readonly #engine = new SqlEngine({ binary })
  #index = 0

  run(statements: readonly SystemStatement[], timeMs: number): void {
    const command = {
      ...{ namespace: '_system', mode: 'execute', transaction: true, timeMs, seed: 1, featureLevel: 1 },
      statements: statements.map((statement) => ({ ...statement, positional: [] })),
    } as const
    const [outcome] = this.#engine.apply([{ index: ++this.#index, command, wantResults: true }])
    if (outcome?.kind !== 'done') throw new Error('it was not applied')
    expect(outcome.result.filter(({ kind }) => kind === 'error')).toEqual([])
    this.ring.learn(outcome.result)
  }

  /** The cache of a node that has read everything. */
  get read(): KeyRing {
    const ring = new KeyRing()
    ring.learn(
      this.#engine.query(
        '_system',
        READ_ALL.map((sql) => ({ sql, positional: [], named: {} })),
      ),
    )
    return ring
  }

  issue(id: string, timeMs: number, { max = 10, lifetime = null as number | null } = {}): void {
    const values = { hash: new Uint8Array(32), namespace: 'a', name: '', rights: 'read', patterns: null }
    this.run(issueKey({ id, ...values, lifetime, max, caller: null }), timeMs)
  }
}

test('key statements - only valid keys count towards the limit', () => {
  const replica = new Replica()
  replica.issue('one', 1_000, { max: 2, lifetime: 500 })
  replica.issue('two', 1_001, { max: 2 })
  replica.issue('refused', 1_499, { max: 2 })
  replica.issue('three', 1_500, { max: 2 })
  expect(replica.ring.in('a').map(({ id }) => id)).toEqual(['three', 'two', 'one'])
  expect(replica.ring.get('one')).toMatchObject({ createdMs: 1_000, expiresMs: 1_500 })
  expect(replica.read.in('a')).toEqual(replica.ring.in('a'))
})

test('key statements - a revoked key cannot issue others', () => {
  const replica = new Replica()
  replica.issue('admin', 1_000)
  replica.run(revokeKey({ id: 'admin', caller: null }), 1_001)
  const values = { hash: new Uint8Array(32), namespace: 'a', name: '', rights: 'read', patterns: null }
  replica.run(issueKey({ id: 'late', ...values, lifetime: null, max: 10, caller: 'admin' }), 1_002)
  replica.issue('other', 1_003)
  replica.run(revokeKey({ id: 'other', caller: 'admin' }), 1_004)
  expect(replica.ring.get('late')).toBeUndefined()
  expect(replica.ring.get('other')?.revokedMs).toBeUndefined()
})

test('key statements - a replaced key ends after the overlap, and never later than it would have', () => {
  const replica = new Replica()
  const rotate = (old: string, id: string, timeMs: number): void => {
    const values = { hash: Buffer.alloc(32, id), namespace: 'a', max: 10, overlap: 100, caller: null }
    replica.run(rotateKey({ ...values, old, id, mark: '' }), timeMs)
  }
  replica.issue('lasting', 1_000)
  rotate('lasting', 'next', 1_100)
  expect(replica.ring.get('lasting')).toMatchObject({ expiresMs: 1_200 })
  expect(replica.ring.get('next')?.expiresMs).toBeUndefined()
  replica.issue('short', 2_000, { lifetime: 50 })
  rotate('short', 'also short', 2_010)
  expect(replica.ring.get('short')).toMatchObject({ expiresMs: 2_050 })
  expect(replica.ring.get('also short')).toMatchObject({ expiresMs: 2_060 })
  // There is another key with this id, so nothing replaces the old one.
  replica.issue('taken', 3_000)
  rotate('next', 'taken', 3_000)
  expect(replica.ring.get('next')?.expiresMs).toBeUndefined()
})

test('key statements - ended keys are forgotten after a time, or when there are too many', {
  tags: 'ci',
}, () => {
  const replica = new Replica()
  replica.issue('kept', 0)
  replica.issue('old', 1, { lifetime: 10 })
  replica.issue('next', 11 + ENDED_KEY_KEPT_MS)
  expect(replica.ring.get('old')).toBeDefined()
  const startMs = 12 + ENDED_KEY_KEPT_MS
  for (let i = 0; i <= ENDED_KEYS_MAX + 1; i++) replica.issue(`k${i}`, startMs + i, { lifetime: 1 })
  expect(replica.ring.get('old')).toBeUndefined()
  expect(replica.ring.get('k0')).toBeUndefined()
  expect(replica.ring.get('k1')).toBeDefined()
  expect(replica.ring.get('kept')).toBeDefined()
  expect(replica.read.in('a')).toEqual(replica.ring.in('a'))
})

test('key statements - the answer to a repeated request does not undo a revocation', () => {
  const replica = new Replica()
  replica.issue('k', 1_000)
  const before = replica.ring.get('k')
  replica.run(revokeKey({ id: 'k', caller: null }), 1_001)
  const [columns, values] = [Object.keys({ id: 0, hash: 0, version: 0 }), ['k', before?.hash ?? null, 1]]
  replica.ring.learn([{ kind: 'rows', columns, types: [], values: [values], time: 0 }])
  expect(replica.ring.get('k')?.revokedMs).toBe(1_001)
})

test('audit log - entries about other things than keys need no table of keys', () => {
  const entry = { principal: NODE, namespace: 'a', what: 'statement ended', about: 'on n1' }
  new Replica().run(addAuditEntry(entry), 1_000)
})
