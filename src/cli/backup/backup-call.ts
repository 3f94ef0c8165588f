/** The connection to the HTTP API of any node, which all backup commands use. */
import { Option } from 'commander'
import { DebrosError } from '../../base/index.ts'
import type { ApiOptions } from '../connect/api-options.ts'
import { suggestedCommand } from '../connect/suggested-command.ts'
import { endpointAt } from '../http/connection.ts'
import type { Endpoint } from '../http/endpoint.ts'
import { asArray, askJson, asObject } from '../http/responses.ts'
import { type Io, processStreams } from '../io.ts'
import { positiveNumber } from '../option-values.ts'
import { formatFlags } from '../shell-quoting.ts'
import { watchStopSignals } from '../stop-signals.ts'

export interface BackupCall {
  readonly endpoint: Endpoint
  readonly signal: AbortSignal
  readonly showProgress: ((text: string) => void) | undefined
  /** The log entries to leave out when an archive is replayed. */
  readonly skipEntry?: readonly number[] | undefined
  readonly warn?: (text: string) => void
}

export function skipEntryOption(): Option {
  return new Option(
    '--skip-entry <index>',
    'replay the archive without this log entry, which fails; can be repeated',
  ).argParser((text, earlier: readonly number[] = []) => [...earlier, positiveNumber(text)])
}

/** Runs a backup command against a node's HTTP API, with a signal that Ctrl-C aborts. */
export async function withEndpoint(
  options: ApiOptions & Pick<BackupCall, 'skipEntry'>,
  io: Io,
  use: (call: BackupCall) => Promise<void>,
): Promise<void> {
  const { error } = io.streams ?? processStreams()
  const showProgress =
    error.isTTY === true ? (text: string): void => void error.write(`\r\x1b[K${text}`) : undefined
  const endpoint = endpointAt(options, io.env)
  using stop = watchStopSignals(process)
  try {
    await use({
      endpoint,
      signal: stop.signal,
      showProgress,
      skipEntry: options.skipEntry,
      warn: (text) => io.error(text),
    })
  } finally {
    endpoint.close()
  }
}

/** Whether the node reports that the namespace does not exist. */
export async function isUnknownNamespace(
  { endpoint, signal }: BackupCall,
  namespace: string,
): Promise<boolean> {
  const response = await endpoint.call({
    path: 'db/backup',
    query: { namespace },
    timeout: 'silence',
    signal,
  })
  response.discard()
  return response.status === 404
}

export async function checkEmpty(call: BackupCall, namespace: string | undefined): Promise<void> {
  const [row] = await queryRows(
    call,
    "SELECT count(*) FROM sqlite_schema WHERE type = 'table' AND name <> 'sqlite_sequence'",
    namespace,
  )
  const count = Number(asArray(row)[0])
  if (count === 0) return
  const backup = suggestedCommand(['backup FILE', ...formatFlags({ '--namespace': namespace })].join(' '))
  throw new DebrosError(
    'SHELL_INPUT_INVALID',
    `the database has ${count} ${count === 1 ? 'table' : 'tables'}, which would be lost. Nothing was changed. Save the data with "${backup}", then use --replace to overwrite it`,
  )
}

export async function queryRows(
  { endpoint, signal }: BackupCall,
  sql: string,
  namespace: string | undefined,
): Promise<readonly unknown[]> {
  const query = { level: 'linearizable', ...(namespace !== undefined && { namespace }) }
  const headers = { 'Content-Type': 'application/json' }
  const body = JSON.stringify([sql])
  const response = asObject(
    await askJson(endpoint, { method: 'POST', path: 'db/query', query, headers, body, signal }),
  )
  return asArray(asObject(asArray(response.results)[0]).values)
}

export function adviseOnActivation(): string {
  return `A restore never changes which app runs. If you had deployed one, start it with "${suggestedCommand('deploy activate')}".`
}

export const SAVE_NEW_SECRET =
  "If this is a new cluster, save the cluster.secret of its data directory off the nodes now. It decrypts this cluster's " +
  'backups and archive, unless you have set recipients. Keep the old key for the old backups.'
