import { load } from '../../page.js'

export const dynamic = 'force-dynamic'

export default async function Page() {
  const { user, team, list, open, latest } = await load()
  return (
    <main>
      <title>{team.name}</title>
      <h1>
        {user.name} has {open} open tasks
      </h1>
      <ul>
        {list.map((task) => (
          <li key={task.id}>{`${task.done ? 'x' : ''} ${task.title}, ${task.owner}`}</li>
        ))}
      </ul>
      {latest.map(({ id, body }) => (
        <p key={id}>{body}</p>
      ))}
    </main>
  )
}
