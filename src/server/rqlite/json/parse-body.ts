/** Parses request bodies into statements. */
import { isUtf8 } from 'node:buffer'
import { decodeText, errorMessage } from '../../../base/index.ts'
import type { SqlStatement } from '../../../sql/index.ts'
import { badRequest } from '../../http/index.ts'
import type { RequestContext } from '../context.ts'
import { LARGE_BODY_LENGTH } from '../defaults.ts'
import { parseStatements, textStatement } from '../statements.ts'
import { parseLargeBody } from './large-body.ts'

/** Approximate memory overhead per statement, including its parameter lists, and per parameter. */
const STATEMENT_BYTES = 256
const PARAMETER_BYTES = 32

/**
 * Decodes the body: as UTF-8, or as the Content-Type or a byte-order mark says. Throws a 400, or any error of
 * `body.read`.
 */
export async function readText(
  { body, contentType }: RequestContext<unknown>,
  bytesMax?: number,
): Promise<string> {
  const bytes = await body.read(bytesMax)
  const [, charset] = /;\s*charset="?([^\s;"]+)/i.exec(contentType) ?? []
  try {
    // rqlite ignores the charset, so its clients may declare any and still send UTF-8.
    const isMislabelled = charset !== undefined && !/^utf-?16/i.test(charset) && isUtf8(bytes)
    return decodeText(bytes, isMislabelled ? undefined : charset)
  } catch (error) {
    const isPacked = bytes[0] === 0x1f && bytes[1] === 0x8b
    throw badRequest(`invalid JSON body: ${isPacked ? 'it is compressed (gzip)' : errorMessage(error)}`)
  }
}

/**
 * Parses a body as JSON statements or, for `text/plain`, as a single SQL statement. A `text/plain` body that starts
 * like JSON is still parsed as JSON, because `fetch` uses that type by default, and SQL never starts that way. Throws a
 * 400, or a 503 if the memory budget shared by all requests is exhausted.
 */
export async function parseBody(
  { body, contentType }: RequestContext<unknown>,
  text: string,
): Promise<SqlStatement[]> {
  if (/^text\/plain/i.test(contentType) && !/^\s*[[{"]/.test(text)) {
    if (text === '') throw badRequest('no statements')
    return [textStatement(text)]
  }
  // A large body is parsed incrementally, so that it does not block the thread.
  const isLarge = text.length > LARGE_BODY_LENGTH
  const statements = isLarge ? await parseLargeBody(text) : parseStatements(text)
  let parameters = 0
  for (const { positional, named } of statements) {
    parameters += positional.length
    for (const _ in named) parameters++
  }
  body.holdAtLeast(statements.length * STATEMENT_BYTES + parameters * PARAMETER_BYTES)
  return statements
}
