import type { LocalReplica } from 'debros/client'
import { Users } from 'lucide-react'
import { useState } from 'react'
import { useData, useLocal } from '../data.ts'
import { explain } from '../errors.ts'
import type { User } from '../session.ts'
import { Account, signOut } from './account.tsx'
import { Columns } from './columns.tsx'
import { Members } from './members.tsx'
import { Avatar, Logo } from './parts.tsx'
import { SignedOut } from './signed-out.tsx'
import { Problems, Status } from './sync.tsx'
import { Invitation, NewTeam, TeamActions } from './team.tsx'

export function App({ user }: { user: User }) {
  const { replica, error } = useLocal(user)
  if (user.isSignedOut && (replica || error)) return <SignedOut replica={replica} user={user} error={error} />
  if (replica) return <Workspace replica={replica} user={user} />
  return (
    <main className="welcome">
      <div className="panel">
        <Logo />
        <p>{error ? `Cannot open your boards. ${explain(error)}` : 'Opening your boards…'}</p>
        {error && (
          <div className="buttons">
            <button type="button" onClick={() => signOut({ user })}>
              Sign out
            </button>
            <button type="button" className="primary" onClick={() => location.reload()}>
              Try again
            </button>
          </div>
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
          <NewTeam data={data} onAdded={choose} />
        </nav>
        <Account replica={replica} user={user} />
      </aside>
      <main>
        <header>
          <div className="title">
            <h1>{team?.name ?? 'Welcome'}</h1>
            {team?.owner === user.id && <TeamActions data={data} team={team} />}
          </div>
          <Status data={data} />
          {team && <Members key={team.id} data={data} team={team} user={user} />}
        </header>
        <Problems data={data} />
        {teamsAs(null).map((team) => (
          <Invitation key={team.id} data={data} team={team} onJoined={choose} />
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
