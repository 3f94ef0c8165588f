/** The requests of the scenarios, as bytes. */
import type { RequestTemplate } from './types.ts'

const DIGITS = '000000000000'
/** All systems store values of the same size. */
const VALUE = 'x'.repeat(100)

export const TABLE = 'CREATE TABLE load (id INTEGER PRIMARY KEY, name TEXT, value TEXT)'

export type Level = 'none' | 'weak' | 'linearizable'

export function insert(): RequestTemplate {
  return post('/db/execute', [['INSERT INTO load(name, value) VALUES(?, ?)', `name-${DIGITS}`, VALUE]])
}

export function queuedInsert(): RequestTemplate {
  return post('/db/execute?queue', [['INSERT INTO load(name, value) VALUES(?, ?)', `name-${DIGITS}`, VALUE]])
}

/** Inserts this many rows in one request, which is one transaction. */
export function insertRows(rows: number): RequestTemplate {
  const statement = ['INSERT INTO load(name, value) VALUES(?, ?)', 'name', VALUE]
  return post(
    '/db/execute?transaction',
    Array.from({ length: rows }, () => statement),
  )
}

/** Reads one row by its primary key. */
export function pointSelect(level: Level, rows: number): RequestTemplate {
  // The digits are text, because JSON numbers cannot begin with zeros.
  const statement = ['SELECT * FROM load WHERE id = 1 + ?', DIGITS]
  return { ...post(`/db/query?level=${level}`, [statement]), numbers: rows }
}

export function hranaInsert(): RequestTemplate {
  return hrana('INSERT INTO load(name, value) VALUES(?, ?)', `name-${DIGITS}`, VALUE)
}

export function hranaSelect(rows: number): RequestTemplate {
  return { ...hrana('SELECT * FROM load WHERE id = 1 + ?', DIGITS), numbers: rows }
}

/** One statement, as `@libsql/client` sends it. */
function hrana(sql: string, ...values: readonly string[]): RequestTemplate {
  const stmt = {
    sql,
    args: values.map((value) => ({ type: 'text', value })),
    named_args: [],
    want_rows: true,
  }
  return post('/v2/pipeline', { requests: [{ type: 'execute', stmt }, { type: 'close' }] })
}

export function etcdPut(): RequestTemplate {
  return postBase64('/v3/kv/put', (key) => ({ key, value: base64(VALUE) }))
}

/** Reads are linearizable unless `serializable`, which reads the node's own state. */
export function etcdRange(keys: number, serializable = false): RequestTemplate {
  return { ...postBase64('/v3/kv/range', (key) => ({ key, serializable })), numbers: keys }
}

export function post(path: string, body: unknown): RequestTemplate {
  const text = request(path, JSON.stringify(body))
  const numberAt = text.indexOf(DIGITS)
  return numberAt < 0 ? { text } : { text, numberAt }
}

function postBase64(path: string, body: (key: string) => unknown): RequestTemplate {
  // Three bytes come before the digits, so that in base64, too, every group of three digits is encoded separately.
  const text = request(path, JSON.stringify(body(base64(`key${DIGITS}`))))
  return { text, numberAt: text.indexOf(base64(DIGITS)), base64: true }
}

function request(path: string, body: string): string {
  const head = [
    `POST ${path} HTTP/1.1`,
    'Host: localhost',
    'Content-Type: application/json',
    `Content-Length: ${Buffer.byteLength(body)}`,
  ]
  return `${head.join('\r\n')}\r\n\r\n${body}`
}

function base64(text: string): string {
  return Buffer.from(text).toString('base64')
}
