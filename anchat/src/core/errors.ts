export type ChatErrorCode =
  | 'WALLET_INVALID'
  | 'NOT_SET_UP'
  /** The room does not exist, or this wallet may not enter it. */
  | 'ROOM_UNKNOWN'
  | 'ROOM_EXISTS'
  | 'ROOM_INVALID'
  | 'NOT_ALLOWED'
  | 'USER_UNKNOWN'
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
