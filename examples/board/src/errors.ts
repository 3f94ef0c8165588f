/** An error whose message is written for the user. */
export class UserError extends Error {}

/** By the error codes of Better Auth and debros. */
const MESSAGES: Record<string, string> = {
  INVALID_EMAIL: 'That is not an email address.',
  INVALID_EMAIL_OR_PASSWORD: 'The email address or the password is wrong.',
  INVALID_PASSWORD: 'The password is wrong.',
  PASSWORD_REQUIRED: 'Enter your password.',
  PASSWORD_TOO_LONG: 'The password is too long.',
  CREDENTIAL_ACCOUNT_NOT_FOUND: 'Your account has no password. Leave the field empty.',
  INVALID_OTP: 'The code is wrong. Check the newest email, or get a new code.',
  OTP_EXPIRED: 'The code has expired. Get a new one.',
  TOO_MANY_ATTEMPTS: 'That was too many wrong codes. Get a new one.',
  SESSION_EXPIRED: 'To do this, sign out and in again first.',
  UNAUTHORIZED: 'The server could not confirm that you are signed in. Reload, and try again.',
  REPLICA_STORAGE_FULL: 'This device is full. Free some space, and try again.',
  REPLICA_QUEUE_FULL: 'Too many changes are waiting to be sent. Go online first.',
  REPLICA_UNANSWERED: 'Another tab does not respond, so this may or may not have been saved. Close that tab.',
  REPLICA_NOT_COMPLETE: 'Your boards are not on this device yet. Go online, and reload.',
  WRITE_STALE: 'Not saved: somebody has just changed or deleted this. Have a look first.',
  WRITE_NOT_RETRYABLE: 'That change cannot be retried. Make it again.',
}

export function explain(error: unknown): string {
  if (error instanceof UserError) return error.message
  const { code, status, message } = Object(error)
  if (status === 429) return 'That was too many attempts. Wait a minute, and try again.'
  return MESSAGES[code] ?? `Something went wrong. ${message ?? ''}`
}

type AuthResponse<Data> = { data: Data | null; error: { status: number } | null }

/**
 * Returns the data of a Better Auth call, or throws. Without a clear response, the server may still have acted, so
 * `unconfirmed` must not claim that it did not.
 */
export async function confirmed<Data>(
  request: Promise<AuthResponse<Data>>,
  unconfirmed: string,
  offline = 'You are offline. Try again when you have a connection.',
): Promise<Data> {
  const wasOnline = navigator.onLine
  const { data, error } = await request.catch(() => {
    throw new UserError(wasOnline ? unconfirmed : offline)
  })
  if (error && error.status < 500) throw error
  if (!data) throw new UserError(unconfirmed)
  return data
}
