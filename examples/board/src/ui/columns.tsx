import { ArrowLeft, ArrowRight, ImagePlus, Pencil, Plus, Trash2 } from 'lucide-react'
import { useState } from 'react'
import type { Data, Task } from '../data.ts'
import { Avatar, Form, IconButton, run } from './parts.tsx'
import { Photo, shrink } from './photo.tsx'

const NAMES = { todo: 'To do', doing: 'In progress', done: 'Done' }
const STATUSES = ['todo', 'doing', 'done'] as const
const TITLE = { name: 'title', maxLength: 200, pattern: '.*\\S.*', autoComplete: 'off', required: true }

export function Columns({ data, team }: { data: Data; team: string }) {
  return (
    <div className="columns">
      {STATUSES.map((status) => {
        const tasks = data.tasks.rows.filter((task) => task.team === team && task.status === status)
        return (
          <section
            key={status}
            className={status}
            aria-label={NAMES[status]}
            onDragOver={(event) => event.dataTransfer.types.includes('task') && event.preventDefault()}
            onDrop={(event) => run(data.updateTask(event.dataTransfer.getData('task'), { status }))}
          >
            <h2>
              {NAMES[status]} <small>{tasks.length}</small>
            </h2>
            {tasks.map((task) => (
              <Card key={task.id} data={data} task={task} />
            ))}
            <NewTask data={data} team={team} status={status} />
          </section>
        )
      })}
    </div>
  )
}

function Card({ data, task }: { data: Data; task: Task }) {
  const [isEditing, setEditing] = useState(false)
  const move = (step: number) => {
    const status = STATUSES[STATUSES.indexOf(task.status) + step]
    return (
      status && (
        <IconButton
          icon={step < 0 ? ArrowLeft : ArrowRight}
          label={`Move to ${NAMES[status]}`}
          onClick={() => run(data.updateTask(task.id, { status }))}
        />
      )
    )
  }
  async function rename(fields: FormData) {
    await data.updateTask(task.id, { title: String(fields.get('title')).trim() })
    setEditing(false)
  }
  return (
    <article draggable={!isEditing} onDragStart={(event) => event.dataTransfer.setData('task', task.id)}>
      {task.hasPhoto && <Photo data={data} task={task} />}
      {isEditing ? (
        <Form className="row" onSave={rename}>
          <input {...TITLE} aria-label="Title" defaultValue={task.title} />
          <button type="submit">Save</button>
        </Form>
      ) : (
        <h3>{task.title}</h3>
      )}
      <footer>
        <Avatar name={task.author} />
        <small className="clip">
          {task.author.split('@')[0]} ·{' '}
          {task.created.toLocaleDateString(undefined, { month: 'short', day: 'numeric' })}
        </small>
        <div className="actions">
          <IconButton icon={Pencil} label="Rename" onClick={() => setEditing(!isEditing)} />
          <IconButton
            icon={Trash2}
            label="Delete"
            onClick={() => confirm(`Delete “${task.title}”?`) && run(data.removeTask(task.id))}
          />
          {move(-1)}
          {move(1)}
        </div>
      </footer>
    </article>
  )
}

function NewTask({ data, team, status }: { data: Data } & Pick<Task, 'team' | 'status'>) {
  const [file, setFile] = useState<File>()
  async function add(fields: FormData) {
    const photo = file && (await shrink(file))
    await data.addTask({ team, status, title: String(fields.get('title')).trim(), photo, hasPhoto: !!photo })
    setFile(undefined)
  }
  return (
    <Form className="inline" onSave={add}>
      <input {...TITLE} aria-label="New task" placeholder="Add a task" />
      {file && <small className="clip">{file.name}</small>}
      <label className="icon" title="Attach a photo">
        <ImagePlus />
        <input
          type="file"
          accept="image/*"
          aria-label="Attach a photo"
          onChange={(event) => setFile(event.target.files?.[0])}
        />
      </label>
      <IconButton type="submit" icon={Plus} label="Add task" />
    </Form>
  )
}
