import type { LocalReplica } from 'debros/client'
import { LogOut, Trash2 } from 'lucide-react'
import { confirmed } from '../errors.ts'
import { auth, setUser, type User } from '../session.ts'
import { Avatar, IconButton } from './parts.tsx'
import { ask } from './question.tsx'

/** Rejected writes count, because they hold the only copy of what was typed. */
export const hasUnsaved = ({ status }: LocalReplica): boolean => status.waiting + status.refused > 0

/** Removes the user's data from this device, including unsaved changes. */
export async function forget(replica: LocalReplica): Promise<void> {
  await replica.remove()
  setUser(null)
}

export function askToDiscard(onConfirm: () => Promise<void>): void {
  const body = <p>Some of your changes exist only on this device.</p>
  ask({ title: 'Discard unsaved changes?', body, action: 'Discard', onConfirm })
}

export function Account({ replica, user }: { replica: LocalReplica; user: User }) {
  async function signOut() {
    await confirmed(auth.signOut(), 'The server did not confirm, so you may still be signed in. Try again.')
    await forget(replica)
  }
  async function deleteAccount(fields: FormData) {
    const password = String(fields.get('password')) || undefined
    const unconfirmed = 'The server did not confirm. Reload to see whether your account is gone.'
    await confirmed(auth.deleteUser({ password }), unconfirmed)
    await forget(replica)
  }
  function askToDelete() {
    const body = (
      <>
        <p>Your teams pass to another member. Teams without one are deleted, with their tasks.</p>
        <input
          name="password"
          type="password"
          aria-label="Confirm with your password"
          placeholder="Your password, if you have one"
        />
      </>
    )
    ask({ title: 'Delete your account?', body, action: 'Delete for good', onConfirm: deleteAccount })
  }
  return (
    <footer>
      <Avatar name={user.email} /> <span className="clip">{user.email}</span>
      <IconButton icon={Trash2} label="Delete account" onClick={askToDelete} />
      <IconButton
        icon={LogOut}
        label="Sign out"
        onClick={() => (hasUnsaved(replica) ? askToDiscard(signOut) : signOut())}
      />
    </footer>
  )
}
