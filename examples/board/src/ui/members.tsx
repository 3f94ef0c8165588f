import { LogOut, UserMinus, Users, X } from 'lucide-react'
import { useRef } from 'react'
import type { Data } from '../data.ts'
import { UserError } from '../errors.ts'
import type { Team } from '../schema.ts'
import type { User } from '../session.ts'
import { Form, textOf } from './form.tsx'
import { Avatar, IconButton } from './parts.tsx'
import { ask } from './question.tsx'

export function Members({ data, team, user }: { data: Data; team: Team; user: User }) {
  const dialog = useRef<HTMLDialogElement>(null)
  const members = data.members.rows.filter((member) => member.team === team.id)
  const isOwner = team.owner === user.id
  const close = () => dialog.current?.close()
  async function invite(fields: FormData) {
    const email = textOf(fields, 'email').toLowerCase()
    if (members.some((member) => member.email === email))
      throw new UserError(`${email} is already on the list.`)
    await data.invite(team, email)
  }
  const remove = (email: string) =>
    ask({
      title: `Remove ${email}?`,
      body: <p>They lose access to “{team.name}”. Their tasks stay.</p>,
      action: 'Remove',
      onConfirm: () => data.removeMember(team, email),
    })
  const leave = () =>
    ask({
      title: `Leave “${team.name}”?`,
      body: <p>To return, you need a new invitation.</p>,
      action: 'Leave',
      onConfirm: () => data.leave(team),
    })
  return (
    <div className="members">
      <div className="faces">
        {members
          .filter(({ person }) => person)
          .slice(0, 6)
          .map(({ email }) => (
            <Avatar key={email} name={email} />
          ))}
      </div>
      <button type="button" className="primary" onClick={() => dialog.current?.showModal()}>
        <Users /> Members
      </button>
      {/* biome-ignore lint/a11y/useKeyWithClickEvents: this is a click on the backdrop, and Escape does the same */}
      <dialog
        ref={dialog}
        aria-label="Members"
        onClick={({ target }) => target === dialog.current && close()}
      >
        <div className="panel">
          <div className="row">
            <h2 className="clip">Members</h2>
            <IconButton icon={X} label="Close" onClick={close} />
          </div>
          {members.map(({ email, person }) => (
            <div className="row" key={email}>
              <Avatar name={email} /> <span className="clip">{email}</span>
              {!person && <small>Invited</small>}
              {isOwner && person !== user.id && (
                <IconButton icon={UserMinus} label={`Remove ${email}`} onClick={() => remove(email)} />
              )}
              {!isOwner && person === user.id && (
                <IconButton icon={LogOut} label="Leave team" onClick={leave} />
              )}
            </div>
          ))}
          {isOwner && (
            <Form className="row" isRepeated onSave={invite}>
              <input
                name="email"
                type="email"
                aria-label="Email to invite"
                placeholder="name@example.org"
                required
              />
              <button type="submit" className="primary">
                Invite
              </button>
            </Form>
          )}
          <small>
            {isOwner
              ? 'They will see the invitation when they sign in.'
              : 'Only the owner can invite people.'}
          </small>
        </div>
      </dialog>
    </div>
  )
}
