import { emailOTPClient, jwtClient } from 'better-auth/client/plugins'
import { createAuthClient } from 'better-auth/react'
import { namespace } from '../debros.json'

export type User = { id: string; email: string }
const timeout = 10_000 // on a connection to a lost machine, a request would wait for minutes
export const auth = createAuthClient({ plugins: [emailOTPClient(), jwtClient()], fetchOptions: { timeout } })
/** Remembered so that the app opens offline. The credential is an HttpOnly cookie. */
export const user: User | null = JSON.parse(localStorage.getItem('user') ?? 'null')
addEventListener('storage', ({ key }) => key === 'user' && location.reload())

export function setUser(next: User | null): void {
  localStorage.setItem('user', JSON.stringify(next && { id: `${namespace}:${next.id}`, email: next.email }))
  location.reload()
}

let endSession: () => void
/** Resolves when the session has expired or was revoked, for example with its account. */
export const sessionEnded = new Promise<void>((resolve) => {
  endSession = resolve
})

export async function getAccessToken(): Promise<string | undefined> {
  const { data, error } = await auth.token()
  // Better Auth also answers 401 while its database is down. Only getSession tells the two apart.
  const session = error?.status === 401 && (await auth.getSession())
  if (session && !session.data && !session.error) endSession()
  return data?.token
}
