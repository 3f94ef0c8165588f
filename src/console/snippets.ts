/**
 * Renders the user's last action as ready-to-paste snippets for curl, the debros CLI and TypeScript. Snippets contain
 * no secrets; they read them from the environment.
 */

import type { Session } from '../server/console/index.ts'
import { isRead } from '../sql/portable/index.ts'
import { json, piped, shell } from './quoting.ts'
import { batchOf } from './statements.ts'
import { toBase64 } from './values.tsx'

/** A string, or binary data. */
export type Data = string | Uint8Array

export type Action =
  | { readonly kind: 'health' | 'backup' | 'activity' | 'access' }
  | { readonly kind: 'sql'; readonly sql: string; readonly level?: string }
  | { readonly kind: 'list'; readonly prefix: string }
  | { readonly kind: 'get' | 'delete'; readonly key: Data }
  | { readonly kind: 'put'; readonly key: Data; readonly value: Data; readonly ttlMs?: number }
  | { readonly kind: 'subscribe'; readonly topic: string }
  | { readonly kind: 'publish'; readonly topic: string; readonly message: string }
  /** A change feed subscription, optionally resuming at the cursor `from`. */
  | { readonly kind: 'changes'; readonly table: string; readonly from?: string | undefined }
  | { readonly kind: 'end-statement' | 'end-connection'; readonly id: number }
  | { readonly kind: 'restore'; readonly file: string }
  | { readonly kind: 'issue'; readonly key: KeyWanted }
  | { readonly kind: 'revoke'; readonly id: string }
  | { readonly kind: 'grant'; readonly wallet: string; readonly rights: readonly string[] }
  /** A row-level security check for a caller. Each claim is `name=value`. */
  | { readonly kind: 'rules'; readonly caller: string; readonly claims: readonly string[] }

interface KeyWanted {
  readonly name: string
  readonly rights: readonly string[]
  readonly lifetimeMs?: number
  readonly patterns: Readonly<Record<string, readonly string[]>>
}

interface SnippetContext {
  readonly session: Pick<Session, 'kind' | 'namespace' | 'places'>
  /** URL of the node that the page is connected to. */
  readonly url: string
}

export interface Snippets {
  readonly curl: string
  /** The CLI command. Absent if the CLI does not support the action. */
  readonly CLI?: string
  readonly TypeScript: string
}

interface Written {
  /** The curl arguments for rqlite's API. That API only supports password logins and the namespace `default`. */
  readonly api?: string
  /** Arguments of curl for the gateway. */
  readonly gateway?: string
  /** The console API call, used if neither rqlite's API nor the gateway supports the action. */
  readonly call: ConsoleCall
  readonly cli?: Command
  /** The TypeScript that follows the creation of `client`. If undefined, the snippet uses the console API call. */
  readonly code?: string
}

interface ConsoleCall {
  readonly name: string
  readonly body?: object
  /** The file to upload instead of a JSON body. */
  readonly file?: string
  /** The file in which to save the response. */
  readonly saves?: string
}

interface Command {
  readonly name: string
  readonly options?: readonly string[]
  readonly values?: readonly string[]
  /** Bytes to pipe to the command's standard input. */
  readonly input?: Uint8Array
  /** Whether the command calls a node's HTTP API, which serves only the namespace `default`. */
  readonly isHttp?: boolean
}

export function snippetsOf(action: Action, context: SnippetContext): Snippets {
  const written = write(action, context)
  const { cli, code } = written
  const command = cli && commandOf(cli, context)
  return {
    curl: curlOf(written, context),
    ...(command !== undefined && { CLI: command }),
    TypeScript: code === undefined ? fetchOf(written.call, context) : clientOf(code, context),
  }
}

function isBound({ session: { kind } }: SnippetContext): boolean {
  return kind === 'key' || kind === 'wallet' || kind === 'person'
}

function curlOf({ api, gateway, call }: Written, context: SnippetContext): string {
  const { session, url } = context
  const { kind, namespace } = session
  const login = isBound(context)
    ? '-H "Authorization: Bearer $DEBROS_API_KEY" '
    : kind === 'user'
      ? '-u "$DEBROS_USER" '
      : ''
  const isDefault = namespace === 'default' && !isBound(context)
  const hasApi = url !== session.places.gateway
  // A gateway's routes do not let password users or anonymous callers choose a namespace. So outside the `default`
  // namespace, their snippet calls the console API instead.
  const rest =
    (isDefault && hasApi ? api : undefined) ?? (isDefault || isBound(context) ? gateway : undefined)
  return `curl -s ${login}${rest ?? callOf(call, context)}`
}

function callOf({ name, body = {}, file, saves }: ConsoleCall, { session, url }: SnippetContext): string {
  const space = session.namespace === 'default' ? '' : `-H ${shell(`X-Namespace: ${session.namespace}`)} `
  const sent = file === undefined ? `-d ${shell(json(body))}` : `--data-binary ${shell(`@${file}`)}`
  return `${space}${shell(`${url}/console/api/${name}`)} ${sent}${saves === undefined ? '' : ` -o ${saves}`}`
}

function commandOf(command: Command, context: SnippetContext): string | undefined {
  const { name, options = [], values = [], input, isHttp = false } = command
  const { session, url } = context
  const { namespace, places } = session
  if (isHttp && (namespace !== 'default' || isBound(context))) return undefined
  if (values.some((value) => value.includes('\0'))) return undefined // arguments cannot contain NUL
  const api = url === places.gateway ? (places.api ?? url) : url
  const where = isHttp
    ? /:\/\/(?:localhost|127\.0\.0\.1):5001$/.test(api)
      ? []
      : ['--api', api]
    : [...peers(places.peer), ...(namespace === 'default' ? [] : ['--namespace', namespace])]
  const end = values.some((value) => /^-./.test(value)) ? ['--'] : []
  const words = [...name.split(' '), ...where, ...options, ...end, ...values]
  return `${input === undefined ? '' : piped(input)}debros ${words.map(shell).join(' ')}`
}

/** The `--peers` option. Omitted for the addresses of `debros dev`, which are the default. */
function peers(peer: string | undefined): string[] {
  return peer === undefined || /^(?:localhost|127\.0\.0\.1):400[123]$/.test(peer) ? [] : ['--peers', peer]
}

function clientOf(code: string, context: SnippetContext): string {
  const { kind, namespace, places } = context.session
  const [, peer] = peers(places.peer)
  const options = [
    `appName: ${json(namespace)}`,
    ...(peer === undefined ? [] : [`bootstrapPeers: [${json(peer)}]`]),
    ...(isBound(context) ? ['apiKey: process.env.DEBROS_API_KEY'] : []),
    ...(kind === 'user' ? ['credentials: { username, password: rest.join(":") }'] : []),
  ]
  return [
    "import { newClient } from 'debros/client'",
    '',
    ...(kind === 'user' ? ["const [username, ...rest] = process.env.DEBROS_USER.split(':')"] : []),
    `const client = newClient({ ${options.join(', ')} })`,
    code,
    '',
  ].join('\n')
}

function fetchOf({ name, body = {}, file, saves }: ConsoleCall, context: SnippetContext): string {
  const { session, url } = context
  const login = isBound(context)
    ? ['authorization: "Bearer " + process.env.DEBROS_API_KEY']
    : session.kind === 'user'
      ? ["authorization: 'Basic ' + Buffer.from(process.env.DEBROS_USER).toString('base64')"]
      : []
  const headers = [...login, `'x-namespace': ${json(session.namespace)}`]
  return [
    ...(file === undefined ? [] : ["import { readFile } from 'node:fs/promises'", '']),
    ...(saves === undefined ? [] : ["import { writeFile } from 'node:fs/promises'", '']),
    `const response = await fetch(${json(`${url}/console/api/${name}`)}, {`,
    "  method: 'POST',",
    `  headers: { ${headers.join(', ')} },`,
    `  body: ${file === undefined ? `JSON.stringify(${json(body)})` : `await readFile(${json(file)})`},`,
    '})',
    'if (!response.ok) throw new Error(await response.text())',
    saves === undefined
      ? 'console.log(await response.json())'
      : `await writeFile(${json(saves)}, response.body)`,
    '',
  ].join('\n')
}

function write(action: Action, { session, url }: SnippetContext): Written {
  const { gateway = '' } = session.places
  const api = (path: string): string => shell(`${url}${path}`)
  const at = (path: string, query: Readonly<Record<string, string | undefined>> = {}): string => {
    const search = Object.entries(query).flatMap(([name, value]) =>
      value === undefined ? [] : `${name}=${encodeURIComponent(value.toWellFormed())}`,
    )
    return shell(`${gateway}/v1/${path}${search.length === 0 ? '' : `?${search.join('&')}`}`)
  }
  const served = (rest: string): { readonly gateway?: string } => (gateway === '' ? {} : { gateway: rest })
  const post = (path: string, body: object): { readonly gateway?: string } =>
    served(`${at(path)} -d ${shell(json(body))}`)
  switch (action.kind) {
    case 'health':
      return {
        api: api('/nodes?pretty&ver=2'),
        ...served(at('health')),
        call: { name: 'health' },
        cli: { name: 'doctor' },
        code: 'console.log(await client.network().getCheckups())',
      }
    case 'sql':
      return writeSql(action, { api, post })
    case 'list':
      return {
        ...served(at('storage/list', { prefix: action.prefix })),
        call: { name: 'keys', body: { prefix: base64(action.prefix), limit: 100 } },
        cli: { name: 'storage list', values: [action.prefix] },
        code: `for await (const { key } of client.storage().entries({ prefix: ${json(action.prefix)} })) console.log(key)`,
      }
    case 'get':
    case 'delete': {
      const { kind, key } = action
      const known = typeof key === 'string'
      return {
        ...(known &&
          served(kind === 'get' ? at('storage/get', { key }) : `-X DELETE ${at('storage/delete', { key })}`)),
        call: { name: kind === 'get' ? 'key-get' : 'key-delete', body: { key: base64(key) } },
        ...(known && { cli: { name: `storage ${kind}`, values: [key] } }),
        code: `console.log(await client.storage().${kind}(${data(key)}))`,
      }
    }
    case 'put':
      return writePut(action, { at, served })
    case 'subscribe':
      return {
        call: { name: 'subscribe', body: { topic: action.topic } },
        cli: { name: 'pubsub subscribe', values: [action.topic] },
        code: `for await (const { data } of await client.pubsub().subscribe(${json(action.topic)})) {\n  console.log(new TextDecoder().decode(data))\n}`,
      }
    case 'publish': {
      const { topic, message } = action
      return {
        ...post('pubsub/publish', { topic, data_base64: base64(message) }),
        call: { name: 'publish', body: { topic, data: message } },
        cli: given('pubsub publish', topic, message),
        code: `await client.pubsub().publish(${json(topic)}, ${json(message)})`,
      }
    }
    case 'changes': {
      const { table, from } = action
      const tables = table === '' ? [] : [table]
      const position = from === undefined ? {} : { from }
      const filter = table === '' ? {} : { tables: table }
      const options = from === undefined ? '' : `, { from: ${json(from)} }`
      return {
        // The gateway's table list is comma-separated, so it cannot express a name with a comma.
        ...(!table.includes(',') && served(`-N ${at('db/changes', { ...filter, ...position })}`)),
        call: { name: 'changes', body: { ...(table !== '' && { tables }), ...position } },
        cli: { name: 'changes', values: tables, ...(from !== undefined && { options: ['--from', from] }) },
        code: `for await (const event of await client.database().changes(${json(table === '' ? {} : { tables })}${options})) {\n  console.dir(event, { depth: null })\n}`,
      }
    }
    case 'activity':
      return { call: { name: 'activity' } }
    case 'end-statement':
    case 'end-connection':
      return { call: { name: action.kind, body: { id: action.id } } }
    case 'backup':
      return {
        api: `${api('/db/backup')} -o backup.db`,
        call: { name: 'backup', body: { format: 'binary' }, saves: 'backup.db' },
        cli: { name: 'backup', values: ['backup.db'], isHttp: true },
      }
    case 'restore': {
      const { file } = action
      return {
        api: `${api('/db/load')} --data-binary ${shell(`@${file}`)}`,
        call: { name: 'restore', file },
        cli: { name: 'restore', options: ['--replace'], values: [file], isHttp: true },
      }
    }
    case 'access':
      return {
        call: { name: 'access' },
        cli: { name: 'key list' },
        code: 'console.log(await client.keys().list())',
      }
    case 'issue':
      return writeIssue(action.key)
    case 'revoke': {
      const { id } = action
      return {
        call: { name: 'key-revoke', body: { id } },
        cli: { name: 'key revoke', values: [id] },
        code: `await client.keys().revoke(${json(id)})`,
      }
    }
    case 'grant': {
      const { wallet, rights } = action
      const body = { wallet, rights }
      return {
        ...served(`-X PUT ${at('auth/grants')} -d ${shell(json(body))}`),
        call: { name: 'grant', body },
      }
    }
    case 'rules': {
      const { caller, claims } = action
      const options = claims.map((claim) => `--claim=${claim}`)
      return {
        call: { name: 'rules', body: { caller, claims } },
        cli: { name: 'rules check', options, values: caller === '' ? [] : [caller] },
      }
    }
  }
}

/** Builds the snippets for a SQL action. Multiple statements run as one transaction. */
function writeSql(
  { sql, level = 'linearizable' }: Extract<Action, { kind: 'sql' }>,
  {
    api,
    post,
  }: {
    readonly api: (path: string) => string
    readonly post: (path: string, body: object) => { readonly gateway?: string }
  },
): Written {
  const { statements: all, transaction, hasControl } = batchOf(sql)
  const [first = sql] = hasControl ? [] : all
  const isOne = !transaction
  const reads = isOne && !hasControl && isRead(first)
  const isUsual = level === 'linearizable' || !reads
  const options = isUsual ? '' : `, [], { level: ${json(level)} }`
  const found = isOne
    ? post(reads ? 'db/query' : 'db/exec', { sql: first })
    : post('db/transaction', { statements: all })
  const query = `/db/request?pretty${reads ? `&level=${level}` : ''}${isOne ? '' : '&transaction'}`
  return {
    api: `${api(query)} -H 'Content-Type: application/json' -d ${shell(json(isOne ? [first] : all))}`,
    ...(isUsual && found),
    call: {
      name: 'sql',
      body: { statements: (isOne ? [first] : all).map((one) => ({ sql: one })), level, transaction: !isOne },
    },
    cli: {
      name: reads ? 'query' : 'exec',
      values: [isOne ? first : all.join('\n')],
      ...(!isUsual && { options: ['--level', level] }),
    },
    code: isOne
      ? `const { rows } = await client.database().query(${json(first)}${options})\nconsole.log(rows)`
      : `console.log(await client.database().transaction([\n${all.map((one) => `  ${json(one)},`).join('\n')}\n]))`,
  }
}

function writePut(
  { key, value, ttlMs }: Extract<Action, { kind: 'put' }>,
  {
    at,
    served,
  }: {
    readonly at: (path: string, query?: Readonly<Record<string, string | undefined>>) => string
    readonly served: (rest: string) => { readonly gateway?: string }
  },
): Written {
  const ttl = ttlMs === undefined ? {} : { ttl: `${ttlMs}ms` }
  const isText = typeof value === 'string' && !value.includes('\0')
  const known = typeof key === 'string'
  return {
    ...(known &&
      served(
        isText
          ? `${at('storage/put', { key, ...ttl })} --data-raw ${shell(value)}`
          : `${at('storage/put', ttl)} -d ${shell(json({ key, value: base64(value) }))}`,
      )),
    call: {
      name: 'key-put',
      body: { key: base64(key), value: base64(value), ...(ttlMs !== undefined && { ttlMs }) },
    },
    ...(known && {
      cli: {
        ...given('storage put', key, value),
        ...(ttlMs !== undefined && { options: ['--ttl', `${ttlMs}ms`] }),
      },
    }),
    code: `await client.storage().put(${data(key)}, ${data(value)}${ttlMs === undefined ? '' : `, { ttlMs: ${ttlMs} }`})`,
  }
}

function writeIssue({ name, rights, lifetimeMs, patterns }: KeyWanted): Written {
  const narrowed = Object.fromEntries(Object.entries(patterns).filter(([, names]) => names.length > 0))
  const isNarrow = Object.keys(narrowed).length > 0
  const init = {
    name,
    rights,
    ...(lifetimeMs !== undefined && { lifetimeMs }),
    ...(isNarrow && { patterns: narrowed }),
  }
  return {
    call: { name: 'key-issue', body: init },
    cli: {
      name: 'key issue',
      options: [
        ...(name === '' ? [] : [`--name=${name}`]),
        `--rights=${rights.join(',')}`,
        ...Object.entries(narrowed).map(([what, names]) => `--${what}=${names.join(',')}`),
        ...(lifetimeMs === undefined ? [] : [`--expires=${lifetimeMs / 3_600_000}h`]),
      ],
    },
    code: `const { text } = await client.keys().issue(${json(init)})\nconsole.log(text)`,
  }
}

/**
 * Builds a CLI command with the value as an argument, or piped to standard input if necessary: for binary data, text
 * with a NUL byte, or "-" (which as an argument means standard input).
 */
function given(name: string, to: string, value: Data): Command {
  if (typeof value === 'string' && value !== '-' && !value.includes('\0'))
    return { name, values: [to, value] }
  return { name, values: [to, '-'], input: bytesOf(value) }
}

function data(value: Data): string {
  return typeof value === 'string' ? json(value) : `Uint8Array.from([${value.join(', ')}])`
}

function bytesOf(value: Data): Uint8Array {
  return typeof value === 'string' ? new TextEncoder().encode(value) : value
}

function base64(value: Data): string {
  return toBase64(bytesOf(value))
}
