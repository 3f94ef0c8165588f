import type { LocalReplica } from 'debros/client'
import { LogOut, Plus, Users } from 'lucide-react'
import { useEffect, useState } from 'react'
import { useData, useLocal } from '../data.ts'
import { auth, sessionEnded, setUser, type User } from '../session.ts'
import { DeleteAccount } from './account.tsx'
import { Columns } from './columns.tsx'
import { Members } from './members.tsx'
import { Avatar, Form, IconButton, Logo, run } from './parts.tsx'
import { Problems, Status } from './sync.tsx'

export function App({ user }: { user: User }) {
  const { replica, error } = useLocal(user)
  useEffect(() => {
    if (!replica && !error) return
    void sessionEnded
      .then(() => (replica?.status.waiting === 0 ? replica.remove() : undefined)) // pending writes wait for the next sign-in
      .finally(() => setUser(null))
  }, [replica, error])
  if (replica) return <Workspace replica={replica} user={user} />
  return (
    <main className="welcome">
      <div className="panel">
        <Logo />
        <p>{error ? `Cannot open your boards: ${error.message}` : 'Opening your boards…'}</p>
        {error && (
          <button type="button" onClick={() => setUser(null)}>
            Sign in again
          </button>
        )}
      </div>
    </main>
  )
}

function Workspace({ replica, user }: { replica: LocalReplica; user: User }) {
  const data = useData(replica, user)
  const [chosen, setChosen] = useState(location.hash.slice(1))
  const teamsAs = (person: string | null) =>
    data.teams.rows.filter(({ id }) =>
      data.members.rows.some((one) => one.team === id && one.email === user.email && one.person === person),
    )
  const teams = teamsAs(user.id)
  const team = teams.find(({ id }) => id === chosen) ?? teams.at(0)

  function choose(id: string) {
    setChosen(id)
    history.replaceState(null, '', `#${id}`)
  }
  async function addTeam(fields: FormData) {
    const id = crypto.randomUUID()
    await data.addTeam(id, String(fields.get('name')).trim())
    choose(id)
  }
  async function signOut() {
    if (data.status.waiting > 0 && !confirm('Some changes have not synced. Discard them?')) return
    const { error } = await auth.signOut().catch((error) => ({ error }))
    if (error)
      throw new Error('You are still signed in: the server did not confirm. Try again when you are online.')
    await replica.remove()
    setUser(null)
  }

  return (
    <div className="app">
      <aside>
        <Logo />
        <nav aria-label="Teams">
          <small>Teams</small>
          {teams.map(({ id, name }) => (
            <button type="button" key={id} aria-current={id === team?.id} onClick={() => choose(id)}>
              <Avatar name={name} /> <span className="clip">{name}</span>
            </button>
          ))}
          <Form className="inline" onSave={addTeam}>
            <input
              name="name"
              aria-label="New team"
              placeholder="New team"
              maxLength={60}
              pattern=".*\S.*"
              autoComplete="off"
              required
            />
            <IconButton type="submit" icon={Plus} label="Create team" />
          </Form>
        </nav>
        <footer>
          <Avatar name={user.email} /> <span className="clip">{user.email}</span>
          <DeleteAccount replica={replica} />
          <IconButton icon={LogOut} label="Sign out" onClick={signOut} />
        </footer>
      </aside>
      <main>
        <header>
          <h1>{team?.name ?? 'Welcome'}</h1>
          <Status data={data} />
          {team && <Members data={data} team={team.id} user={user} isOwner={team.owner === user.id} />}
        </header>
        <Problems data={data} />
        {teamsAs(null).map(({ id, name }) => (
          <div className="notice" key={id}>
            <p>
              You are invited to <b>{name}</b>.
            </p>
            <button type="button" onClick={() => run(data.removeMember(id, user.email))}>
              Decline
            </button>
            <button type="button" className="primary" onClick={() => data.accept(id).then(() => choose(id))}>
              Join
            </button>
          </div>
        ))}
        {team && <Columns key={team.id} data={data} team={team.id} />}
        {!team && !data.teams.isLoading && !data.members.isLoading && (
          <div className="empty">
            <Users />
            <h2>No teams yet</h2>
            <p>Create a team, or ask a team’s owner to invite {user.email}.</p>
          </div>
        )}
      </main>
    </div>
  )
}
