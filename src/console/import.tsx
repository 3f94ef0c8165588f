/** Imports CSV files into tables, like `.import` of the shell. */

import { parse } from 'csv-parse/browser/esm'
import type { JSX } from 'preact'
import { useEffect, useMemo, useState } from 'preact/hooks'
import {
  explainLoadError,
  type ImportOptions,
  type ImportPlan,
  type ImportStatement,
  type ImportTarget,
  importStatements,
  importSteps,
  importSummary,
  MISSING_WORDS,
  planImport,
  prefersTransaction,
  readImportTarget,
} from '../import/index.ts'
import type { SqlAnswer } from '../server/console/index.ts'
import { type Connection, mayBeApplied } from './connection.ts'
import { ImportPreview } from './import-preview.tsx'
import { bytesText, Dialog, Field, Form, Input, Problem } from './parts.tsx'
import { textOf, useAction, useIsClosed, useOpened, useProblem, useReason, useShared } from './state.tsx'
import type { Table } from './table-sql.ts'
import { fitsTransaction, importInTransaction } from './transaction-import.ts'
import { Text, textOfCell } from './values.tsx'

/** The maximum file size. It is limited because the page holds several copies of the file in memory. */
const FILE_BYTES_MAX = 100_000_000
/** The page can respond between two chunks. */
const CHUNK_BYTES = 256 * 1024

type Format = Omit<ImportOptions, 'columns'>

const ENCODINGS = [
  'utf-16le',
  'utf-16be',
  'windows-1250',
  'windows-1251',
  'windows-1252',
  'windows-1253',
  'windows-1254',
  'windows-1257',
  'iso-8859-2',
  'macintosh',
  'big5',
  'euc-kr',
  'shift_jis',
  'gbk',
]
const DATE_FORMATS = [
  'DD/MM/YYYY',
  'DD.MM.YYYY',
  'DD-MM-YYYY',
  'MM/DD/YYYY',
  'MM.DD.YYYY',
  'MM-DD-YYYY',
  'YYYY/MM/DD',
]

const LABELS = {
  null: 'NULL in text',
  decimal: 'Decimal mark',
  'date-format': 'Date format',
  colsep: 'Separator',
  encoding: 'Encoding',
  from: 'Saved by',
  skip: 'Rows to skip',
}

const option: ImportOptions['option'] = (flag, value) => {
  if (flag === 'columns') return 'the preview'
  return value === undefined
    ? `"${LABELS[flag]}"`
    : `"${LABELS[flag]}: ${value === '' ? 'Empty cells' : value}"`
}

const asChoices = (names: readonly string[]): Record<string, string> =>
  Object.fromEntries(names.map((name) => [name, name]))

const CHOICES: readonly (readonly [keyof Format, string, Readonly<Record<string, string>>])[] = [
  ['nullText', LABELS.null, { 'Empty cells': '', ...asChoices(['NULL', 'null', '\\N', ...MISSING_WORDS]) }],
  ['decimal', LABELS.decimal, { Comma: ',', Point: '.' }],
  ['dateFormat', LABELS['date-format'], asChoices(DATE_FORMATS)],
  ['from', LABELS.from, { Console: 'console', Shell: 'shell', Other: 'other' }],
  ['separator', LABELS.colsep, { Comma: ',', 'Comma and space': ', ', Semicolon: ';', Tab: '\t' }],
  ['encoding', LABELS.encoding, asChoices(ENCODINGS)],
]

interface ImportInit {
  readonly tables: readonly Table[]
  /** The open table, which the dialog offers as the target. */
  readonly current: string | undefined
  /** Called after rows were imported into the table. Gets no table to show if the user has moved on. */
  readonly done: (table: string | undefined) => void
}

export function ImportButton(init: ImportInit): JSX.Element {
  const [isOpen, setOpen] = useOpened<true>()
  const [cannotLoad, cannotWrite] = [useReason('load'), useReason('write')]
  const reason = cannotLoad && cannotWrite
  return (
    <>
      <button type="button" disabled={reason !== undefined} title={reason} onClick={() => setOpen(true)}>
        Import CSV
      </button>
      {isOpen && <ImportDialog {...init} close={() => setOpen(undefined)} />}
    </>
  )
}

function ImportDialog({
  tables,
  current,
  done,
  close,
}: ImportInit & { readonly close: () => void }): JSX.Element {
  const { connection, session, say } = useShared()
  const [file, setFile] = useState<File>()
  const [name, setName] = useState('')
  const [format, setFormat] = useState<Format>({})
  const [accepted, setAccepted] = useState<ImportPlan>()
  const [problem, setProblem] = useProblem()
  const [progress, setProgress] = useState<number>()
  const isClosed = useIsClosed()
  const [isBusy, act] = useAction()
  const existing = tables.find((one) => one.name.toLowerCase() === name.trim().toLowerCase())
  const columns = existing?.columns.filter(({ isGenerated }) => !isGenerated)
  const { plan, error, isChecking } = usePlan(file, { ...format, columns })
  const isReady =
    plan !== undefined && !isChecking && !error && (plan.doubts.length === 0 || accepted === plan)

  const [areOptionsOpen, setOptionsOpen] = useState(false)
  // Not for doubts, because the options would push them and the preview out of sight.
  useEffect(() => {
    if (Object.values(LABELS).some((label) => error?.includes(`"${label}`))) setOptionsOpen(true)
  }, [error])

  const change = (changed: Format): void => {
    setFormat({ ...format, ...changed })
    setProblem(undefined)
  }
  /** Returns the number of rows that SQLite inserted, if known. */
  const write = async (
    target: ImportTarget,
    statements: readonly ImportStatement[],
  ): Promise<number | undefined> => {
    const mayLoad = session.may.load === true
    if (!mayLoad || (session.may.write === true && prefersTransaction(target))) {
      const steps = importSteps(target, statements)
      if (!mayLoad || fitsTransaction(steps)) return await importInTransaction(connection, steps, setProgress)
    }
    await load(connection, target, statements)
    return undefined
  }
  const run = async (): Promise<void> => {
    if (!isReady) return
    setProblem(undefined)
    try {
      const statements: ImportStatement[] = []
      for await (const statement of importStatements(name.trim(), plan)) statements.push(statement)
      const target = await readImportTarget(name.trim(), async (sql) =>
        existing ? await rowsOf(connection, sql) : [],
      )
      const { rows, caveats } = importSummary(target, plan.count, await write(target, statements))
      say(`Imported ${rows}${caveats}`)
      done(isClosed() ? undefined : name.trim())
      close()
    } catch (error) {
      setProblem(
        `${mayBeApplied(error) ? 'Check the table before you retry' : 'Nothing was imported'}: ${textOf(error)}`,
      )
    }
  }
  return (
    <Dialog title="Import a CSV file" close={close} isWide>
      <Form submit={() => act(run)}>
        <fieldset disabled={isBusy}>
          <Field
            label="File"
            hint="Separated by commas, semicolons or tabs. A JSON array or NDJSON works too."
          >
            <input
              type="file"
              accept=".csv,.tsv,.txt,.json,.jsonl,.ndjson,text/csv"
              required
              onChange={({ currentTarget }) => {
                const [chosen] = currentTarget.files ?? []
                setFile(chosen)
                change({ into: undefined })
                if (name === '') setName(chosen?.name.replace(/\.\w+$/, '') ?? '')
              }}
            />
          </Field>
          <Field
            label="Table"
            hint={existing ? 'Existing rows are kept.' : 'A new table; the first row names its columns.'}
          >
            <Input
              required
              value={name}
              change={(text) => {
                setName(text)
                change({ into: undefined })
              }}
            />
          </Field>
          {current && current !== name && (
            <p>
              <button
                type="button"
                onClick={() => {
                  setName(current)
                  change({ into: undefined })
                }}
              >
                Use <Text text={current} />
              </button>
            </p>
          )}
          <details open={areOptionsOpen} onToggle={({ currentTarget }) => setOptionsOpen(currentTarget.open)}>
            <summary>Options</summary>
            <div class="pairs">
              <Field label={LABELS.skip}>
                <Input
                  type="number"
                  min="0"
                  change={(text) => change({ skip: text === '' ? undefined : Number(text) })}
                />
              </Field>
              {CHOICES.map(([option, label, values]) => (
                <Field key={option} label={label}>
                  <select
                    onChange={({ currentTarget }) =>
                      change({
                        [option]: values[currentTarget.value],
                        ...(option === 'separator' && { into: undefined }),
                      })
                    }
                  >
                    {['Default', ...Object.keys(values)].map((text) => (
                      <option key={text}>{text}</option>
                    ))}
                  </select>
                </Field>
              ))}
            </div>
          </details>
          {plan && (
            <ImportPreview
              plan={plan}
              columns={columns}
              into={format.into}
              remap={(into) => change({ into })}
            />
          )}
          {plan !== undefined && plan.doubts.length > 0 && (
            <label class="choice">
              <input
                type="checkbox"
                disabled={isChecking}
                checked={accepted === plan}
                onChange={({ currentTarget }) => setAccepted(currentTarget.checked ? plan : undefined)}
              />
              Accept the warnings
            </label>
          )}
        </fieldset>
        {isChecking && <progress aria-label="Checking" />}
        {isBusy && <progress aria-label="Importing" value={progress} />}
        <Problem text={error ?? problem} />
        <div class="tools">
          <button type="submit" class="main" disabled={isBusy || !isReady}>
            Import
          </button>
          <button type="button" disabled={isBusy} onClick={close}>
            Close
          </button>
        </div>
      </Form>
    </Dialog>
  )
}

interface Planned {
  readonly plan?: ImportPlan | undefined
  readonly error?: string
}

/** Checks the file again whenever an option changes. Keeps the last plan meanwhile, so that its controls keep the focus. */
function usePlan(file: File | undefined, options: ImportOptions): Planned & { readonly isChecking: boolean } {
  const check = useMemo(() => new AbortController(), [file, JSON.stringify(options)])
  const [last, setLast] = useState<Planned & { readonly check?: AbortController }>({})
  useEffect(() => {
    if (file === undefined) return
    const { signal } = check
    void planImport(() => chunksOf(file, signal), parse, { ...options, option, fileName: file.name })
      .then(
        (plan) => ({ plan }),
        // An invalid mapping can only be corrected in the preview.
        (error) => ({ plan: options.into && last.plan, error: `Nothing was imported: ${textOf(error)}` }),
      )
      .then((planned) => signal.aborted || setLast({ ...planned, check }))
    return () => check.abort()
  }, [check])
  return file === undefined ? { isChecking: false } : { ...last, isChecking: last.check !== check }
}

async function* chunksOf(file: File, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  if (file.size > FILE_BYTES_MAX) {
    throw new Error(`the file exceeds ${bytesText(FILE_BYTES_MAX)}; use ".import" in debros shell`)
  }
  for (let at = 0; at < file.size; at += CHUNK_BYTES) {
    signal.throwIfAborted()
    yield new Uint8Array(await file.slice(at, at + CHUNK_BYTES).arrayBuffer())
  }
}

async function rowsOf(connection: Connection, sql: string): Promise<string[][]> {
  const [result] = (await connection.call<SqlAnswer>('sql', { statements: [{ sql }] })).results
  if (result?.kind === 'error') throw new Error(result.message)
  return result?.kind === 'rows' ? result.rows.map((row) => row.map((cell) => textOfCell(cell))) : []
}

async function load(
  connection: Connection,
  target: ImportTarget,
  statements: readonly ImportStatement[],
): Promise<void> {
  const text = new Blob(statements.map(({ sql }) => `${sql};\n`))
  const { signal } = new AbortController()
  const answer = (await connection.upload('restore', text, () => {}, signal)) as {
    readonly error?: string
  }
  if (answer.error !== undefined) throw new Error(explainLoadError(target, located(answer.error, statements)))
}

/** Maps the SQL line number in the node's error to the line of the CSV file. */
function located(message: string, statements: readonly ImportStatement[]): string {
  const [prefix = '', found] = /^line (\d+): /.exec(message) ?? []
  let left = Number(found)
  const failed = statements.find(({ sql }) => {
    left -= sql.split('\n').length
    return left <= 0
  })
  return failed?.line === undefined ? message : `line ${failed.line}: ${message.slice(prefix.length)}`
}
