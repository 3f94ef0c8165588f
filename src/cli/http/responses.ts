/** Reads responses: text of limited size, JSON with exact numbers, results of statements, and errors. */
import { DebrosError, NumberText, parseJson } from '../../base/index.ts'
import { visible } from '../terminal/display.ts'
import type { ResultRows } from '../terminal/rows.ts'
import type { Endpoint, EndpointCall, NodeResponse } from './endpoint.ts'

/** The maximum size of a response to display, because the shell holds it in memory. */
const RESPONSE_BYTES_MAX = 256 * 1024 * 1024
/** How much of a server's message is shown. */
const MESSAGE_CHARS_MAX = 2_000

export async function responseText(response: NodeResponse): Promise<string> {
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of response.body) {
    size += chunk.length
    if (size > RESPONSE_BYTES_MAX) {
      response.discard()
      throw new DebrosError(
        'SHELL_ANSWER_TOO_LARGE',
        `the response exceeds ${RESPONSE_BYTES_MAX / 1024 / 1024} MiB; use LIMIT to return fewer rows`,
        { outcome: 'applied' },
      )
    }
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString('utf8')
}

/**
 * Returns the text of a successful response. Otherwise throws `SHELL_REQUEST_FAILED` with the server's
 * message.
 */
export async function askText(endpoint: Endpoint, call: EndpointCall): Promise<string> {
  return await responseText(await succeeded(await endpoint.call(call)))
}

/** Like {@link askText}, for JSON. Numbers that a double cannot represent are kept as text. */
export async function askJson(endpoint: Endpoint, call: EndpointCall): Promise<unknown> {
  return await readJson(await endpoint.call(call))
}

/** Describes the data that the node says a backup omits. Undefined if nothing is omitted, or the server is rqlite. */
export function describeLeftOut({ headers }: Pick<NodeResponse, 'headers'>): string | undefined {
  const leftOut = headers['x-debros-left-out']
  return leftOut === undefined ? undefined : `not in the backup: ${visible(String(leftOut))}`
}

/** Parses the body of a successful response as JSON, and throws for an error response. */
export async function readJson(response: NodeResponse): Promise<unknown> {
  const text = await responseText(await succeeded(response))
  try {
    return parseJson(text)
  } catch (cause) {
    throw invalidResponse('the response is not valid JSON', cause)
  }
}

export async function succeeded(
  response: NodeResponse,
  accepted: readonly number[] = [200],
): Promise<NodeResponse> {
  if (accepted.includes(response.status)) return response
  if (response.status === 401) {
    response.discard()
    const { permission } = response
    const next = `: this needs a user with the permission ${permission}; give one with --user-file or DEBROS_USER`
    throw requestRejected(permission === undefined ? 'unauthorized' : `unauthorized${next}`)
  }
  const text = (await responseText(response)).trim().slice(0, MESSAGE_CHARS_MAX)
  const isRejected = response.status >= 400 && response.status < 500 && response.status !== 408
  throw (isRejected ? requestRejected : requestFailed)(
    `server responded with ${response.statusLine}${text === '' ? '' : `: ${text}`}`,
  )
}

/** The error for a request that has changed nothing. */
export function requestRejected(message: string): DebrosError {
  return new DebrosError('SHELL_REQUEST_REJECTED', message)
}

/** The error for a request that failed, perhaps after it was applied. */
export function requestFailed(message: string): DebrosError {
  return new DebrosError('SHELL_REQUEST_FAILED', message, { outcome: 'unknown' })
}

/** The error for a malformed response. */
export function invalidResponse(message: string, cause?: unknown): DebrosError {
  return new DebrosError('SHELL_ANSWER_INVALID', message, { outcome: 'unknown', cause })
}

/** Returns the value if it is a JSON object, and otherwise an empty object. */
export function asObject(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
    ? (value as Record<string, unknown>) // safe: callers only look up keys
    : {}
}

export function asArray(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : []
}

/** The result of one statement. */
export type ShellResult =
  | { readonly kind: 'error'; readonly message: string }
  | { readonly kind: 'rows'; readonly rows: ResultRows; readonly seconds: number }
  | {
      readonly kind: 'write'
      /** The number of rows affected, as a decimal string, because it may be too large for a double. */
      readonly rowsAffected: string
      readonly lastInsertId: string
      readonly seconds: number
    }

/** Extracts the per-statement results from a response. Throws if the request failed as a whole. */
export function resultsOf(document: unknown): readonly unknown[] {
  const { error, results } = asObject(document)
  if (typeof error === 'string' && error !== '') throw requestFailed(error)
  return asArray(results)
}

export function parseResult(value: unknown): ShellResult {
  const result = asObject(value)
  if (typeof result.error === 'string' && result.error !== '') return { kind: 'error', message: result.error }
  const seconds = Number(numberText(result.time))
  if (result.columns !== undefined || result.types !== undefined || result.values !== undefined) {
    const columns = asArray(result.columns).map(String)
    return { kind: 'rows', rows: { columns, rows: asArray(result.values).map(asArray) }, seconds }
  }
  return {
    kind: 'write',
    rowsAffected: numberText(result.rows_affected),
    lastInsertId: numberText(result.last_insert_id),
    seconds,
  }
}

/** The digits of a JSON number; `0` for anything else. */
export function numberText(value: unknown): string {
  if (value instanceof NumberText) return value.text
  return typeof value === 'number' ? String(value) : '0'
}
