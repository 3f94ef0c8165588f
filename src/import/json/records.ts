/** Reads the objects of a JSON array or of NDJSON as a stream. Values stay as they are written, so no digit is lost. */
import { lineBreaksIn } from '../encoding.ts'
import { invalidCsv, shown } from '../findings.ts'

const RECORD_CHARS_MAX = 64 * 1024 * 1024
const BEGINS_AS_JSON =
  /^(?:\s|\/\/.*[\r\n]|\/\*[^*]*\*\/)*(?:\{\s*(?:\}|"(?:[^"\\\n]|\\.){0,1000}"\s*:)|\[\s*(?:[[{"\]]|-?[\d.]+\s*,))/
const FIRST_OF_SEVERAL_CELLS = /^[^\t\n]*[\]}]\t+[^\s,\]}]/
const NOTABLE = /["\\[\]{}]/g

export interface JsonRecord {
  readonly line: number
  /** Each key with its value's JSON, without spaces. */
  readonly members: readonly (readonly [key: string, json: string])[]
}

export function isJson(beginning: string): boolean {
  return BEGINS_AS_JSON.test(beginning) && !FIRST_OF_SEVERAL_CELLS.test(beginning)
}

export async function* jsonRecords(texts: AsyncIterable<string>): AsyncGenerator<JsonRecord> {
  const splitter = new Splitter()
  for await (const text of texts) yield* splitter.push(text)
  splitter.end()
}

/** What may come next outside a record. Without an array, objects simply follow each other. */
const GRAMMAR = {
  start: { '[': 'first', '{': 'lines' },
  lines: { '{': 'lines' },
  first: { '{': 'after', ']': 'closed' },
  after: { ',': 'next', ']': 'closed' },
  next: { '{': 'after' },
  closed: {},
} as const
type State = keyof typeof GRAMMAR

class Splitter {
  #state: State = 'start'
  #line = 1
  /** The open record, up to the current chunk. */
  #record = ''
  #depth = 0
  #isInString = false
  #isEscaped = false;

  *push(text: string): Generator<JsonRecord> {
    for (let at = 0; at < text.length; ) {
      if (this.#depth === 0 && !this.#opensRecord(text, at)) {
        at++
        continue
      }
      const end = this.#endOfRecord(text, at)
      this.#record += text.slice(at, end)
      at = end
      if (this.#record.length > RECORD_CHARS_MAX) throw this.#invalid('has a record of over 64 Mi characters')
      if (this.#depth === 0) yield this.#take()
    }
  }

  end(): void {
    if (this.#depth > 0) throw this.#invalid('begins a record that does not end')
    if (!['start', 'lines', 'closed'].includes(this.#state))
      throw this.#invalid('ends the file within its array')
  }

  #opensRecord(text: string, at: number): boolean {
    const character = text.charAt(at)
    if (character === '\n' || (character === '\r' && text[at + 1] !== '\n')) this.#line++
    if (/\s/.test(character)) return false
    const next = (GRAMMAR[this.#state] as Record<string, State>)[character]
    if (next === undefined) {
      const found = shown(text.slice(at, at + 20).replace(/[\r\n].*/s, ''))
      const what = /[-\d"[{tfn]/.test(character) ? `has ${found}` : `is not JSON at ${found}`
      throw this.#invalid(`${what}: the file must be an array of objects, or have one object on each line`)
    }
    this.#state = next
    return character === '{'
  }

  /** The position after the record, or the text's length. */
  #endOfRecord(text: string, from: number): number {
    NOTABLE.lastIndex = from + Number(this.#isEscaped)
    this.#isEscaped = false
    for (let found = NOTABLE.exec(text); found !== null; found = NOTABLE.exec(text)) {
      const [character] = found
      if (character === '"') this.#isInString = !this.#isInString
      else if (character === '\\') this.#isEscaped = NOTABLE.lastIndex++ === text.length
      else if (!this.#isInString) this.#depth += character === '{' || character === '[' ? 1 : -1
      if (this.#depth === 0) return NOTABLE.lastIndex
    }
    return text.length
  }

  #take(): JsonRecord {
    const [text, line] = [this.#record, this.#line]
    try {
      JSON.parse(text)
    } catch (error) {
      throw this.#invalid(`begins a record that is not JSON: ${Object(error).message}`)
    }
    this.#record = ''
    this.#line += lineBreaksIn(text)
    return { line, members: membersOf(text) }
  }

  #invalid(what: string): Error {
    return invalidCsv(`line ${this.#line} ${what}`)
  }
}

/** `object` is valid JSON. */
function membersOf(object: string): [string, string][] {
  const members: [string, string][] = []
  let [depth, key, value] = [0, '', '']
  for (let at = 1; at < object.length; ) {
    const character = object.charAt(at)
    const end = character === '"' ? endOfString(object, at) : at + 1
    if (depth === 0 && (character === ',' || character === '}')) {
      if (key !== '') members.push([JSON.parse(key), value])
      ;[key, value] = ['', '']
    } else if (depth === 0 && character === ':') [key, value] = [value, '']
    else if (character > ' ') value += object.slice(at, end)
    if (character === '{' || character === '[') depth++
    else if (character === '}' || character === ']') depth--
    at = end
  }
  return members
}

function endOfString(text: string, start: number): number {
  let at = start + 1
  while (text[at] !== '"') at += text[at] === '\\' ? 2 : 1
  return at + 1
}
