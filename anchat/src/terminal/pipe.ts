/** The chat in a pipe: each line of the input is a message or a command, and each message a line of the output. */
import process from 'node:process'
import { createInterface } from 'node:readline'
import { checkRoomName, isCommand } from '../core/commands.ts'
import type { Line } from '../core/lines.ts'
import { Session, type SessionInit } from '../core/session.ts'
import { harmlessLine } from '../core/text.ts'
import { lineToText } from './style.ts'

export interface PipeInit extends Pick<SessionInit, 'client' | 'wallet' | 'nick' | 'defaultNick'> {
  readonly room: string | undefined
  readonly isJson: boolean
  readonly onSession: (session: Session) => void
}

/** It stores no outbox: the caller may repeat what is reported as failed, so that must not be sent later as well. */
export async function chatInPipe({ room, isJson, onSession, ...init }: PipeInit): Promise<void> {
  const onLine = (line: Line): void => {
    const style = { hasColors: false, columns: undefined, current: session.current.name }
    if (isJson) process.stdout.write(`${JSON.stringify(line)}\n`)
    else if (line.kind === 'error') process.stderr.write(`${line.text}\n`)
    else if (line.kind !== 'divider')
      process.stdout.write(`${lineToText(line, { ...style, titleOf: (name) => session.titleOf(name) })}\n`)
  }
  const session: Session = new Session({ ...init, display: 'pipe', onLine })
  onSession(session)
  await session.start()
  if (room !== undefined && !(await session.join(checkRoomName(room), { mayCreate: true })))
    throw new Error(`cannot enter ${room}`)
  await sendInput(session)
  await session.stop()
}

async function sendInput(session: Session): Promise<void> {
  for await (const text of createInterface({ input: process.stdin })) {
    const { exitCode } = process
    process.exitCode = 1 // until this line is sent
    const outcome = await session.type(text)
    if (outcome !== 'failed') process.exitCode = exitCode
    if (outcome === 'quit') return
    if (outcome === 'done') continue
    process.stderr.write(`failed input: ${harmlessLine(text)}\n`)
    if (!isCommand(text)) continue
    process.stderr.write('the remaining input was skipped, because it could reach the wrong people\n')
    return
  }
}
