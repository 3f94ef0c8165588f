import { DebrosError } from 'debros/client'
import { harmlessLine } from './text.ts'

export type ChatErrorCode =
  | 'WALLET_INVALID'
  | 'NOT_SET_UP'
  /** The room does not exist, or this wallet may not enter it. */
  | 'ROOM_UNKNOWN'
  | 'ROOM_EXISTS'
  | 'ROOM_INVALID'
  | 'NOT_ALLOWED'
  | 'USER_UNKNOWN'
  | 'USER_AMBIGUOUS'
  | 'MESSAGE_TOO_LARGE'
  | 'COMMAND_INVALID'

/** An error that the user can avoid by doing something else. Nothing has happened. */
export class ChatError extends Error {
  readonly code: ChatErrorCode

  constructor(code: ChatErrorCode, message: string) {
    super(message)
    this.name = 'ChatError'
    this.code = code
  }
}

export function isUnauthorized(error: unknown): boolean {
  if (!(error instanceof DebrosError)) return false
  return /^(AUTH|NOT_AUTHORIZED)/.test(error.code) || error.sqlCode === 'denied'
}

export function errorText(error: unknown): string {
  return harmlessLine(error instanceof Error ? error.message : String(error))
}
