/** A page with a copy of one row. */
import type { ClusterSide } from '../../src/api/index.ts'
import { openReplica } from '../../src/client/replica/open-replica.ts'
import { openTab } from '../../src/client/replica/open-tab.ts'

const cluster: ClusterSide = {
  async *follow(_, { signal }) {
    const sql = ['CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT)']
    const table = { name: 'notes', sql, key: ['id'], digest: new Uint8Array(32), keepsRows: false }
    yield { type: 'schema', tables: [table] }
    yield { type: 'rows', table: 'notes', columns: ['id', 'text'], rows: [[1, 'Buy tea']] }
    yield { type: 'live', cursor: '1', device: { last: 0, mark: '', refused: [] } }
    await new Promise((resolve) => signal.addEventListener('abort', resolve))
  },
  async write() {},
}

Object.assign(globalThis, {
  /** Returns what is in the copy, or the code and the message of the error. */
  async readForReplica(worker?: string): Promise<readonly unknown[]> {
    const identify = async () => ({
      kind: 'person' as const,
      name: 'acme:ann',
      rights: [],
      isCurrent: () => true,
    })
    const init = {
      cluster,
      identify,
      program: ['test'],
      owner: 'anna',
      timeoutMs: 60_000,
      openThread: openTab,
    }
    try {
      const local = await openReplica(init, { tables: ['notes'], ...(worker !== undefined && { worker }) })
      const { rows } = await local.query('SELECT text FROM notes')
      await local.close()
      return rows
    } catch (error) {
      return [Reflect.get(error as Error, 'code'), (error as Error).message]
    }
  },
})
