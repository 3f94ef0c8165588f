import type { LocalReplica } from 'debros/client'
import { LogOut, Trash2 } from 'lucide-react'
import { removeLocal } from '../data.ts'
import { confirmed, explain, UserError } from '../errors.ts'
import { auth, endSession, setUser, type User } from '../session.ts'
import { Avatar, IconButton } from './parts.tsx'
import { ask } from './question.tsx'

/** The user's data on this device. `replica` is missing if it cannot be opened. */
export type Local = { user: User; replica?: LocalReplica }

/** Rejected writes count, because they hold the only copy of what was typed. A replica that is not open may have both. */
export const mayHaveUnsaved = ({ replica }: Local): boolean =>
  !replica || replica.status.waiting + replica.status.refused > 0

/** Removes the user's data from this device, including unsaved changes. Only then is the user replaced with `next`. */
export async function forget({ user, replica }: Local, next: User | null = null): Promise<void> {
  await (replica?.remove() ?? removeLocal(user)).catch((cause) => {
    const advice = 'Close its other tabs and reload, or clear this site’s data in your browser’s settings.'
    throw new UserError(`The app could not remove your boards from this device. ${advice}`, { cause })
  })
  setUser(next)
}

export function askToDiscard({ replica }: Local, onConfirm: () => Promise<void>): void {
  const body = <p>Some of your changes {replica ? 'exist' : 'may exist'} only on this device.</p>
  ask({ title: 'Discard unsaved changes?', body, action: 'Discard', onConfirm })
}

/** Needs the server, because a page cannot delete an HttpOnly cookie: the device's next user would inherit the session. */
export function signOut(local: Local): void {
  const revoke = () =>
    confirmed(
      auth.signOut(),
      'The server did not confirm, so you may still be signed in. Try again.',
      'You are offline, so you are still signed in. Go online, or clear this site’s data in your browser’s settings.',
    )
  async function leave() {
    await revoke()
    if (mayHaveUnsaved(local))
      endSession() // changes were made meanwhile
    else await forget(local)
  }
  function offerRetry(error: unknown) {
    ask({ title: 'Sign out', body: <p>{explain(error)}</p>, action: 'Try again', onConfirm: leave })
  }
  if (mayHaveUnsaved(local)) askToDiscard(local, () => revoke().then(() => forget(local)))
  else leave().catch(offerRetry)
}

export function Account({ replica, user }: Required<Local>) {
  async function deleteAccount(fields: FormData) {
    const password = String(fields.get('password')) || undefined
    const unconfirmed = 'The server did not confirm. Reload to see whether your account is gone.'
    await confirmed(auth.deleteUser({ password }), unconfirmed)
    await forget({ replica, user })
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
      <IconButton icon={LogOut} label="Sign out" onClick={() => signOut({ replica, user })} />
    </footer>
  )
}
