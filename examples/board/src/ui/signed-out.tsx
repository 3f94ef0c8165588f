import type { LocalReplica } from 'debros/client'
import { useEffect, useState } from 'react'
import { isDeleted, setUser, type User } from '../session.ts'
import { askToDiscard, forget, hasUnsaved } from './account.tsx'
import { Notice } from './notice.tsx'
import { SignIn } from './sign-in.tsx'

/** The session has ended. The user's data leaves the device, unless it has changes that a sign-in can still save. */
export function SignedOut({ replica, user }: { replica: LocalReplica; user: User }) {
  const [isKept, setKept] = useState(false)
  useEffect(() => {
    if (hasUnsaved(replica)) isDeleted(user).then((isGone) => (isGone ? forget(replica) : setKept(true)))
    else forget(replica)
  }, [replica, user])
  async function resume(next: User) {
    if (next.id !== user.id) await replica.remove() // a new account has the address, so the old one is deleted
    sessionStorage.setItem('resumedAt', String(Date.now()))
    setUser(next)
  }
  const discard = (
    <button type="button" onClick={() => askToDiscard(() => forget(replica))}>
      Discard changes
    </button>
  )
  return isKept ? (
    <SignIn onlyEmail={user.email} onSignIn={resume}>
      <Notice actions={discard}>You were signed out with unsaved changes. Sign in to keep them.</Notice>
    </SignIn>
  ) : (
    <main className="welcome" />
  )
}
