/** A read-only connection to PostgreSQL. No message shows its URL, which may hold a password. */
import { addAbortListener } from 'node:events'
import { TLSSocket } from 'node:tls'
import pg from 'pg'
import pgpass from 'pgpass'
import { DebrosError, errorMessage } from '../../base/index.ts'

/** An `@`, `/`, `?` or `#` in a password would make its rest look like a host or database, which errors name. */
const WELL_FORMED = /^postgres(?:ql)?:\/\/[^/?#]*(?:\/[^?#@]*)?(?:\?\w+=[^#]*)?$/
const PARAMETERS =
  'dbname host port user password options ssl sslmode sslrootcert sslcert sslkey channel_binding'.split(' ')
/** These tune other programs' connections. Any other parameter might choose the database, or secure the connection. */
const IGNORED =
  /^(?:(?:application_name|connect_timeout|pgbouncer|connection_limit|pool_timeout|supa)=|schema=public$)/
const FROM_ENV = {
  sslmode: 'PGSSLMODE',
  sslrootcert: 'PGSSLROOTCERT',
  sslcert: 'PGSSLCERT',
  sslkey: 'PGSSLKEY',
  channel_binding: 'PGCHANNELBINDING',
}
const CONNECT_MS = 30_000
const VERSION_MIN = 120_000
const NO_MATCHING_RULE = '28000'
const DENIED = '42501'
const AS_TEXT = { getTypeParser: () => String }

/** They fix how values are printed, whatever the role's or the database's own settings are. */
const SETTINGS = [
  "search_path = ''",
  "client_encoding = 'UTF8'",
  "TimeZone = 'UTC'",
  "DateStyle = 'ISO, YMD'",
  "IntervalStyle = 'iso_8601'",
  "bytea_output = 'hex'",
  'extra_float_digits = 3',
  'standard_conforming_strings = on',
  // PostgreSQL then fails a query from which a policy would hide rows.
  'row_security = off',
  'statement_timeout = 0',
  'idle_in_transaction_session_timeout = 0',
  "lock_timeout = '60s'",
]

export function importFailed(message: string, cause?: unknown): DebrosError {
  return new DebrosError('IMPORT_FAILED', message, { cause })
}

export class PostgresSource implements AsyncDisposable {
  readonly #client: pg.Client
  readonly #aborting: Disposable

  static async connect(url: string, env: NodeJS.ProcessEnv, signal: AbortSignal): Promise<PostgresSource> {
    const { base, parameters } = parseUrl(url, env)
    const mustBind = parameters.get('channel_binding') === 'require'
    // As in libpq, which the driver follows only on request, and never for `prefer`.
    const mode = parameters.get('sslmode') ?? 'prefer'
    const open = async (sslmode: string): Promise<pg.Client> => {
      parameters.set('sslmode', sslmode)
      parameters.set('uselibpqcompat', 'true')
      const settings = {
        connectionTimeoutMillis: CONNECT_MS,
        keepAlive: true,
        enableChannelBinding: mustBind,
        application_name: 'debros import',
      }
      const client = new pg.Client({ ...settings, connectionString: `${base}?${parameters}` })
      if (!client.password) Object.assign(client, { password: savedPassword })
      if (mustBind) requireChannelBinding(client)
      client.on('error', () => {}) // the next query fails
      await client.connect().catch((error: unknown) => {
        client.connection.stream.destroy()
        throw error
      })
      return client
    }
    const isOptional = mode === 'prefer' || mode === 'allow'
    const client = await open(isOptional ? 'prefer' : mode)
      .catch((error: unknown) => {
        const isFinal = error instanceof pg.DatabaseError && error.code !== NO_MATCHING_RULE
        return isOptional && !isFinal ? open('disable') : Promise.reject(error)
      })
      .catch((error: unknown) => {
        const [first = error] = error instanceof AggregateError ? error.errors : []
        const why = errorMessage(first)
        const advice = why.includes('password') ? '. A password can be in PGPASSWORD or ~/.pgpass' : ''
        throw importFailed(`cannot connect to PostgreSQL: ${why}${advice}`)
      })
    return new PostgresSource(client, signal)
  }

  private constructor(client: pg.Client, signal: AbortSignal) {
    this.#client = client
    this.#aborting = addAbortListener(signal, () => client.connection.stream.destroy())
  }

  /** Which database this is, for people. */
  get description(): string {
    const { database, host, port } = this.#client
    return `${database} at ${host}:${port}`
  }

  /** Begins the snapshot. TRUNCATE and ALTER TABLE ignore snapshots, so the tables are locked against them first. */
  async begin(tables: readonly string[]): Promise<void> {
    await this.rows(
      `BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; ${SETTINGS.map((one) => `SET LOCAL ${one};`).join('')}`,
    )
    for (const table of tables) await this.rows(`LOCK TABLE ${table} IN ACCESS SHARE MODE`)
    const [server] = await this.rows<{ version: number }>(
      "SELECT current_setting('server_version_num')::int AS version",
    )
    if ((server?.version ?? 0) < VERSION_MIN) throw importFailed('importing needs PostgreSQL 12 or later')
    await this.rows("SELECT set_config(name, '0', true) FROM pg_settings WHERE name = 'transaction_timeout'")
  }

  async rows<Row extends object>(text: string, ...values: unknown[]): Promise<Row[]> {
    return (
      await this.#client.query<Row>(text, values).catch((error: unknown) => Promise.reject(failed(error)))
    ).rows
  }

  async count(from: string, condition: string): Promise<number> {
    const [row] = await this.rows<{ count: string }>(`SELECT count(*) FROM ${from} WHERE ${condition}`)
    return Number(row?.count)
  }

  /** The one value of a query, or undefined if the query fails. The snapshot stays usable. */
  async tryValue(text: string): Promise<string | null | undefined> {
    await this.rows('SAVEPOINT attempt')
    const result = await this.#client.query({ text, rowMode: 'array', types: AS_TEXT }).catch(() => undefined)
    await this.rows('ROLLBACK TO attempt; RELEASE attempt')
    return result?.rows[0]?.[0]
  }

  /** Passes on each row as it arrives. Nothing is read while `take` runs, so no rows pile up. */
  stream(text: string, take: (row: (string | null)[]) => void): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const query = new pg.Query({ text, rowMode: 'array', types: AS_TEXT } as pg.QueryArrayConfig)
    let hasFailed = false
    query.on('row', (row) => {
      try {
        if (!hasFailed) take(row)
      } catch (error) {
        hasFailed = true
        reject(error)
        this.#client.connection.stream.destroy()
      }
    })
    this.#client.query(query.on('end', () => resolve()).on('error', (error) => reject(failed(error))))
    return promise
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#aborting[Symbol.dispose]()
    await this.#client.end()
  }
}

/** Reads the URL as libpq does, where the driver would differ. */
function parseUrl(url: string, env: NodeJS.ProcessEnv): { base: string; parameters: URLSearchParams } {
  if (!WELL_FORMED.test(url))
    throw importFailed(
      'the URL must be like postgres://user@host:5432/database. Put the password in PGPASSWORD, or percent-encode it',
    )
  const [base = '', query] = url.split(/\?(.*)/)
  const given = [...new URLSearchParams(query)].filter((pair) => !IGNORED.test(pair.join('=')))
  if (given.some(([name]) => !PARAMETERS.includes(name)))
    throw importFailed(`the URL may have only these parameters: ${PARAMETERS.join(', ')}`)
  const { ssl, dbname, ...rest } = Object.fromEntries(given)
  const parameters = new URLSearchParams(rest)
  if (ssl !== undefined && !/^(?:false|0)$/.test(ssl) && !/^verify/.test(rest.sslmode ?? ''))
    parameters.set('sslmode', 'require')
  for (const [name, variable] of Object.entries(FROM_ENV))
    if (env[variable] && !parameters.has(name)) parameters.set(name, env[variable])
  if (parameters.get('sslrootcert') === 'system') {
    parameters.delete('sslrootcert')
    parameters.set('sslmode', 'verify-full')
  }
  const server = base.split('/', 3).join('/')
  return { base: dbname === undefined ? base : `${server}/${encodeURI(dbname)}`, parameters }
}

/** The driver only prefers channel binding. Without it, the connection ends before the password is used. */
function requireChannelBinding({ connection }: pg.Client): void {
  let isBound = false
  const reject = (): void => {
    connection.emit('error', new Error('the server does not offer channel binding, which is required'))
    connection.stream.destroy()
  }
  connection
    .on('authenticationCleartextPassword', reject)
    .on('authenticationMD5Password', reject)
    .on('authenticationSASL', ({ mechanisms }: { mechanisms: string[] }) => {
      if (!(connection.stream instanceof TLSSocket && mechanisms.includes('SCRAM-SHA-256-PLUS'))) reject()
    })
    .on('authenticationSASLFinal', () => {
      isBound = true
    })
    .on('authenticationOk', () => isBound || reject())
}

function savedPassword(connection: object): Promise<string> {
  return new Promise((resolve, reject) =>
    pgpass(connection, (password) =>
      password === undefined ? reject(new Error('it needs a password')) : resolve(password),
    ),
  )
}

function failed(error: unknown): DebrosError {
  const advice =
    error instanceof pg.DatabaseError && error.code === DENIED
      ? '. Connect as a role that may read every row, such as one with BYPASSRLS, or leave the table out with --exclude'
      : ''
  return importFailed(`PostgreSQL: ${errorMessage(error)}${advice}`, error)
}
