/** The chat on a terminal's screen. It takes input before there is a connection. */
import { join } from 'node:path'
import process from 'node:process'
import { COMMANDS, checkRoomName } from '../core/commands.ts'
import { errorText } from '../core/errors.ts'
import type { Line } from '../core/lines.ts'
import { textOf } from '../core/names.ts'
import { inputOf } from '../core/outbox.ts'
import { isPassing, persist } from '../core/retry.ts'
import { Session, type SessionInit } from '../core/session.ts'
import { harmless } from '../core/text.ts'
import { fileStore } from './file-store.ts'
import { inputHandler } from './input.ts'
import { Screen } from './screen.ts'
import { lineToText } from './style.ts'
import { home } from './wallet-file.ts'

const RETRY_MS = 2_000

export interface InteractiveInit extends Pick<SessionInit, 'client' | 'wallet' | 'nick' | 'defaultNick'> {
  readonly room: string | undefined
  readonly welcome: string
  /** Runs once there is a connection, before the session starts. */
  readonly prepare: (print: (text: string) => void) => Promise<void>
  readonly onSession: (session: Session) => void
}

export async function chatOnScreen({
  room,
  welcome,
  prepare,
  onSession,
  ...init
}: InteractiveInit): Promise<void> {
  const name = room === undefined ? undefined : checkRoomName(room)
  const hasColors = !process.env.NO_COLOR && process.env.TERM !== 'dumb'
  const onLine = (line: Line): void => {
    const style = { hasColors, columns: process.stdout.columns, current: session.current.name }
    screen.print(lineToText(line, { ...style, titleOf: (one) => session.titleOf(one) }))
  }
  const session: Session = new Session({
    ...init,
    display: 'screen',
    store: fileStore(join(home(), init.wallet.address)),
    isTyping: () => screen.isTyping,
    onLine,
    onChange: () => screen.draw(),
  })
  onSession(session)
  const ended = Promise.withResolvers<void>()
  const screen: Screen = new Screen({
    prompt: () => promptOf(session, hasColors),
    complete: (line) => completionsOf(session, line),
    onInput: inputHandler(session, () => screen),
    onClose: ended.resolve,
  })
  const listWaiting = (state: string): void => {
    for (const post of session.outbox.posts)
      screen.print(
        `${post.failure ? 'Not sent to' : state} ${session.titleOf(post.room)}: ${harmless(inputOf(post))}`,
      )
  }
  const me = textOf(session.names.person(init.wallet.address))
  screen.print(
    `${welcome}You are ${me}. /list shows the rooms, /create ROOM makes one, /help shows the rest.`,
  )
  session.reload() // prints and removes what has failed
  listWaiting('Sending to')
  // Otherwise the user would write into the room of the last session.
  if (name !== undefined) session.join(name, { mayCreate: true }).catch(ended.reject)

  const closing = new AbortController()
  let isExplained = false
  const attempt = async (): Promise<void> => {
    try {
      await prepare((text) => screen.print(text))
      await session.start()
    } catch (error) {
      if (isPassing(error) && !isExplained) screen.print(`Waiting for the network: ${errorText(error)}`)
      isExplained = true
      throw error
    }
  }
  persist(attempt, { signal: closing.signal, pauseMs: RETRY_MS, totalMs: Number.POSITIVE_INFINITY }).catch(
    ended.reject,
  )
  try {
    await ended.promise
  } finally {
    closing.abort()
    screen.close()
    await session.stop()
    listWaiting('The next start sends this to')
  }
}

function promptOf({ rooms, outbox, status, current }: Session, hasColors: boolean): string {
  const notes = [
    ...(status === 'connected' ? [] : [status]),
    ...rooms.filter(({ unread }) => unread > 0).map(({ title, unread }) => `${title} ${unread}`),
    ...(outbox.posts.length > 0 ? [`sending ${outbox.posts.length}`] : []),
  ]
  const text = `${notes.length === 0 ? '' : `[${notes.join(', ')}] `}${current.title} › `
  return hasColors ? `\x1b[1m${text}\x1b[0m` : text
}

function completionsOf(session: Session, line: string): readonly string[] {
  const commands = COMMANDS.map(([usage]) => usage.split(' ')[0] ?? '')
  if (/^\/\S*$/.test(line)) return commands.filter((one) => one.startsWith(line)).map((one) => `${one} `)
  const [, start = '', word = ''] = /^(.*?)(\S*)$/s.exec(line) ?? []
  const words = line.startsWith('/join')
    ? session.rooms.flatMap(({ name, partner }) => (partner ? [] : name))
    : session.names.known.map((person) => person.name || person.tag)
  return words.filter((one) => word !== '' && one.startsWith(word)).map((one) => `${start}${one} `)
}
