/** `debros history`: lists the writes that changed a table. */
import { NEWEST_MS } from '../../backup/format/index.ts'
import type { TableChange, TableWatch } from '../../backup/index.ts'
import { checkNamespace, DEFAULT_NAMESPACE, DebrosError, hasErrorCode, suggest } from '../../base/index.ts'
import type { CommandContext } from '../command-context.ts'
import { type ApiOptions, withApi } from '../connect/api-options.ts'
import { impliedNamespace } from '../connect/implied-namespace.ts'
import { prettyJson } from '../io.ts'
import { namespaceNamed, wholeNumber } from '../option-values.ts'
import { formatTable } from '../terminal/table.ts'
import { nodeArchives, withReplay } from './archive-source.ts'
import { type BackupCall, skipEntryOption, withEndpoint } from './backup-call.ts'
import { formatLocalTime } from './restore-point.ts'

const STATEMENT_CHARS = 60
const COUNT = 20
const LOADS = {
  file: '(a file was loaded)',
  text: '(SQL text was loaded)',
  request: '(a large request)',
  branch: '(replaced by a branch)',
}

const HISTORY_HELP = `
Pass the log index in the first column to "debros restore --before" to restore the namespace to its state before that
write. Changes made by triggers and foreign keys are included.

Examples:
  $ debros history orders --namespace shop
  $ debros history orders --count 100 --json
`

interface HistoryOptions extends ApiOptions {
  readonly namespace: string
  readonly request?: string
  readonly count: number
  readonly json?: boolean
}

export function addHistoryCommand({ program, io }: CommandContext): void {
  const command = program
    .command('history')
    .argument('<table>', 'table name; the table may have been dropped')
    .summary('list the writes that changed a table')
    .description('Lists the writes that changed a table, newest first, as far back as the archive reaches.')
    .option(
      '--namespace <name>',
      'namespace of the table (default: that in debros.json, otherwise "default")',
      namespaceNamed,
    )
    .option('--request <key>', 'show only the request with this Idempotency-Key')
    .option('-n, --count <number>', 'maximum number of writes to list', wholeNumber(1, 10_000), COUNT)
    .option('--json', 'print JSON, with full statements')
    .addOption(skipEntryOption())
    .addHelpText('after', HISTORY_HELP)
  withApi(command).action(
    async (table: string, given: Omit<HistoryOptions, 'namespace'> & { namespace?: string }) => {
      const options = {
        ...given,
        namespace: given.namespace ?? impliedNamespace(io, given) ?? DEFAULT_NAMESPACE,
      }
      await withEndpoint(options, io, async (call) => {
        const { changes, tables } = await changesOf(call, table, options)
        if (options.json === true) io.out(prettyJson(changes.map(jsonOf)))
        else if (changes.length === 0)
          io.out(
            `Nothing has changed a table ${table} in the namespace ${options.namespace} since the archive began`,
          )
        else io.out(tableOf(changes))
        if (changes.length > 0 || tables.has(table.toLowerCase())) return
        const similar = suggest(table, tables)
        const hint = similar === undefined ? 'Check the name and --namespace' : `Did you mean ${similar}?`
        throw new DebrosError('TABLE_NOT_FOUND', `no such table in ${options.namespace}: ${table}. ${hint}`)
      })
    },
  )
}

/** Lists the changes, newest first. Goes back one base snapshot at a time until it has `count` changes. */
async function changesOf(
  call: BackupCall,
  table: string,
  { namespace, request, count }: HistoryOptions,
): Promise<{ readonly changes: readonly TableChange[]; readonly tables: ReadonlySet<string> }> {
  checkNamespace(namespace)
  const backup = await import('../../backup/index.ts')
  const changes: TableChange[] = []
  const tables = new Set<string>()
  let oneByOne = false
  const source = nodeArchives(call)
  let { index: through } = await source.find({ atMs: NEWEST_MS })
  while (through > 0 && changes.length < count) {
    const newWatch = (): TableWatch => new backup.TableWatch({ namespace, table, request, oneByOne })
    try {
      const { baseIndex, watch } = await withReplay(
        call,
        { source, index: through, newWatch },
        async (replay, _, watch) => {
          if (tables.size === 0) await replay.checkKnown(namespace)
          return { baseIndex: replay.baseIndex, watch: watch as TableWatch } // set, because `newWatch` was given
        },
      )
      oneByOne = watch.hasMissed
      if (oneByOne) continue
      for (const name of watch.tables) tables.add(name)
      changes.push(...watch.changes.toReversed())
      if (baseIndex === through) break
      through = baseIndex
    } catch (error) {
      if (changes.length > 0 && hasErrorCode(error, 'ARCHIVE_MOMENT_MISSING')) break
      throw error
    }
  }
  return { changes: changes.slice(0, count), tables }
}

function tableOf(changes: readonly TableChange[]): string {
  const showsCallers = changes.some(({ caller }) => caller !== undefined)
  const rows = changes.map(({ index, timeMs, rows, caller = '-', ...change }) => [
    String(index),
    formatLocalTime(timeMs),
    String(rows ?? '-'),
    ...(showsCallers ? [caller] : []),
    describeStatements(change),
  ])
  const time = `TIME (${Intl.DateTimeFormat().resolvedOptions().timeZone ?? 'local'})`
  return formatTable(['BEFORE', time, 'ROWS', ...(showsCallers ? ['CALLER'] : []), 'STATEMENT'], rows)
}

function describeStatements(change: Pick<TableChange, 'load' | 'statements'>): string {
  const { load = 'request', statements } = change
  const [first, ...others] = statements
  if (first === undefined) return LOADS[load]
  return others.length === 0 ? shortened(first) : `${shortened(first)} (and ${others.length} more)`
}

function shortened(sql: string): string {
  const line = sql.replaceAll(/\s+/g, ' ').trim()
  return line.length <= STATEMENT_CHARS ? line : `${line.slice(0, STATEMENT_CHARS - 1)}…`
}

function jsonOf({ index, timeMs, rows, ...about }: TableChange): object {
  return { before: index, time: new Date(timeMs).toISOString(), rows: rows ?? null, ...about }
}
