/** Subscribes to changes of rows, from now on or from an earlier point. */

import type { JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { Cell, ChangedRow, ChangeEvent } from '../server/console/index.ts'
import { StreamReleased } from './connection.ts'
import { CopyAs } from './copy-as.tsx'
import { Title, timeText } from './parts.tsx'
import { repeat, textOf, useShared } from './state.tsx'
import { useTabState } from './stored.ts'
import { readSchema, type Table } from './table-sql.ts'
import { Text, textOfCell, Value } from './values.tsx'

type Line = ChangeEvent & { readonly number: number; readonly before: string | undefined }

const KEPT = 500
const SHOWN = 200
const RECONNECT_MS = 1_000

export function Changes(): JSX.Element {
  const { connection } = useShared()
  const [tables, setTables] = useState<readonly Table[]>([])
  const [table, setTable] = useState('')
  const [lines, setLines] = useState<readonly Line[]>([])
  const [held, setHeld] = useState<readonly Line[]>()
  const [problem, setProblem] = useState('Connecting…')
  /** The starting cursor. Setting a new object resubscribes, even with the same cursor. */
  const [start, setStart] = useState<{ readonly from: string | undefined }>({ from: undefined })
  const count = useRef(0)
  /** The earliest point that this tab can go back to. Only an event of the feed provides a cursor. */
  const [first, setFirst] = useTabState<{ readonly cursor: string; readonly timeMs: number }>('changes')

  useEffect(() => {
    readSchema(connection).then(setTables, () => {})
  }, [connection])
  useEffect(() => {
    let cursor = start.from
    let hasFirst = first !== undefined
    const take = (event: ChangeEvent): void => {
      setProblem('')
      // A replay cannot get past a reset.
      if (!hasFirst || event.type === 'reset') setFirst({ cursor: event.cursor, timeMs: Date.now() })
      hasFirst = true
      const line = { ...event, number: ++count.current, before: cursor }
      cursor = event.cursor
      // Skip `live` events, which an idle feed sends periodically.
      if (event.type !== 'live') setLines((known) => [line, ...known].slice(0, KEPT))
    }
    setLines([])
    return repeat(RECONNECT_MS, async (signal) => {
      const body = { ...(table !== '' && { tables: [table] }), from: cursor }
      try {
        for await (const event of connection.subscribe<ChangeEvent>('changes', body, signal)) take(event)
      } catch (error) {
        if (!signal.aborted && !(error instanceof StreamReleased)) setProblem(textOf(error))
      }
    })
  }, [connection, table, start])

  const shown = held ?? lines
  const rewind = (from: string | undefined): void => {
    setHeld(undefined)
    setStart({ from })
  }
  return (
    <>
      <Title text="Changes">
        <CopyAs what={{ kind: 'changes', table, from: start.from }} />
        <select
          aria-label="Table"
          value={table}
          onChange={({ currentTarget }) => setTable(currentTarget.value)}
        >
          <option value="">all tables</option>
          {tables
            .filter(({ isView }) => !isView)
            .map(({ name }) => (
              <option key={name}>{name}</option>
            ))}
        </select>
        <button
          type="button"
          aria-pressed={held !== undefined}
          onClick={() => setHeld(held === undefined ? lines : undefined)}
        >
          {held === undefined ? 'Pause' : 'Resume'}
        </button>
      </Title>
      {problem !== '' && <p role="status">{problem}</p>}
      {shown.length === 0 && problem === '' && (
        <p class="quiet">Waiting for a write. If a node fails, the change feed resumes without gaps.</p>
      )}
      <ol class="log changes" aria-label="Changes">
        {shown.slice(0, SHOWN).map((line) => (
          <Entry key={line.number} line={line} rewind={() => rewind(line.before)} />
        ))}
      </ol>
      {first && (
        <>
          <button type="button" onClick={() => rewind(first.cursor)}>
            Replay since {timeText(first.timeMs)}
          </button>
          <p class="quiet">
            Earlier writes cannot be shown: a change feed begins when you first open this page, and the
            cluster records changes only until 15 minutes after the last subscriber leaves. For older data,
            see <a href="#/backup">point-in-time recovery</a>.
          </p>
        </>
      )}
    </>
  )
}

function Entry({ line, rewind }: { readonly line: Line; readonly rewind: () => void }): JSX.Element {
  if (line.type !== 'changes') {
    return <li>{line.type === 'reset' && <i>Changes are missing here: {line.message}</i>}</li>
  }
  const { timeMs, changes, count, before } = line
  return (
    <li>
      <time>{timeText(timeMs)}</time>
      <div class="grow">
        {changes.map((change, i) => (
          <Row key={i} change={change} />
        ))}
        {count > changes.length && <i>and {(count - changes.length).toLocaleString()} more rows</i>}
      </div>
      {before !== undefined && (
        <button type="button" class="plain" title="Replay everything from here" onClick={rewind}>
          Rewind
        </button>
      )}
    </li>
  )
}

const SIGNS = { insert: '+', enter: '+', delete: '−', leave: '−', update: '~', schema: '⚙' }

function Row({ change }: { readonly change: ChangedRow }): JSX.Element {
  const { kind, table, before = {}, after = {}, text } = change
  if (text !== undefined) {
    return (
      <div>
        <b>schema</b> <Text text={text} />
      </div>
    )
  }
  const all = { ...before, ...after }
  const isUpdate = kind === 'update'
  const names = Object.keys(all)
  const changed = isUpdate ? names.filter((name) => !same(before[name], after[name])) : names
  const [first = ''] = names
  return (
    <div data-kind={kind}>
      <b>
        <span aria-hidden="true">{SIGNS[kind]}</span> {kind} <Text text={table} />
      </b>{' '}
      {isUpdate && !changed.includes(first) && <Field name={first} value={all[first]} />}
      {changed.map((name) => (
        <Field key={name} name={name} value={all[name]} old={isUpdate ? before[name] : undefined} />
      ))}
    </div>
  )
}

function Field({
  name,
  value = null,
  old,
}: {
  readonly name: string
  readonly value: Cell | undefined
  readonly old?: Cell | undefined
}): JSX.Element {
  return (
    <span class="pair">
      <small>
        <Text text={name} />
      </small>{' '}
      {old !== undefined && (
        <>
          <del>
            <Value cell={old} />
          </del>{' '}
        </>
      )}
      <Value cell={value} />
    </span>
  )
}

function same(a: Cell | undefined = null, b: Cell | undefined = null): boolean {
  return typeof a === typeof b && (a === null) === (b === null) && textOfCell(a) === textOfCell(b)
}
