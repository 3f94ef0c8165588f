/**
 * Serves a row's file, with conditional and range requests (RFC 9110). Each request reads the row with the caller's
 * rights.
 */
import { type FileRef, safeMediaType } from '../../api/index.ts'
import type { HttpReply } from '../http/index.ts'
import { asSqlError, GatewayError, invalidRequest } from './errors.ts'
import { get, type MainCall, type MainRoute } from './route.ts'

const HEADERS = {
  'cache-control': 'private, no-cache',
  'content-security-policy': "default-src 'none'; sandbox",
  'accept-ranges': 'bytes',
  'access-control-expose-headers': 'ETag, Content-Range, Accept-Ranges',
}

export const FILE_ROUTE: MainRoute = get('/v1/files/{table}/{column}', {
  summary: "Download a row's file",
  note: 'Supports HEAD, If-Match, If-None-Match, Range and If-Range. Missing rows, hidden rows and NULL get 404',
  query: { key: 'The primary key. For a composite key or a view, pass key.COLUMN for each column instead' },
  needs: 'key',
  replies: { 200: 'application/octet-stream', 206: 'application/octet-stream', 304: 'Not modified' },
  handle: serveFile,
})

async function serveFile({ parts, query, request, services, options }: MainCall): Promise<HttpReply> {
  const { table = '', column = '' } = parts
  const { 'if-none-match': cached = '', 'if-match': expected = '*', 'if-range': partial } = request.headers
  const wanted = { table, column, key: keyIn(query), known: /"(\w+)"/.exec(cached)?.[1] }
  const file = await services.database.readFile(wanted, options).catch((error: unknown) => {
    throw asSqlError(error)
  })
  if (file === undefined)
    throw new GatewayError('GATEWAY_ROW_MISSING', 404, 'not found', { headers: HEADERS })
  const { bytes } = file
  const etag = `"${file.digest}"`
  const headers: Record<string, string> = { ...HEADERS, etag }
  if (!expected.split(',').some((tag) => ['*', etag].includes(tag.trim())))
    throw new GatewayError('GATEWAY_REQUEST_INVALID', 412, 'the file has changed', { headers })
  if (bytes === undefined || cached === '*' || cached.includes(etag)) return { status: 304, headers }

  const isPartial = request.method === 'GET' && (partial ?? etag) === etag
  const range = isPartial ? rangeOf(request.headers.range ?? '', bytes.length) : undefined
  if (range !== undefined && range.start >= bytes.length) {
    headers['content-range'] = `bytes */${bytes.length}`
    throw new GatewayError('GATEWAY_REQUEST_INVALID', 416, 'the range is outside the file', { headers })
  }
  if (range !== undefined) headers['content-range'] = `bytes ${range.start}-${range.end - 1}/${bytes.length}`
  headers['content-type'] = safeMediaType(bytes)
  if (headers['content-type'].startsWith('application/')) headers['content-disposition'] = 'attachment'
  const body = bytes.subarray(range?.start, range?.end)
  return { status: range ? 206 : 200, headers, body, heldBytes: bytes.length }
}

function keyIn(query: URLSearchParams): FileRef['key'] {
  const given = [...query].filter(([name]) => name === 'key' || name.startsWith('key.'))
  if (given.length === 0 || (query.has('key') && given.length > 1))
    throw invalidRequest('name the row with either ?key=VALUE, or ?key.COLUMN=VALUE for each column')
  return query.get('key') ?? Object.fromEntries(given.map(([name, value]) => [name.slice(4), value]))
}

/**
 * Parses a Range header; `end` is exclusive. Returns undefined for malformed or multiple ranges, in which case the
 * whole file is served.
 */
export function rangeOf(header: string, size: number): { start: number; end: number } | undefined {
  const [, first, last] = /^bytes=(\d*)-(\d*)$/i.exec(header) ?? []
  if (!first) return last ? { start: Math.max(0, size - Number(last)), end: size } : undefined
  if (last && Number(last) < Number(first)) return undefined
  return { start: Number(first), end: last ? Math.min(Number(last) + 1, size) : size }
}
