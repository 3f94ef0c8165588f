/** The database of keys while members run different versions. */

import { expect, test } from 'vitest'
import { SystemDatabase, type SystemDatabaseComponents } from '../../../src/auth/system-database.ts'
import { DebrosError } from '../../../src/base/index.ts'
import { Admission } from '../../../src/cluster/index.ts'
import { DatabaseRequest, SqlMode } from '../../../src/wire/index.ts'

type Serve = (bytes: Uint8Array, options: { signal: AbortSignal }) => Promise<Uint8Array>

/** A leader that is still at the first feature level. Any proposal would be an error. */
function mixed(isServed = false): { database: SystemDatabase; serve: Serve } {
  let serve: Serve | undefined
  const components = {
    consensus: { commitIndex: 1, propose: () => expect.unreachable('an old member would get the entry') },
    router: { remoteLeader: () => undefined, backOff: (_: unknown, error: unknown) => Promise.reject(error) },
    admission: new Admission(),
    rpc: { handle: (_method: string, _who: string, handler: Serve) => (serve = handler) },
    featureLevel: {
      inForce: 0,
      isServed,
      untilServed: async () => {
        throw new DebrosError('CLUSTER_VERSION_MIXED', 'a member is old', { retryable: true })
      },
    },
    sql: { stats: async () => ({ namespaces: [] }) },
  } as unknown as SystemDatabaseComponents
  const database = new SystemDatabase(components)
  if (serve === undefined) throw new Error('it serves no member')
  return { database, serve }
}

const WRITE = [{ sql: 'CREATE TABLE keys (id)', named: {} }]

test('system database - old members receive no entry for it, and nothing was done', async () => {
  const { database } = mixed()
  await expect(database.write(WRITE, { timeoutMs: 10 })).rejects.toMatchObject({
    ...{ code: 'CLUSTER_VERSION_MIXED', outcome: 'not-applied' },
  })
  expect(await database.read(['SELECT * FROM keys'])).toBeUndefined()
})

test('system database - the leader checks that, too, and accepts writes for no other database', async () => {
  const { serve } = mixed()
  const request = (namespace: string) =>
    DatabaseRequest.encode({
      ...{ requestId: new Uint8Array(16), logged: true, timeoutMs: 10, sinceIndex: 0, executionTimeoutMs: 0 },
      sql: {
        ...{ namespace, mode: SqlMode.EXECUTE, transaction: true, stepsMax: 0, qualifyColumns: false },
        statements: [{ sql: 'DROP TABLE t', positional: [], named: [], sameSql: false }],
      },
    })
  const signal = new AbortController().signal
  await expect(serve(request('_system'), { signal })).rejects.toMatchObject({ code: 'RAFT_NOT_LEADER' })
  await expect(mixed(true).serve(request('default'), { signal })).rejects.toMatchObject({
    code: 'REQUEST_INVALID',
  })
})
