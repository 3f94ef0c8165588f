import type { LocalReplica } from 'debros/client'
import { Trash2 } from 'lucide-react'
import { createPortal } from 'react-dom'
import { auth, setUser } from '../session.ts'
import { Form, IconButton } from './parts.tsx'

export function DeleteAccount({ replica }: { replica: LocalReplica }) {
  async function deleteAccount(fields: FormData) {
    // Without a password, Better Auth requires a sign-in within the last day.
    const password = String(fields.get('password')) || undefined
    const { error } = await auth.deleteUser({ password }).catch(() => ({ error: { message: undefined } }))
    if (error)
      throw new Error(
        error.message ?? 'The server did not confirm. Reload to see whether your account is gone.',
      )
    await replica.remove()
    setUser(null)
  }
  return (
    <>
      <IconButton icon={Trash2} label="Delete account" popoverTarget="account" />
      {createPortal(
        <div id="account" popover="auto">
          <Form className="panel" onSave={deleteAccount}>
            <h2>Delete your account?</h2>
            <p>Your teams pass to another member. Teams without one are deleted, with their tasks.</p>
            <input
              name="password"
              type="password"
              aria-label="Confirm with your password"
              placeholder="Your password, if you have one"
            />
            <button type="submit" className="primary">
              Delete for good
            </button>
          </Form>
        </div>,
        document.body,
      )}
    </>
  )
}
