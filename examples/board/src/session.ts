import { emailOTPClient, jwtClient } from 'better-auth/client/plugins'
import { createAuthClient } from 'better-auth/react'
import { namespace } from '../debros.json'

/** `id` is the user's `caller()`. A signed-out user is remembered while this device has their data. */
export type User = { id: string; email: string; isSignedOut?: boolean }
const timeout = 10_000 // on a connection to a lost machine, a request would wait for minutes
export const auth = createAuthClient({ plugins: [emailOTPClient(), jwtClient()], fetchOptions: { timeout } })
/** Remembered so that the app opens offline. The credential is an HttpOnly cookie. */
export const user: User | null = JSON.parse(localStorage.getItem('user') ?? 'null')
addEventListener('storage', ({ key }) => key === 'user' && location.reload())

/** When a signed-out user signed in again, if that caused this page load. Otherwise 0. */
export const resumedAt = Number(sessionStorage.getItem('resumedAt'))
sessionStorage.removeItem('resumedAt')

export const userOf = ({ id, email }: User): User => ({ id: `${namespace}:${id}`, email })

export function setUser(next: User | null): void {
  localStorage.setItem('user', JSON.stringify(next))
  document.body.hidden = true // until the reload, a replica that was just removed would show as an error
  location.reload()
}

/** True only if the server says so. An ended session alone proves nothing. */
export async function isDeleted({ id }: User): Promise<boolean> {
  try {
    const response = await fetch(`/api/account?caller=${id}`, { signal: AbortSignal.timeout(timeout) })
    return (await response.json()).isDeleted === true
  } catch {
    return false
  }
}

/** Keeps the user's data, and leaves it to `SignedOut` to remove it or to ask. */
export function endSession(): void {
  const isCurrent = localStorage.getItem('user') === JSON.stringify(user) // otherwise, a reload is under way
  if (user && isCurrent && !user.isSignedOut) setUser({ ...user, isSignedOut: true })
}

/** Also signs the user out if the session has expired or was revoked. */
export async function getAccessToken(): Promise<string | undefined> {
  const { data, error } = await auth.token()
  // Better Auth also answers 401 while its database is down. Only getSession tells the two apart.
  const session = error?.status === 401 && (await auth.getSession())
  if (session && !session.data && !session.error) endSession()
  return data?.token
}
