/**
 * Downloads and restores backups. Data is only replaced after the backup has been checked and the user has confirmed.
 */

import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { SqlAnswer } from '../server/console/index.ts'
import { quoteIdentifier } from '../sql/portable/index.ts'
import { CopyAs } from './copy-as.tsx'
import { save } from './export.ts'
import { bytesText, Field, Input, Problem, Title } from './parts.tsx'
import { PointInTime } from './point-in-time.tsx'
import { textOf, useProblem, useReason, useShared } from './state.tsx'
import { readSchema } from './table-sql.ts'
import { Text } from './values.tsx'

export function Backups(): JSX.Element {
  const [backup, load, pitr] = [useReason('backup'), useReason('load'), useReason('pitr')]
  return (
    <>
      <Title text="Backup" />
      <section aria-labelledby="now">
        <h2 id="now">Back up</h2>
        {backup === undefined ? <Taking /> : <p class="notice">You cannot take a backup: {backup}.</p>}
      </section>
      <section aria-labelledby="back">
        <h2 id="back">Restore</h2>
        {load === undefined ? <Restoring /> : <p class="notice">You cannot restore a backup: {load}.</p>}
      </section>
      <section aria-labelledby="pitr">
        <h2 id="pitr">Point-in-time recovery</h2>
        {pitr === undefined ? <PointInTime /> : <p class="notice">You cannot use it: {pitr}.</p>}
      </section>
    </>
  )
}

interface Progress {
  readonly what: string
  readonly done: number
  readonly all: number
  readonly cancel: () => void
}

function ProgressBar({ what, done, all, cancel }: Progress): JSX.Element {
  return (
    <div class="tools">
      <div class="grow">
        {what}: {bytesText(done)}
        {all > 0 && ` of ${bytesText(all)}`}
        {all > 0 && done < all ? (
          <progress aria-label={what} value={done} max={all} />
        ) : (
          <progress aria-label={what} />
        )}
      </div>
      <button type="button" onClick={cancel}>
        Cancel
      </button>
    </div>
  )
}

function Taking(): JSX.Element {
  const { connection, session, say } = useShared()
  const [progress, setProgress] = useState<Progress>()
  const [problem, setProblem] = useState<string>()
  const [leftOut, setLeftOut] = useState<string>()
  const take = async (format: 'binary' | 'sql'): Promise<void> => {
    const ended = new AbortController()
    const cancel = (): void => ended.abort()
    setProblem(undefined)
    setLeftOut(undefined)
    setProgress({ what: 'Preparing', done: 0, all: 0, cancel })
    try {
      const response = await connection.open('backup', { format }, ended.signal)
      const all = format === 'binary' ? Number(response.headers.get('x-expected-size') ?? 0) : 0
      const parts: BlobPart[] = []
      let done = 0
      const reader = (response.body as ReadableStream<Uint8Array<ArrayBuffer>>).getReader()
      for (let read = await reader.read(); !read.done; read = await reader.read()) {
        parts.push(read.value)
        done += read.value.length
        setProgress({ what: 'Downloading', done, all, cancel })
      }
      const time = new Date().toISOString().slice(0, 19).replace(/\D/g, '')
      const name = `${session.namespace}-${time}.${format === 'sql' ? 'sql' : 'db'}`
      save(name, new Blob(parts))
      say(`Saved ${name}, ${bytesText(done)}`)
      setLeftOut(response.headers.get('x-debros-left-out') ?? undefined)
    } catch (error) {
      setProblem(ended.signal.aborted ? 'Cancelled.' : `The backup failed: ${textOf(error)}`)
    } finally {
      setProgress(undefined)
    }
  }
  return (
    <>
      <p>
        Saves only the SQL database <b>{session.namespace}</b>, with all acknowledged writes, to one file.
        Writes continue during the backup.
      </p>
      <div class="tools">
        <button
          type="button"
          class="main"
          disabled={progress !== undefined}
          onClick={() => void take('binary')}
        >
          Save as SQLite file
        </button>
        <button type="button" disabled={progress !== undefined} onClick={() => void take('sql')}>
          Save as SQL
        </button>
        <CopyAs what={{ kind: 'backup' }} />
      </div>
      {progress && <ProgressBar {...progress} />}
      <Problem text={problem} />
      {leftOut !== undefined && (
        <p class="notice warning">
          Not in the backup: <Text text={leftOut} />
        </p>
      )}
    </>
  )
}

interface TableSize {
  readonly name: string
  readonly rows: number
}

interface Examined {
  readonly kind: 'file' | 'text'
  readonly tables: readonly TableSize[]
  /** The tables that are in the database now. */
  readonly present: readonly TableSize[]
}

function Restoring(): JSX.Element {
  const { connection, session, say } = useShared()
  const [file, setFile] = useState<File>()
  const [examined, setExamined] = useState<Examined>()
  const [agreed, setAgreed] = useState('')
  const [progress, setProgress] = useState<Progress>()
  const [problem, setProblem] = useProblem()
  const [notes, setNotes] = useState<readonly string[]>()

  const send = async <T,>(call: string, what: string, content: File): Promise<T | undefined> => {
    const ended = new AbortController()
    const cancel = (): void => ended.abort()
    const show = (done: number): void =>
      setProgress({ what: done < content.size ? 'Uploading' : what, done, all: content.size, cancel })
    setProblem(undefined)
    setNotes(undefined)
    show(0)
    try {
      return (await connection.upload(call, content, show, ended.signal)) as T
    } catch (error) {
      const isLoad = call !== 'examine'
      const ending = isLoad
        ? ' Check the tables: the backup may still have been restored, with its own foreign key setting.'
        : ''
      setProblem(ended.signal.aborted ? `Cancelled.${ending}` : textOf(error))
      return undefined
    } finally {
      setProgress(undefined)
    }
  }
  const examine = async (chosen: File): Promise<void> => {
    setFile(chosen)
    setExamined(undefined)
    setAgreed('')
    const found = await send<Omit<Examined, 'present'>>('examine', 'Checking every page', chosen)
    if (found === undefined) return
    try {
      setExamined({ ...found, present: await countRows() })
    } catch (error) {
      setProblem(textOf(error))
    }
  }
  const countRows = async (): Promise<readonly TableSize[]> => {
    const tables = (await readSchema(connection)).filter(({ isView }) => !isView)
    const statements = tables.map(({ name }) => ({ sql: `SELECT count(*) FROM ${quoteIdentifier(name)}` }))
    if (statements.length === 0) return []
    const { results } = await connection.call<SqlAnswer>('sql', { statements }, { slow: true })
    return tables.map(({ name }, i) => {
      const result = results[i]
      return { name, rows: result?.kind === 'rows' ? Number(result.rows[0]?.[0]) : 0 }
    })
  }
  const restore = async (): Promise<void> => {
    if (file === undefined) return
    const answer = await send<{ error?: string; notes?: string[] }>(
      'restore?check',
      'Replicating to all nodes',
      file,
    )
    if (answer === undefined) return
    if (answer.error !== undefined) {
      setProblem(`Nothing has changed: ${answer.error}`)
      return
    }
    say(`Restored ${file.name}`)
    setNotes(answer.notes)
    setFile(undefined)
    setExamined(undefined)
  }
  const isReplacing = examined?.kind === 'file'
  const mustAgree = isReplacing && examined.present.some(({ rows }) => rows > 0)
  return (
    <>
      <Field
        label="SQLite file or SQL dump, optionally gzipped"
        hint="The file is validated before any data changes."
      >
        <input
          type="file"
          disabled={progress !== undefined}
          onChange={({ currentTarget }) => {
            const [chosen] = currentTarget.files ?? []
            if (chosen) void examine(chosen)
          }}
        />
      </Field>
      {progress && <ProgressBar {...progress} />}
      <Problem text={problem} />
      {notes?.map((note) => (
        <p key={note} class="notice warning" role="status">
          {note}
        </p>
      ))}
      {examined && file && (
        <>
          <Loss {...examined} namespace={session.namespace} />
          {mustAgree && (
            <Field label={`To replace the database, type its name: ${session.namespace}`}>
              <Input value={agreed} change={setAgreed} />
            </Field>
          )}
          <div class="tools">
            <button
              type="button"
              class="danger"
              disabled={progress !== undefined || (mustAgree && agreed !== session.namespace)}
              onClick={() => void restore()}
            >
              {isReplacing ? 'Replace the database' : 'Run the SQL dump'}
            </button>
            <CopyAs what={{ kind: 'restore', file: file.name }} />
          </div>
        </>
      )}
    </>
  )
}

/** The data that will be lost, by table. */
function Loss({ kind, tables, present, namespace }: Examined & { readonly namespace: string }): JSX.Element {
  if (kind === 'text') {
    return (
      <p class="notice warning">
        This SQL dump will run on the current database in one transaction, so if a statement fails, nothing
        changes.
      </p>
    )
  }
  const names = [...new Set([...present, ...tables].map(({ name }) => name))].sort()
  const rowsOf = (of: readonly TableSize[], wanted: string): number | undefined =>
    of.find(({ name }) => name === wanted)?.rows
  const lost = present.filter(({ name }) => rowsOf(tables, name) === undefined)
  return (
    <>
      <p class="notice warning">
        The file is valid. It will replace the whole database <b>{namespace}</b> on every node.{' '}
        {present.length === 0
          ? 'The database is currently empty.'
          : `All writes since this backup will be lost${lost.length > 0 ? `, including ${lost.length === 1 ? 'one table' : `${lost.length} tables`}` : ''}. An app's ended sessions, deleted accounts and old passwords will be revived. Only another backup can undo this restore.`}
      </p>
      <table class="narrow">
        <thead>
          <tr>
            <th scope="col">Table</th>
            <th scope="col" class="number">
              Current rows
            </th>
            <th scope="col" class="number">
              Rows in backup
            </th>
          </tr>
        </thead>
        <tbody>
          {names.map((name) => {
            const [now, then] = [rowsOf(present, name), rowsOf(tables, name)]
            return (
              <tr key={name}>
                <th scope="row">
                  <Text text={name} />
                </th>
                <td class="number">{now?.toLocaleString() ?? 'none'}</td>
                <td class={`number ${(then ?? 0) < (now ?? 0) ? 'bad' : ''}`}>
                  {then?.toLocaleString() ?? 'dropped'}
                </td>
              </tr>
            )
          })}
        </tbody>
      </table>
    </>
  )
}
