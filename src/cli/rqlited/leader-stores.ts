/**
 * Reads and writes the leader's name in Consul and etcd, over their HTTP APIs. Keys, values and settings are those of
 * github.com/rqlite/rqlite-disco-clients, so that nodes of both programs can share a store.
 */
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { DebrosError, formatHostPort, parseHostPort } from '../../base/index.ts'
import { createTlsFetch } from '../../base/proxy/index.ts'
import type { Fetch } from '../../client/index.ts'

/** TLS settings of Consul's client. As an extension, they are accepted for etcd too. */
const TLS_SETTINGS = [
  ...['address', 'ca_file', 'ca_path', 'ca_pem', 'cert_file', 'cert_pem', 'key_file', 'key_pem'],
  'insecure_skip_verify',
]

/** The record as it is stored, in JSON. */
export interface LeaderRecord {
  readonly id: string
  /** URL of the HTTP API. */
  readonly api_addr: string
  /** Raft address. */
  readonly addr: string
  /** The machine's host name, if the Raft address is a loopback address. rqlite ignores this field. */
  readonly host?: string
}

export interface LeaderStore {
  read(): Promise<LeaderRecord | undefined>
  /** Stores the record if there is none yet. Returns whether it was stored. */
  claim(record: LeaderRecord): Promise<boolean>
  write(record: LeaderRecord): Promise<void>
}

type Settings = Readonly<Record<string, unknown>>

const TIMEOUT_MS = 5_000

export async function consulStore(key: string, settings: Settings): Promise<LeaderStore> {
  const known = ['address', 'scheme', 'datacenter', 'basic_auth', 'token', 'token_file', 'namespace']
  const given = new SettingsReader(settings, [...known, 'partition', 'tls_config'])
  const tls = given.object('tls_config', TLS_SETTINGS)
  const basic = given.object('basic_auth', ['username', 'password'])
  const scheme = given.text('scheme') || 'http'
  const address = hostOf(given.text('address') || '127.0.0.1:8500', 8500)
  const token = given.text('token') || (await contentOf(given.text('token_file')))?.toString().trim()
  const user = basic && `${basic.text('username')}:${basic.text('password')}`
  const headers = {
    ...(token && { 'X-Consul-Token': token }),
    ...(user !== undefined && { Authorization: `Basic ${Buffer.from(user).toString('base64')}` }),
  }
  const where = {
    dc: given.text('datacenter'),
    ns: given.text('namespace'),
    partition: given.text('partition'),
  }
  const fetch = await fetchWith(tls)
  const ask = async (
    method: 'GET' | 'PUT',
    body?: string,
    extra: object = {},
  ): Promise<string | undefined> => {
    const parameters = Object.entries({ ...where, ...extra }).filter(([, value]) => value !== '')
    const path = `/v1/kv/rqlite/${encodeURIComponent(key)}/leader`
    const query = parameters.length === 0 ? '' : `?${new URLSearchParams(parameters)}`
    const url = `${scheme}://${address}${path}${query}`
    return await responseText('Consul', fetch, url, { method, headers, ...(body !== undefined && { body }) })
  }
  return {
    read: async () => {
      const [found] = JSON.parse((await ask('GET')) ?? '[]') as { Value: string | null }[]
      return found?.Value == null ? undefined : recordOf(found.Value)
    },
    claim: async (record) => (await ask('PUT', JSON.stringify(record), { cas: '0' }))?.trim() === 'true',
    write: async (record) => void (await ask('PUT', JSON.stringify(record))),
  }
}

/** The fields of Go's `tls.Config` that a JSON file can set. */
const GO_TLS = ['ServerName', 'InsecureSkipVerify']

/** Settings that tune the persistent connections of etcd's Go client. This client has no such connections. */
const ETCD_TUNING = [
  ...['auto-sync-interval', 'dial-timeout', 'dial-keep-alive-time', 'dial-keep-alive-timeout'],
  ...['max-call-send-msg-size', 'max-call-recv-msg-size', 'reject-old-cluster', 'permit-without-stream'],
]

export async function etcdStore(key: string, settings: Settings): Promise<LeaderStore> {
  const given = new SettingsReader(settings, [
    'endpoints',
    'username',
    'password',
    'TLS',
    'tls_config',
    ...ETCD_TUNING,
  ])
  const goTls = given.object('TLS', GO_TLS)
  const tls = given.object('tls_config', TLS_SETTINGS)
  const scheme = goTls === undefined && tls === undefined ? 'http' : 'https'
  const endpoints = given.texts('endpoints', ['localhost:2379']).map((endpoint) => {
    return /^https?:\/\//.test(endpoint)
      ? endpoint.replace(/\/$/, '')
      : `${scheme}://${hostOf(endpoint, 2379)}`
  })
  const [name, password] = [given.text('username'), given.text('password')]
  const fetch = await fetchWith(tls, goTls?.text('ServerName'), goTls?.flag('InsecureSkipVerify'))
  const post = async (
    path: string,
    body: object,
    authorization?: string,
  ): Promise<Record<string, unknown>> => {
    let failure: unknown
    for (const endpoint of endpoints) {
      try {
        const headers = { ...(authorization !== undefined && { Authorization: authorization }) }
        const request = { method: 'POST', headers, body: JSON.stringify(body) }
        return JSON.parse((await responseText('etcd', fetch, `${endpoint}/v3/${path}`, request)) ?? '{}')
      } catch (error) {
        failure = error
      }
    }
    throw failure
  }
  const ask = async (path: string, body: object): Promise<Record<string, unknown>> => {
    if (name === '') return await post(path, body)
    const { token } = await post('auth/authenticate', { name, password })
    return await post(path, body, String(token))
  }
  const at = base64(`/${key}/leader`)
  const put = (record: LeaderRecord) => ({ key: at, value: base64(JSON.stringify(record)) })
  return {
    read: async () => {
      const { kvs = [] } = (await ask('kv/range', { key: at })) as { kvs?: { value?: string }[] }
      return kvs[0]?.value === undefined ? undefined : recordOf(kvs[0].value)
    },
    claim: async (record) => {
      const absent = { key: at, target: 'VERSION', result: 'EQUAL', version: '0' }
      const answer = await ask('kv/txn', { compare: [absent], success: [{ request_put: put(record) }] })
      return answer.succeeded === true
    },
    write: async (record) => void (await ask('kv/put', put(record))),
  }
}

async function responseText(
  who: string,
  fetch: Fetch,
  url: string,
  init: Parameters<Fetch>[1],
): Promise<string | undefined> {
  const response = await fetch(url, { ...init, signal: AbortSignal.timeout(TIMEOUT_MS) })
  const text = await response.text()
  if (response.status === 404) return undefined
  if (!response.ok) throw new Error(`${who} answered ${response.status}: ${text.slice(0, 200).trim()}`)
  return text
}

function recordOf(value: string): LeaderRecord {
  const { id = '', api_addr = '', addr = '', host } = JSON.parse(Buffer.from(value, 'base64').toString())
  if (parseHostPort(String(addr)) === undefined) throw new Error('the stored leader has no Raft address')
  return {
    id: String(id),
    api_addr: String(api_addr),
    addr: String(addr),
    ...(host && { host: String(host) }),
  }
}

function base64(text: string): string {
  return Buffer.from(text).toString('base64')
}

function hostOf(text: string, port: number): string {
  const address = text.replace(/^https?:\/\//, '')
  const parsed = parseHostPort(address) ?? parseHostPort(`${address}:${port}`)
  if (parsed === undefined) throw invalidDiscoConfig(`${JSON.stringify(text)} is not host:port`)
  return formatHostPort(parsed)
}

async function fetchWith(tls: SettingsReader | undefined, servername = '', insecure = false): Promise<Fetch> {
  const [ca, cert, key] = await Promise.all(
    ['ca', 'cert', 'key'].map(async (name) => {
      const pem = tls?.text(`${name}_pem`) ?? ''
      return pem === '' ? await contentOf(tls?.text(`${name}_file`) ?? '') : Buffer.from(pem, 'base64')
    }),
  )
  const authorities = ca ?? (await authoritiesIn(tls?.text('ca_path') ?? ''))
  // The TLS server name must not include a port.
  const name = servername || (tls?.text('address') ?? '').replace(/:\d+$/, '')
  return createTlsFetch({
    insecure: insecure || (tls?.flag('insecure_skip_verify') ?? false),
    ...(authorities && { ca: authorities }),
    ...(cert && { cert }),
    ...(key && { key }),
    ...(name !== '' && { servername: name }),
  })
}

/** All certificates in a directory. */
async function authoritiesIn(directory: string): Promise<Buffer | undefined> {
  if (directory === '') return undefined
  const files = (await readdir(directory, { withFileTypes: true })).filter((entry) => !entry.isDirectory())
  const contents = await Promise.all(files.map(({ name }) => readFile(join(directory, name))))
  return Buffer.concat(contents.flatMap((content) => [content, Buffer.from('\n')]))
}

async function contentOf(file: string): Promise<Buffer | undefined> {
  return file === '' ? undefined : await readFile(file)
}

/** Reads settings, and rejects unknown ones, so that typos do not go unnoticed. */
class SettingsReader {
  readonly #settings: Settings

  constructor(settings: Settings, known: readonly string[]) {
    this.#settings = settings
    const unknownName = Object.keys(settings).find((name) => !known.includes(name))
    if (unknownName !== undefined)
      throw invalidDiscoConfig(`${unknownName} is not one of ${known.join(', ')}`)
  }

  text(name: string): string {
    const value = this.#settings[name] ?? ''
    if (typeof value !== 'string') throw invalidDiscoConfig(`${name} is not a string`)
    return value
  }

  flag(name: string): boolean {
    const value = this.#settings[name] ?? false
    if (typeof value !== 'boolean') throw invalidDiscoConfig(`${name} is neither true nor false`)
    return value
  }

  texts(name: string, fallback: readonly string[]): readonly string[] {
    const value = this.#settings[name] ?? fallback
    const isList = Array.isArray(value) && value.length > 0 && value.every((one) => typeof one === 'string')
    if (!isList) throw invalidDiscoConfig(`${name} is not a list of strings`)
    return value
  }

  object(name: string, known: readonly string[]): SettingsReader | undefined {
    const value = this.#settings[name]
    if (value === undefined || value === null) return undefined
    if (typeof value !== 'object' || Array.isArray(value))
      throw invalidDiscoConfig(`${name} is not an object`)
    return new SettingsReader(value as Settings, known)
  }
}

export function invalidDiscoConfig(why: string): DebrosError {
  return new DebrosError('RQLITED_REFUSED', `-disco-config cannot be used: ${why}`)
}
