import { Pencil, Plus, Trash2 } from 'lucide-react'
import type { Data } from '../data.ts'
import type { Team } from '../schema.ts'
import { Form, TEXT, textOf } from './form.tsx'
import { Notice } from './notice.tsx'
import { IconButton } from './parts.tsx'
import { ask } from './question.tsx'

const NAME = { ...TEXT, name: 'name', maxLength: 60 }

type Props = { data: Data; team: Team }

export function NewTeam({ data, onAdded }: { data: Data; onAdded: (id: string) => void }) {
  async function add(fields: FormData) {
    const id = crypto.randomUUID()
    await data.addTeam(id, textOf(fields, 'name'))
    onAdded(id)
  }
  return (
    <Form className="inline" isRepeated onSave={add}>
      <input {...NAME} aria-label="New team" placeholder="New team" />
      <IconButton type="submit" icon={Plus} label="Create team" />
    </Form>
  )
}

export function TeamActions({ data, team }: Props) {
  const rename = () =>
    ask({
      title: 'Rename the team',
      body: <input {...NAME} aria-label="Name" defaultValue={team.name} />,
      action: 'Save',
      onConfirm: (fields) => data.renameTeam(team, textOf(fields, 'name')),
    })
  const taskCount = data.tasks.rows.filter((task) => task.team === team.id).length
  const remove = () =>
    ask({
      title: `Delete “${team.name}”?`,
      body: <p>All of its tasks ({taskCount}) are deleted too, for every member.</p>,
      action: 'Delete for good',
      onConfirm: () => data.removeTeam(team, taskCount),
    })
  return (
    <>
      <IconButton icon={Pencil} label="Rename team" onClick={rename} />
      <IconButton icon={Trash2} label="Delete team" onClick={remove} />
    </>
  )
}

export function Invitation({ data, team, onJoined }: Props & { onJoined: (id: string) => void }) {
  const actions = (
    <>
      <button type="button" onClick={() => data.leave(team)}>
        Decline
      </button>
      <button
        type="button"
        className="primary"
        onClick={() => data.accept(team).then(() => onJoined(team.id))}
      >
        Join
      </button>
    </>
  )
  return (
    <Notice actions={actions}>
      You are invited to <b>{team.name}</b>.
    </Notice>
  )
}
