import { ArrowLeft, ArrowRight, ImageOff, ImagePlus, Pencil, Plus, Trash2 } from 'lucide-react'
import { type DragEvent, useState } from 'react'
import type { Data } from '../data.ts'
import { STATUS_NAMES, STATUSES, type Status, type Task } from '../schema.ts'
import { Form, TEXT, textOf } from './form.tsx'
import { Avatar, IconButton } from './parts.tsx'
import { Photo, shrink } from './photo.tsx'
import { ask } from './question.tsx'

const TITLE = { ...TEXT, name: 'title', maxLength: 200 }

export function Columns({ data, team }: { data: Data; team: string }) {
  function drop({ dataTransfer }: DragEvent, status: Status) {
    const task = data.tasks.rows.find(({ id }) => id === dataTransfer.getData('task'))
    if (task && task.status !== status) data.moveTask(task, status)
  }
  return (
    <div className="columns">
      {STATUSES.map((status) => {
        const tasks = data.tasks.rows.filter((task) => task.team === team && task.status === status)
        return (
          <section
            key={status}
            className={status}
            aria-label={STATUS_NAMES[status]}
            onDragOver={(event) => event.dataTransfer.types.includes('task') && event.preventDefault()}
            onDrop={(event) => drop(event, status)}
          >
            <h2>
              {STATUS_NAMES[status]} <small>{tasks.length}</small>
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

/** A question keeps `task` as it was when the user was asked, and that guards the write. */
function Card({ data, task }: { data: Data; task: Task }) {
  const move = (step: number) => {
    const status = STATUSES[STATUSES.indexOf(task.status) + step]
    return (
      status && (
        <IconButton
          icon={step < 0 ? ArrowLeft : ArrowRight}
          label={`Move to ${STATUS_NAMES[status]}`}
          onClick={() => data.moveTask(task, status)}
        />
      )
    )
  }
  const rename = () =>
    ask({
      title: 'Rename the task',
      body: <input {...TITLE} aria-label="Title" defaultValue={task.title} />,
      action: 'Save',
      onConfirm: (fields) => data.renameTask(task, textOf(fields, 'title')),
    })
  const remove = () =>
    ask({ title: `Delete “${task.title}”?`, action: 'Delete', onConfirm: () => data.removeTask(task) })
  const removePhoto = () =>
    ask({
      title: `Remove the photo of “${task.title}”?`,
      action: 'Remove',
      onConfirm: () => data.removePhoto(task),
    })
  return (
    <article draggable onDragStart={(event) => event.dataTransfer.setData('task', task.id)}>
      {task.hasPhoto && <Photo data={data} task={task} />}
      <h3>{task.title}</h3>
      <footer>
        <Avatar name={task.author} />
        <small className="clip">
          {task.author.split('@')[0]} ·{' '}
          {task.created.toLocaleDateString(undefined, { month: 'short', day: 'numeric' })}
        </small>
        <div className="actions">
          {task.hasPhoto && <IconButton icon={ImageOff} label="Remove photo" onClick={removePhoto} />}
          <IconButton icon={Pencil} label="Rename" onClick={rename} />
          <IconButton icon={Trash2} label="Delete" onClick={remove} />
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
    setFile(undefined)
    try {
      await data.addTask({ team, status, title: textOf(fields, 'title') }, file && (await shrink(file)))
    } catch (error) {
      setFile((newer) => newer ?? file)
      throw error
    }
  }
  return (
    <Form className="inline" isRepeated onSave={add}>
      <input {...TITLE} aria-label="New task" placeholder="Add a task" />
      {file ? (
        <>
          <small className="clip">{file.name}</small>
          <IconButton icon={ImageOff} label="Remove attachment" onClick={() => setFile(undefined)} />
        </>
      ) : (
        <label className="icon" title="Attach a photo">
          <ImagePlus />
          <input
            type="file"
            accept="image/*"
            aria-label="Attach a photo"
            onChange={(event) => setFile(event.target.files?.[0])}
          />
        </label>
      )}
      <IconButton type="submit" icon={Plus} label="Add task" />
    </Form>
  )
}
