/** Runs statements, and shows their results. */
import type { JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { Level, Result, TransactionAnswer } from '../server/console/index.ts'
import { headOf, isRead, STATEMENT_CHARS_MAX } from '../sql/portable/index.ts'
import { ActAs, StatementError, useActing } from './acting.tsx'
import { Confirm } from './confirm.tsx'
import { CopyAs } from './copy-as.tsx'
import { Editor } from './editor.tsx'
import { save, toCsv, toJson } from './export.ts'
import { Grid } from './grid.tsx'
import { msText, Problem, Title } from './parts.tsx'
import { type Risk, RiskyWrites } from './risky-writes.ts'
import { textOf, useIsClosed, useProblem, useSchema, useShared } from './state.tsx'
import { batchOf, splitStatements } from './statements.ts'
import { readStored, useOwnKey, useTabState, writeStored } from './stored.ts'
import type { Table } from './table-sql.ts'
import { Text } from './values.tsx'

const LEVELS: Readonly<Record<Level, string>> = {
  linearizable: 'linearizable: always up to date',
  weak: 'weak: from the leader',
  none: 'none: from this node, may be stale',
  strong: 'strong: through the log',
  auto: 'auto: weak, or none on read replicas',
}

/** The keep-alive interval of an open transaction. Well below the node's idle transaction timeout. */
const KEEP_ALIVE_MS = 10_000
const NO_TABLES: readonly Table[] = []
/** Outlives the page, so that a tried write is recognized when it is pasted later. */
const riskyWrites = new RiskyWrites()

export function Sql(): JSX.Element {
  const { connection, session, say } = useShared()
  const [text = '', setText] = useTabState<string>('draft')
  const [level, setLevel] = useState<Level>('linearizable')
  const historyKey = useOwnKey('statements')
  const [history, setHistory] = useState(() => readHistory(historyKey))
  const { tables = NO_TABLES, reload } = useSchema()
  const { user } = useActing()
  const [answer, setAnswer] = useState<{
    readonly statements: readonly string[]
    /** The label for what gets rolled back on failure, such as "All statements". Shown if the last result is an error. */
    readonly undone: string | undefined
    readonly answer: TransactionAnswer
  }>()
  const [problem, setProblem] = useProblem()
  const isClosed = useIsClosed()
  const [running, setRunning] = useState<AbortController>()
  const [question, setQuestion] = useState<{ readonly source: string; readonly risks: readonly Risk[] }>()
  useEffect(() => setAnswer(undefined), [user])

  /** The handle of the open transaction. It is kept after a failure, so that later statements do not autocommit. */
  const open = useRef<string | undefined>(undefined)
  const tell = (ends: boolean): void => {
    if (open.current) connection.call('transaction', { transaction: open.current, ends }).catch(() => {})
    if (open.current && ends) say('The transaction was rolled back.')
    if (ends) open.current = undefined
  }
  useEffect(() => {
    const timer = setInterval(() => tell(false), KEEP_ALIVE_MS)
    return () => {
      clearInterval(timer)
      tell(true)
    }
  }, [])

  const area = useRef<HTMLTextAreaElement>(null)
  const selection = (): string | undefined =>
    area.current?.value.slice(area.current.selectionStart, area.current.selectionEnd)
  const run = async ({
    prefix = '',
    source = selection() || text,
    isConfirmed = false,
  } = {}): Promise<void> => {
    const batch = batchOf(source)
    const isInteractive = open.current !== undefined || (batch.hasControl && prefix === '' && !user)
    const statements = isInteractive ? splitStatements(source) : batch.statements
    if (source.length > STATEMENT_CHARS_MAX) return setProblem('Nothing was run: the text is too long.')
    if (statements.length === 0 && source !== text)
      return setProblem('Nothing was run: the selection has no statement.')
    if (statements.length === 0 || running !== undefined) return
    if (user) riskyWrites.tried(statements)
    else if (isConfirmed) riskyWrites.confirmed(statements)
    else if (prefix === '') {
      const risks = riskyWrites.find(statements)
      if (risks.length > 0) return setQuestion({ source, risks })
    }
    const ended = new AbortController()
    setRunning(ended)
    setProblem(undefined)
    // Other tabs share the history, and there a tried or explained write would run for real.
    const isEndButton = open.current !== undefined && /^(?:Commit|Rollback)$/.test(source)
    if (!isEndButton && ((!user && prefix === '') || statements.every(isRead)))
      setHistory(addToHistory(historyKey, source))
    try {
      const sent = statements.map((sql) => prefix + sql)
      const isWhole = batch.transaction && prefix === '' && !isInteractive
      const [name, body] = isInteractive
        ? ['transaction', { statements: sent, transaction: open.current }]
        : [
            user ? 'dry-run' : 'sql',
            { user, statements: sent.map((sql) => ({ sql })), level, transaction: isWhole, typed: true },
          ]
      const options = { signal: ended.signal, slow: true }
      const answer = await connection.call<TransactionAnswer>(name, body, options)
      open.current = answer.transaction
      if (isClosed()) {
        tell(true)
        return setProblem(answer.results.find((result) => result.kind === 'error')?.message)
      }
      const uncommitted = isInteractive && !answer.transaction ? 'Uncommitted changes' : undefined
      setAnswer({ statements: sent, undone: isWhole ? 'All statements' : uncommitted, answer })
      if (statements.some((sql) => /^(?:CREATE|ALTER|DROP)$/.test(headOf(sql, 1)[0] ?? ''))) void reload()
    } catch (error) {
      setAnswer(undefined)
      // Drop the handle after COMMIT or ROLLBACK: either the transaction has ended, or its node is unreachable and will
      // time it out.
      if (batch.hasControl && /^(?:COMMIT|END|ROLLBACK)$/.test(headOf(statements.at(-1) ?? '', 1)[0] ?? ''))
        open.current = undefined
      const isWrite = !user && prefix === '' && !statements.every(isRead)
      const ending = isWrite ? ' The write may still have been applied.' : ''
      setProblem(ended.signal.aborted ? `Cancelled.${ending}` : textOf(error))
    } finally {
      setRunning(undefined)
    }
  }
  return (
    <>
      <Title text="SQL">
        <CopyAs what={{ kind: 'sql', sql: text, level }} />
      </Title>
      <ActAs disabled={running !== undefined || open.current !== undefined} />
      <Editor area={area} text={text} change={setText} run={() => void run()} tables={tables} />
      <div class="tools">
        {running === undefined ? (
          <button type="button" class="main" onClick={() => void run()} title="Ctrl+Enter">
            Run
          </button>
        ) : (
          <button type="button" class="danger" onClick={() => running.abort()}>
            Cancel
          </button>
        )}
        <button
          type="button"
          disabled={running !== undefined}
          onClick={() => void run({ prefix: 'EXPLAIN QUERY PLAN ' })}
        >
          Explain
        </button>
        <select
          aria-label="Read level"
          value={level}
          onChange={({ currentTarget }) => setLevel(currentTarget.value as Level)}
        >
          {Object.entries(LEVELS).map(([name, meaning]) => (
            <option value={name} key={name}>
              {meaning}
            </option>
          ))}
        </select>
        {history.length > 0 && (
          <select
            class="history"
            aria-label="History"
            value=""
            onChange={({ currentTarget }) => {
              if (currentTarget.value === 'clear') {
                writeStored('localStorage', historyKey, undefined)
                setHistory([])
              } else setText(history[Number(currentTarget.value)] ?? text)
            }}
          >
            <option value="" disabled>
              History
            </option>
            {history.map((one, i) => (
              <option value={i} key={one}>
                {one.replace(/\s+/g, ' ').slice(0, 80)}
              </option>
            ))}
            <option value="clear">Clear history</option>
          </select>
        )}
        {session.may.write !== true && <small>You have read-only access.</small>}
      </div>
      {open.current !== undefined && (
        <div class="tools notice warning" role="status">
          A transaction is open. Leaving this page rolls it back.
          {['Commit', 'Rollback'].map((end) => (
            <button
              type="button"
              key={end}
              disabled={running !== undefined}
              onClick={() => void run({ source: end })}
            >
              {end}
            </button>
          ))}
        </div>
      )}
      {question && (
        <Confirmation
          risks={question.risks}
          close={() => setQuestion(undefined)}
          run={() => void run({ source: question.source, isConfirmed: true })}
        />
      )}
      <Problem text={problem} />
      {running !== undefined && <p role="status">Running…</p>}
      {answer?.answer.results.map((result, i) => (
        <Outcome
          key={i}
          result={result}
          sql={answer.statements[i] ?? ''}
          isOnly={answer.statements.length === 1}
        />
      ))}
      {user && answer && !answer.statements.every(isRead) && (
        <p>Rolled back. UPDATE and DELETE skip the rows that this user may not change.</p>
      )}
      {!user && answer?.undone && answer.answer.results.at(-1)?.kind === 'error' && (
        <p>{answer.undone} were rolled back, because they ran in one transaction.</p>
      )}
      {answer && (
        <p class="quiet">
          {msText(answer.answer.ms)} total, served by {answer.answer.servedBy}
        </p>
      )}
    </>
  )
}

interface ConfirmationInit {
  readonly risks: readonly Risk[]
  readonly close: () => void
  readonly run: () => void
}

function Confirmation({ risks, close, run }: ConfirmationInit): JSX.Element {
  const confirm = (): void => {
    close()
    run()
  }
  return (
    <Confirm title="Run this write?" label="Run anyway" run={confirm} close={close}>
      {risks.map(({ sql, warning }, i) => (
        <div class="outcome" key={i}>
          <p>{warning}</p>
          <pre class="notice warning">
            <Text text={sql.trim()} isBlock />
          </pre>
        </div>
      ))}
    </Confirm>
  )
}

function Outcome({
  result,
  sql,
  isOnly,
}: {
  readonly result: Result
  readonly sql: string
  readonly isOnly: boolean
}): JSX.Element {
  return (
    <section class="outcome">
      {!isOnly && (
        <code class="quiet">
          <Text text={sql.replace(/\s+/g, ' ')} limit={200} />
        </code>
      )}
      <ResultOf result={result} />
    </section>
  )
}

function ResultOf({ result }: { readonly result: Result }): JSX.Element {
  switch (result.kind) {
    case 'error':
      return <StatementError result={result} />
    case 'empty':
      return <p>Done.</p>
    case 'write':
      return (
        <p>
          {result.rowsAffected.toLocaleString()} {result.rowsAffected === 1 ? 'row' : 'rows'} changed in{' '}
          {msText(result.ms)}
        </p>
      )
    case 'rows':
      if (result.columns.join() === 'id,parent,notused,detail') return <Plan rows={result.rows} />
      return (
        <>
          <div class="tools">
            <span>
              {result.rows.length.toLocaleString()} {result.rows.length === 1 ? 'row' : 'rows'} in{' '}
              {msText(result.ms)}
            </span>
            <button type="button" class="plain" onClick={() => save('result.csv', toCsv(result), 'text/csv')}>
              Save as CSV
            </button>
            <button
              type="button"
              class="plain"
              onClick={() => save('result.json', toJson(result), 'application/json')}
            >
              Save as JSON
            </button>
          </div>
          <Grid result={result} label="Result" />
        </>
      )
  }
}

/** The query plan, with each step indented under its parent. */
function Plan({ rows }: { readonly rows: Extract<Result, { kind: 'rows' }>['rows'] }): JSX.Element {
  if (rows.length === 0) return <p>This statement has no query plan.</p>
  const depths = new Map<unknown, number>()
  for (const [id, parent] of rows) depths.set(id, (depths.get(parent) ?? -1) + 1)
  return (
    <pre class="plan">
      {rows.map(([id, , , detail], i) => (
        <div key={i}>
          {'  '.repeat(depths.get(id) ?? 0)}
          <Text text={String(detail)} />
        </div>
      ))}
    </pre>
  )
}

const HISTORY_MAX = 100
const HISTORY_CHARS_MAX = 20_000

/** The statements that this login has run, newest first. They are only stored in this browser. */
function readHistory(key: string): readonly string[] {
  return readStored('localStorage', key) ?? []
}

function addToHistory(key: string, text: string): readonly string[] {
  const all = [text, ...readHistory(key).filter((one) => one !== text)].slice(0, HISTORY_MAX)
  writeStored('localStorage', key, text.length > HISTORY_CHARS_MAX ? all.slice(1) : all)
  return all
}
