/** The data that floods read. Rows and keys carry numbered marks, so that a reader can check them without parsing. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type * as Library from '../../../src/client/index.ts'
import { ROOT, startMeasuredNode } from './measured-node.ts'

export const { newClient }: typeof Library = await import(join(ROOT, 'dist/client/index.js'))

/** 20 MB in ordinary rows. */
export const ORDERS = { sql: 'SELECT * FROM orders', count: 100_000, bytesEach: 170 }
/** 15 MB in few rows, which a node reads quickly. */
export const PAGES = { sql: 'SELECT * FROM pages', count: 1_500, bytesEach: 10_000 }
/** 1 MB. Its ’ makes V8 use two bytes for each character. */
export const POSTS = { sql: 'SELECT * FROM posts', count: 1_000, bytesEach: 1_000 }
export const KEYS = { prefix: 'large/', count: 1_000, bytesEach: 30_000 }
export const FILE = { count: 1_000, bytesEach: 10_000 }
export const UPLOAD_BYTES = 4_000_000

export const markOf = (n: number) => `r${`${n}`.padStart(6, '0')}z`

const numbers = (count) => `WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ${count})`
/** Random, so that compression does not make it vanish. */
const body = ({ bytesEach }) => `printf('r%06dz', i) || hex(randomblob(${(bytesEach - 8) / 2}))`

const STATEMENTS = [
  'CREATE TABLE orders (id INTEGER PRIMARY KEY, customer TEXT, cents INTEGER, body TEXT)',
  `${numbers(ORDERS.count)} INSERT INTO orders SELECT i, 'customer ' || (i % 997), i * 7, ${body(ORDERS)} FROM n`,
  'CREATE TABLE pages (id INTEGER PRIMARY KEY, body TEXT)',
  `${numbers(PAGES.count)} INSERT INTO pages SELECT i, ${body(PAGES)} FROM n`,
  'CREATE TABLE posts (id INTEGER PRIMARY KEY, likes INTEGER, body TEXT)',
  `${numbers(POSTS.count)} INSERT INTO posts SELECT i, 0, ${body(POSTS)} || '’' FROM n`,
  'CREATE TABLE files (id INTEGER PRIMARY KEY, data BLOB)',
  `${numbers(FILE.count)} INSERT INTO files SELECT 1, CAST(group_concat(${body(FILE)}, '') AS BLOB) FROM n`,
  `CREATE TABLE uploads (id INTEGER PRIMARY KEY, body TEXT CHECK (length(body) = ${UPLOAD_BYTES}))`,
  'CREATE TABLE small (id INTEGER PRIMARY KEY, n INTEGER)',
  `INSERT INTO debros_rules (on_table, action, allow) VALUES
    ('orders', 'read', 'id > 0'), ('pages', 'read', 'id > 0'), ('posts', 'read', 'id > 0'), ('files', 'read', 'id > 0'),
    ('uploads', 'read', 'id > 0'), ('uploads', 'insert', 'id > 0'), ('uploads', 'delete', 'id > 0'),
    ('debros_topics', 'read', 'topic LIKE ''room%''')`,
]

export type Seed = Awaited<ReturnType<typeof createSeed>>

/** A stopped node with the data, and an API key for each kind of caller. */
export async function createSeed() {
  const node = await startMeasuredNode()
  try {
    await using operator = newClient({ appName: 'default', bootstrapPeers: [node.clientAddress] })
    for (const statement of STATEMENTS) await operator.database().query(statement)
    const value = new Uint8Array(KEYS.bytesEach)
    const put = (n: number) => operator.storage().put(KEYS.prefix + markOf(n), value)
    await Promise.all(Array.from({ length: KEYS.count }, (_, i) => put(i + 1)))
    await operator.logins().grant('anonymous', ['rows'])
    // This limit is measured by the clock, so on a busy machine the default would fail reads at random.
    await operator.namespaces().limit('default', { callerReadTimeMs: 60_000 })
    const apiKeys = { trusted: (await operator.keys().issue({})).text, restricted: 'anonymous:default' }
    await operator.disconnect()
    // Otherwise each copy would begin by replaying the log.
    assert((await fetch(`${node.url}/snapshot?trailing_logs=1`, { method: 'POST' })).ok)
    await node.stop()
    return { node, apiKeys }
  } catch (error) {
    await node[Symbol.asyncDispose]()
    throw error
  }
}
