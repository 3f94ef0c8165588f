/** Makes a paste one piece of input. Otherwise each of its lines would be sent, or run as a command, at once. */
import type { Key } from 'node:readline'

/** Ask a terminal to mark pastes, and to stop. */
export const [MARK_PASTES, UNMARK_PASTES] = ['\x1b[?2004h', '\x1b[?2004l']
/** The input has one line, so these stand for line breaks and tabs. */
const [BREAK, TAB] = ['␤', '␉']

/** Returns a listener for `keypress` that passes keys on to `write`, and a paste as a single text. */
export function pasteJoiner(write: (text: string, key?: Key) => void): (text: string, key: Key) => void {
  let paste: string | undefined
  return (text, key) => {
    if (key.name === 'paste-start') paste = ''
    else if (paste === undefined) write(text, key)
    else if (key.name !== 'paste-end') paste += key.sequence
    else {
      write(toOneLine(paste))
      paste = undefined
    }
  }
}

export function toOneLine(text: string): string {
  return text.replace(/\r\n?|\n/g, BREAK).replaceAll('\t', TAB)
}

export function fromOneLine(line: string): string {
  return line.replaceAll(BREAK, '\n').replaceAll(TAB, '\t')
}
