/**
 * Parses the statements of a large request body incrementally. `JSON.parse` would block the main thread, and so
 * heartbeats, for half a second to many seconds per 50 MB, and use many times the body's size in memory. Here, values
 * are converted as they are read, and nothing else is kept.
 *
 * Results and errors match those of `parseStatements`, except for extremely deep nesting.
 */
import { setImmediate } from 'node:timers/promises'
import { JsonFault, JsonReader } from '../../../base/index.ts'
import type { SqlParameter, SqlStatement } from '../../../sql/index.ts'
import { badRequest, HttpError } from '../../http/index.ts'
import { BODY_PARAMETERS_MAX, BODY_STATEMENTS_MAX, NAMED_PARAMETER_WEIGHT } from '../defaults.ts'
import { hexBlob, inStatement, invalidJson, NO_ARRAY, NO_STATEMENT, toNumber } from '../statements.ts'

/** Characters to parse between yields to the event loop. This many take a few milliseconds. */
const SLICE_LENGTH = 128 * 1024

const LITERALS: Readonly<Record<string, SqlParameter>> = { true: true, false: false, null: null }

/**
 * Parses a large body. Rejects with a 400 or 413. Invalid JSON or an exceeded limit fails immediately, whereas an
 * invalid statement is reported only once the whole body has proved to be valid JSON.
 */
export async function parseLargeBody(text: string): Promise<SqlStatement[]> {
  const steps = new LargeBody(text).read()
  try {
    for (;;) {
      const step = steps.next()
      if (step.done) return step.value
      await setImmediate()
    }
  } catch (error) {
    throw error instanceof JsonFault ? invalidJson(text, error) : error
  }
}

class LargeBody {
  readonly #json: JsonReader
  readonly #statements: SqlStatement[] = []
  #parameters = 0
  /** The first error in the statements. It is only reported if the rest is valid JSON. */
  #refusal: HttpError | undefined

  constructor(text: string) {
    this.#json = new JsonReader(text, SLICE_LENGTH)
  }

  /** Parses the statements, yielding periodically so that the caller can let the event loop run. */
  *read(): Generator<undefined, SqlStatement[]> {
    const statements = this.#statements
    if (this.#json.peek() !== '[') {
      yield* this.#json.skipAll()
      throw badRequest(NO_ARRAY)
    }
    for (let more = this.#json.enter(']'); more; more = this.#json.next(']')) {
      if (this.#json.isDue) yield
      const statement = yield* this.#statement()
      if (statements.length >= BODY_STATEMENTS_MAX) throw tooMany('statements', BODY_STATEMENTS_MAX)
      statements.push(statement)
    }
    if (statements.length === 0) throw badRequest('no statements')
    if (this.#refusal !== undefined) throw this.#refusal
    return statements
  }

  *#statement(): Generator<undefined, SqlStatement> {
    const positional: SqlParameter[] = []
    // Use a null prototype, so that a caller's parameter name such as `__proto__` is just an ordinary key.
    const named: Record<string, SqlParameter> = Object.create(null)
    const first = this.#json.peek()
    if (first === '"') return { sql: this.#json.string().toWellFormed(), positional, named }
    if (first !== '[') {
      yield* this.#skip(NO_STATEMENT)
      return { sql: '', positional, named }
    }
    let sql: string | undefined
    for (let more = this.#json.enter(']'); more; more = this.#json.next(']')) {
      if (this.#json.isDue) yield
      if (sql !== undefined) yield* this.#parameter(positional, named)
      else if (this.#json.peek() === '"') sql = this.#json.string().toWellFormed()
      else {
        yield* this.#skip(NO_STATEMENT)
        sql = ''
      }
    }
    if (sql === undefined) this.#refuse(NO_STATEMENT)
    return { sql: sql ?? '', positional, named }
  }

  *#parameter(positional: SqlParameter[], named: Record<string, SqlParameter>): Generator<undefined> {
    if (this.#json.peek() !== '{') {
      positional.push(yield* this.#value())
      return
    }
    for (let more = this.#json.enter('}'); more; more = this.#json.next('}')) {
      if (this.#json.isDue) yield
      const name = this.#json.key()
      named[name] = yield* this.#value(NAMED_PARAMETER_WEIGHT)
    }
  }

  *#value(weight = 1): Generator<undefined, SqlParameter> {
    this.#parameters += weight
    if (this.#parameters > BODY_PARAMETERS_MAX) throw tooMany('parameters', BODY_PARAMETERS_MAX)
    switch (this.#json.peek()) {
      case '"': {
        const text = this.#json.string()
        return hexBlob(text) ?? text.toWellFormed()
      }
      case '[':
        return yield* this.#blob()
      case '{':
        yield* this.#skip('unsupported type: object')
        return null
      default:
        return this.#scalar()
    }
  }

  *#blob(): Generator<undefined, Uint8Array> {
    const unsupported = 'unsupported type: array of anything but integers from 0 to 255'
    let bytes = new Uint8Array(256)
    let length = 0
    for (let more = this.#json.enter(']'); more; more = this.#json.next(']')) {
      if (this.#json.isDue) yield
      const byte = this.#json.isAtNumber ? Number(this.#json.number()) : Number.NaN
      if (Number.isNaN(byte)) yield* this.#skip(unsupported)
      else if (!Number.isInteger(byte) || byte < 0 || byte > 255) this.#refuse(unsupported)
      if (length === bytes.length) {
        const larger = new Uint8Array(2 * length)
        larger.set(bytes)
        bytes = larger
      }
      bytes[length++] = byte
    }
    return bytes.slice(0, length)
  }

  #scalar(): SqlParameter {
    if (!this.#json.isAtNumber) return LITERALS[this.#json.literal()] as SqlParameter // true, false or null
    const text = this.#json.number()
    try {
      return toNumber(text)
    } catch (error) {
      this.#refuse((error as HttpError).message) // `toNumber` only throws HttpError
      return null
    }
  }

  /** Records the error `refusal`, and skips the offending JSON value. */
  *#skip(refusal: string): Generator<undefined> {
    this.#refuse(refusal)
    yield* this.#json.skip()
  }

  /** Records the first error, with the index of the statement being parsed. */
  #refuse(refusal: string): void {
    this.#refusal ??= badRequest(inStatement(refusal, this.#statements.length))
  }
}

function tooMany(what: string, limit: number): HttpError {
  return new HttpError(413, `the ${what} of one request exceed the limit of ${limit}`)
}
