import { LogOut, Users, X } from 'lucide-react'
import type { Data } from '../data.ts'
import type { User } from '../session.ts'
import { Avatar, Form, IconButton, run } from './parts.tsx'

type Props = { data: Data; team: string; user: User; isOwner: boolean }

export function Members({ data, team, user, isOwner }: Props) {
  const members = data.members.rows.filter((member) => member.team === team)
  async function invite(fields: FormData) {
    const email = String(fields.get('email'))
    if (members.some((member) => member.email === email.toLowerCase()))
      throw new Error(`${email} is already on the list.`)
    await data.invite(team, email)
  }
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
      <button type="button" className="primary" popoverTarget="members">
        <Users /> Members
      </button>
      <div id="members" popover="auto">
        <div className="panel">
          <h2>Members</h2>
          {members.map(({ email, person }) => (
            <div className="row" key={email}>
              <Avatar name={email} /> <span className="clip">{email}</span>
              {!person && <small>Invited</small>}
              {isOwner !== (person === user.id) && (
                <IconButton
                  icon={isOwner ? X : LogOut}
                  label={isOwner ? `Remove ${email}` : 'Leave team'}
                  onClick={() => run(data.removeMember(team, email))}
                />
              )}
            </div>
          ))}
          {isOwner && (
            <Form className="row" onSave={invite}>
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
      </div>
    </div>
  )
}
