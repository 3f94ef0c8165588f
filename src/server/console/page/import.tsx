/** Imports CSV files into tables, like `.import` of the shell. */

import type { Info } from 'csv-parse/browser/esm'
import { parse } from 'csv-parse/browser/esm/sync'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import {
  CSV_OPTIONS,
  type CsvCell,
  type CsvRow,
  csvFailure,
  csvRow,
  encodingOf,
  type ImportStatement,
  type ImportTarget,
  importStatements,
  readImport,
  separatorOf,
} from '../../../sql/portable/index.ts'
import { importInBatches } from './batch-import.ts'
import { CallFailed, type Connection } from './connection.ts'
import { bytesText, Dialog, Field, Form, Input, Problem } from './parts.tsx'
import { textOf, useAction, useReason, useShared } from './state.tsx'
import type { Table } from './table-sql.ts'

/** The maximum file size. It is limited because the page holds several copies of the file in memory. */
const FILE_BYTES_MAX = 100_000_000

const NULLS: Readonly<Record<string, Partial<ImportTarget>>> = {
  'Empty numbers': {},
  'All empty cells': { nullText: '' },
  'The word NULL': { nullText: 'NULL' },
  'As exported by the shell': { isExport: true },
}

interface ImportInit {
  readonly tables: readonly Table[]
  /** Called after rows were imported into the table. */
  readonly done: (table: string) => void
}

export function ImportButton(init: ImportInit): JSX.Element {
  const [isOpen, setOpen] = useState(false)
  const [cannotLoad, cannotWrite] = [useReason('load'), useReason('write')]
  const reason = cannotLoad && cannotWrite
  return (
    <>
      <button type="button" disabled={reason !== undefined} title={reason} onClick={() => setOpen(true)}>
        Import CSV
      </button>
      {isOpen && <ImportDialog {...init} close={() => setOpen(false)} />}
    </>
  )
}

function ImportDialog({ tables, done, close }: ImportInit & { readonly close: () => void }): JSX.Element {
  const { connection, session, say } = useShared()
  const [file, setFile] = useState<File>()
  const [name, setName] = useState('')
  const [skip, setSkip] = useState('')
  const [nulls, setNulls] = useState('Empty numbers')
  const [problem, setProblem] = useState<string>()
  const [progress, setProgress] = useState<number>()
  const [isBusy, act] = useAction()
  const existing = tables.find((one) => one.name.toLowerCase() === name.trim().toLowerCase())

  const run = async (): Promise<void> => {
    if (file === undefined) return
    setProblem(undefined)
    try {
      const stored = existing?.columns.filter(({ isGenerated }) => !isGenerated)
      const [columns, types] = [stored?.map((column) => column.name), stored?.map(({ type }) => type)]
      const required = stored?.map(({ isRequired }) => isRequired)
      const rows = asStream(rowsIn(await textIn(file), columns))
      const all = await readImport(rows, {
        columns,
        types,
        required,
        ...NULLS[nulls],
        skip: skip === '' ? undefined : Number(skip),
      })
      const statements: ImportStatement[] = []
      for await (const statement of importStatements(name.trim(), all)) statements.push(statement)
      if (session.may.load === true) await load(connection, statements)
      else await importInBatches(connection, statements, setProgress)
      const count = statements.length - Number(all.isNew)
      say([`Imported ${count.toLocaleString()} ${count === 1 ? 'row' : 'rows'}`, ...all.notes].join('; '))
      done(name.trim())
      close()
    } catch (error) {
      const isUnknown = error instanceof CallFailed && error.outcome !== 'not-applied'
      setProblem(
        `${isUnknown ? 'Check the table before you retry' : 'Nothing was imported'}: ${textOf(error)}`,
      )
    }
  }
  return (
    <Dialog title="Import a CSV file" close={close}>
      <Form submit={() => act(run)}>
        <Field label="File" hint="Separated by commas, semicolons or tabs.">
          <input
            type="file"
            accept=".csv,.tsv,.txt,text/csv"
            required
            onChange={({ currentTarget }) => {
              const [chosen] = currentTarget.files ?? []
              setFile(chosen)
              if (name === '') setName(chosen?.name.replace(/\.\w+$/, '') ?? '')
            }}
          />
        </Field>
        <Field
          label="Table"
          hint={existing ? 'Existing rows are kept.' : 'A new table; the first row names its columns.'}
        >
          <Input required value={name} change={setName} />
        </Field>
        <Field label="Rows to skip" hint="Title rows above the header row. Messages call this --skip.">
          <Input type="number" min="0" value={skip} change={setSkip} />
        </Field>
        <Field label="NULL values" hint="Quoted cells are never NULL.">
          <select value={nulls} onChange={({ currentTarget }) => setNulls(currentTarget.value)}>
            {Object.keys(NULLS).map((label) => (
              <option key={label}>{label}</option>
            ))}
          </select>
        </Field>
        {isBusy && <progress aria-label="Importing" value={progress} />}
        <Problem text={problem} />
        <div class="tools">
          <button type="submit" class="main" disabled={isBusy}>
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

async function load(connection: Connection, statements: readonly ImportStatement[]): Promise<void> {
  const text = new Blob(statements.map(({ sql }) => `${sql};\n`))
  const { signal } = new AbortController()
  const answer = (await connection.upload('restore', text, () => {}, signal)) as {
    readonly error?: string
  }
  if (answer.error !== undefined) throw new Error(located(answer.error, statements))
}

async function textIn(file: File): Promise<string> {
  if (file.size > FILE_BYTES_MAX) {
    throw new Error(`the file exceeds ${bytesText(FILE_BYTES_MAX)}; use ".import" in debros shell`)
  }
  const bytes = new Uint8Array(await file.arrayBuffer())
  const encoding = encodingOf(bytes)
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch {
    // Excel on Windows uses a legacy encoding, unless it is asked for "CSV UTF-8".
    throw new Error(`the file is not ${encoding.toUpperCase()}: save it as "CSV UTF-8"`)
  }
}

function rowsIn(text: string, columns: readonly string[] | undefined): CsvRow[] {
  const { separator, isNamed } = separatorOf(text.slice(0, 65_536), columns)
  const rows: CsvRow[] = []
  let line = 1
  for (const { info, record } of recordsIn(text, separator)) {
    if (line > 1 || !isNamed) rows.push(csvRow(line, record))
    line = info.lines + 1
  }
  return rows
}

interface CsvRecord {
  readonly info: Info
  readonly record: CsvCell[]
}

function recordsIn(text: string, delimiter: string): readonly CsvRecord[] {
  const options = { ...CSV_OPTIONS, record_delimiter: [...CSV_OPTIONS.record_delimiter], delimiter }
  try {
    return parse(text, options) as unknown as CsvRecord[] // the typings ignore the `info` option
  } catch (error) {
    throw csvFailure((error as { readonly lines?: number }).lines ?? 1, error as Error)
  }
}

async function* asStream<T>(items: Iterable<T>): AsyncGenerator<T> {
  yield* items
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
