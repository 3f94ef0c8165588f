import { useEffect, useState } from 'react'
import { explain } from '../errors.ts'
import { isDeleted, setUser, type User } from '../session.ts'
import { askToDiscard, forget, type Local, mayHaveUnsaved } from './account.tsx'
import { Notice } from './notice.tsx'
import { SignIn } from './sign-in.tsx'

const UNOPENED =
  'You were signed out, and your boards on this device cannot be opened. They may have unsaved changes. Sign in to keep them.'

/** The session has ended. The user's data leaves the device, unless it may have changes that a sign-in can still save. */
export function SignedOut({ replica, user, error }: Local & { error?: Error }) {
  const local = { replica, user }
  const [reason, setReason] = useState('')
  useEffect(() => {
    async function settle() {
      if (!mayHaveUnsaved({ replica, user }) || (await isDeleted(user))) await forget({ replica, user })
      else setReason('You were signed out with unsaved changes. Sign in to keep them.')
    }
    if (replica) settle().catch((error) => setReason(explain(error)))
  }, [replica, user])
  async function resume(next: User) {
    if (next.id !== user.id) return await forget(local, next) // a new account has the address, so the old one is deleted
    sessionStorage.setItem('resumedAt', String(Date.now()))
    setUser(next)
  }
  const actions = (
    <>
      {!replica && (
        <button type="button" onClick={() => location.reload()}>
          Try again
        </button>
      )}
      <button type="button" onClick={() => askToDiscard(local, () => forget(local))}>
        {replica ? 'Discard changes' : 'Remove boards'}
      </button>
    </>
  )
  return reason || error ? (
    <SignIn onlyEmail={user.email} onSignIn={resume}>
      <Notice actions={actions}>
        {error ? UNOPENED : reason}
        {error && <small>{explain(error)}</small>}
      </Notice>
    </SignIn>
  ) : (
    <main className="welcome" />
  )
}
