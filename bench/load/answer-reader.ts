/** Finds the end of an HTTP response, and checks its content. */

const HEAD_END = Buffer.from('\r\n\r\n')
const LAST_CHUNK = Buffer.from('\r\n0\r\n\r\n')
const OK = Buffer.from('HTTP/1.1 200')
const ERROR = Buffer.from('"error"')
const CLOSE = Buffer.from('onnection: close\r\n')
const CONTENT_LENGTH = Buffer.from('ontent-')

/** `undefined` while the response is incomplete; '' for a success; otherwise the problem. */
export type Verdict = string | undefined

export class AnswerReader {
  #parts: Buffer[] = []
  /** The last response said that the server closes the connection. */
  wasLast = false
  /** The last complete response. It may share memory with the bytes that were taken. */
  last: Buffer = Buffer.alloc(0)

  /** Takes received bytes. They are not kept if they complete the response. */
  take(bytes: Buffer): Verdict {
    const all = this.#parts.length === 0 ? bytes : Buffer.concat([...this.#parts, bytes])
    if (!isComplete(all)) {
      this.#parts = [this.#parts.length === 0 ? Buffer.from(bytes) : all]
      return undefined
    }
    this.#parts = []
    this.last = all
    this.wasLast = all.includes(CLOSE)
    return judge(all)
  }

  reset(): void {
    this.#parts = []
  }
}

/** The body of a complete response in ASCII. */
export function bodyOf(answer: Buffer): string {
  const headEnd = answer.indexOf(HEAD_END)
  const body = answer.toString('latin1', headEnd + HEAD_END.length)
  if (contentLength(answer, headEnd) !== undefined) return body
  // JSON has no CRLF, so every other line is the size of a chunk.
  return body
    .split('\r\n')
    .filter((_, i) => i % 2 === 1)
    .join('')
}

function isComplete(answer: Buffer): boolean {
  const headEnd = answer.indexOf(HEAD_END)
  if (headEnd < 0) return false
  const length = contentLength(answer, headEnd)
  if (length !== undefined) return answer.length >= headEnd + HEAD_END.length + length
  return answer.subarray(-LAST_CHUNK.length).equals(LAST_CHUNK)
}

function contentLength(answer: Buffer, headEnd: number): number | undefined {
  for (let at = answer.indexOf(CONTENT_LENGTH); at >= 0 && at < headEnd; ) {
    const line = answer.toString('latin1', at, Math.min(at + 40, headEnd))
    const found = /^ontent-[Ll]ength: *(\d+)/.exec(line)
    if (found !== null) return Number(found[1])
    at = answer.indexOf(CONTENT_LENGTH, at + 1)
  }
  return undefined
}

function judge(answer: Buffer): string {
  if (!answer.subarray(0, OK.length).equals(OK)) return `HTTP ${answer.toString('latin1', 9, 12)}`
  return answer.includes(ERROR) ? 'an error in a 200' : ''
}
