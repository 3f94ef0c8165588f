/** Formats lines for a terminal. */

import type { Line } from '../core/lines.ts'
import type { Person } from '../core/names.ts'
import { widthOf } from '../core/text.ts'

/** Readable on light and dark backgrounds. */
const COLORS = [31, 32, 33, 34, 35, 36, 91, 92, 94, 95]
const DIM = 2
const BOLD = 1
const RED = 31
const TIME_LENGTH = 5

export interface StyleInit {
  readonly hasColors: boolean
  /** Undefined: lines are not wrapped. */
  readonly columns: number | undefined
  /** The current room, whose name is not shown. */
  readonly current: string | undefined
  readonly titleOf: (room: string) => string
}

export function lineToText(line: Line, init: StyleInit): string {
  const { hasColors, columns, current } = init
  const paint = (text: string, ...codes: readonly number[]): string =>
    hasColors && text !== '' ? `\x1b[${codes.join(';')}m${text}\x1b[0m` : text
  const { kind, room, from, text } = line
  if (kind === 'divider') return paint(`── ${text} ──`, DIM)
  if (kind === 'notice') return paint(text, DIM)
  if (kind === 'error') return paint(text, RED)
  const time = timeOf(line.timeMs)
  const place = room === undefined || room === current ? '' : `${init.titleOf(room)} `
  const name = from === undefined ? '' : from.name || from.tag
  const tag = from === undefined || from.name === '' ? '' : `·${from.tag}`
  const start = kind === 'message' ? '' : kind === 'action' ? '* ' : '– '
  const indent = widthOf(`${time} ${place}${start}${name}${tag} `)
  const body = wrap(text, columns, indent)
  const styled = `${paint(name, BOLD, colorOf(from))}${paint(tag, DIM)}`
  return `${paint(time, DIM)} ${paint(place, DIM)}${start}${styled} ${kind === 'event' ? paint(body, DIM) : body}`
}

function colorOf(from: Person | undefined): number {
  const sum = [...(from?.address ?? '')].reduce((all, letter) => all * 31 + letter.charCodeAt(0), 7)
  return COLORS[sum % COLORS.length] ?? 0
}

export function timeOf(timeMs: number): string {
  const time = new Date(timeMs)
  if (Number.isNaN(time.getTime())) return '--:--'
  const clock = time.toTimeString().slice(0, TIME_LENGTH)
  const isToday = time.toDateString() === new Date().toDateString()
  return isToday ? clock : `${time.toISOString().slice(0, 10)} ${clock}`
}

/** Continuation lines are indented, so that nobody can write a line that looks like somebody else's. */
function wrap(text: string, columns: number | undefined, indent: number): string {
  const space = ' '.repeat(Math.min(indent, 40))
  const room = columns === undefined ? Number.POSITIVE_INFINITY : Math.max(20, columns - space.length - 1)
  return text
    .replaceAll('\t', columns === undefined ? '\t' : '    ')
    .split('\n')
    .flatMap((line) => wrapLine(line, room))
    .join(`\n${space}`)
}

function wrapLine(text: string, room: number): readonly string[] {
  const lines: string[] = []
  let line = ''
  for (const word of text.split(/(?<= )/)) {
    if (line !== '' && widthOf(line + word.trimEnd()) > room) {
      lines.push(line.trimEnd())
      line = ''
    }
    line += word
  }
  return [...lines, line]
}
