import { expect, test } from 'vitest'
import { memoryStorage } from '../../../../src/client/replica/device-storage.ts'
import { FILE_CACHE_LIMITS, FileCache, fileSchema } from '../../../../src/client/replica/host/file-cache.ts'
import { failureOf } from '../../../../src/client/replica/host/local-tables.ts'
import { ReplicaState } from '../../../../src/client/replica/host/replica-state.ts'
import { ReplicaStore } from '../../../../src/client/replica/host/replica-store.ts'
import { compileSqlite } from '../../../../src/sql/embedded.ts'

const sqlite = compileSqlite()
const sql = ['CREATE TABLE t (id INTEGER PRIMARY KEY, data)']
const tables = [
  { name: 't', sql, key: ['id'], omitted: ['data'], digest: new Uint8Array(), keepsRows: false },
]
const ref = (key) => ({ table: 't', column: 'data', key })

function newReplica() {
  const storage = memoryStorage()
  const state = new ReplicaState({ storage, sqlite, owner: 'ann', tables: [{ name: 't', columns: [] }] })
  state.receive({ type: 'schema', tables })
  state.receive({ type: 'rows', table: 't', columns: ['id'], rows: [[1], [2]] })
  state.receive({ type: 'live', cursor: '1', device: { last: 0, mark: '', refused: [] } })
  return { state, storage }
}

test('file cache - evicts the least recently used file', () => {
  const database = new ReplicaStore({ storage: memoryStorage(), sqlite, owner: 'ann' }).create()
  failureOf(database, [...sql, ...fileSchema(tables), 'INSERT INTO t (id) VALUES (1), (2), (3)'])
  const cache = new FileCache(database, tables)
  const find = (key) => cache.find(ref(key), database)
  const put = (key) =>
    cache.put([{ ...find(key), bytes: Uint8Array.of(key) }], 2 * FILE_CACHE_LIMITS.fileBytesMin)
  put(1)
  put(2)
  find(1)
  put(3)
  expect([1, 2, 3].map((key) => find(key).bytes?.[0])).toEqual([1, undefined, 3])
})

test('file cache - a late download neither replaces a newer file nor outlives its row', () => {
  const { state } = newReplica()
  const late = [state.file(ref(1)), state.file(ref(2))]
  state.keepFile({ ...late[0], bytes: Uint8Array.of(2) })
  const change = (removed, rows) =>
    state.receive({ type: 'changes', cursor: '2', timeMs: 0, changes: [{ table: 't', removed, rows }] })
  change([[2]], [])
  for (const file of late) state.keepFile({ ...file, bytes: Uint8Array.of(1) })
  change([], [[2]])
  expect([1, 2].map((key) => state.file(ref(key)).bytes?.[0])).toEqual([2, undefined])
})

test('file cache - on a nearly full device, keeps neither a new version nor the outdated one', () => {
  const { state, storage } = newReplica()
  for (const key of [1, 2]) state.keepFile({ ...state.file(ref(key)), bytes: Uint8Array.of(1) })
  storage.files.pages.hasRoom = (bytes) => bytes < 1_000_000
  state.keepFile({ ...state.file(ref(1)), bytes: Uint8Array.of(2) })
  expect([1, 2].map((key) => state.file(ref(key)).bytes?.[0])).toEqual([undefined, 1])
})
