/** A server with predefined answers, and a shell that uses it. */
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { PassThrough } from 'node:stream'
import { onTestFinished } from 'vitest'
import type { Environment } from '../../../../src/base/system/index.ts'
import { run } from '../../../../src/cli/program.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

export interface Asked {
  readonly method: string
  /** Decoded, with the query. */
  readonly url: string
  readonly body: string
  readonly headers: IncomingMessage['headers']
}

export interface FakeAnswer {
  readonly status?: number
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string | Buffer
  /** Closes the connection after the body, without ending it properly. */
  readonly breaks?: boolean
  /** Sends nothing after the body, not even its end. */
  readonly hangs?: boolean
}

export type Handler = (asked: Asked) => FakeAnswer | unknown[] | Promise<FakeAnswer | unknown[]>

export interface FakeServer {
  readonly port: number
  /** Without the request for `/status` at the start of the shell. */
  readonly asked: Asked[]
}

export const STATUS = { store: { db_conf: { fk_constraints: false } } }
/** From this the shell recognizes debros. */
export const DEBROS_STATUS = { ...STATUS, build: { version: '1.2.3' }, http: { idempotent_writes: true } }

/** If a handler returns an array, it becomes the results of the statements. */
export async function fakeServer(handler: Handler, status: object = STATUS): Promise<FakeServer> {
  const asked: Asked[] = []
  let welcomed = false
  const answer = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const chunks: Buffer[] = []
    try {
      for await (const chunk of request as AsyncIterable<Buffer>) chunks.push(chunk)
    } catch {
      return // Interrupted by the client, so it is not a request.
    }
    const { method = '', url = '', headers } = request
    const one = { method, url: decodeURIComponent(url), body: Buffer.concat(chunks).toString(), headers }
    // Every import first reads the namespace's settings, which rqlite does not have.
    if (one.body.startsWith('["PRAGMA debros_')) return void response.end('{"results":[{},{}]}')
    // Afterwards, it looks for tables with foreign keys.
    if (one.body.includes('pragma_foreign_key_list(t.name)')) return void response.end('{"results":[{}]}')
    if (welcomed || url !== '/status') asked.push(one)
    else {
      welcomed = true
      response.setHeader('X-RQLITE-VERSION', '10').end(JSON.stringify(status))
      return
    }
    const given = await handler(one)
    const said: FakeAnswer = Array.isArray(given) ? { body: JSON.stringify({ results: given }) } : given
    response.writeHead(said.status ?? 200, said.headers)
    if (said.hangs) response.write(said.body ?? '')
    else if (!said.breaks) response.end(said.body)
    else response.write(said.body ?? '', () => response.destroy())
  }
  const server = createServer((request, response) => void answer(request, response))
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => {
    server.closeAllConnections()
    server.close()
  })
  return { port: (server.address() as AddressInfo).port, asked }
}

export interface ShellRun {
  readonly code: number
  /** All output in order, without rqlite's welcome and farewell. */
  readonly out: string
  readonly stdout: string
  readonly stderr: string
}

export interface ShellRunInit {
  readonly args?: readonly string[]
  readonly env?: Environment
  /** @default 'shell' */
  readonly command?: 'shell' | 'rqlite'
}

/** Runs the shell with these lines as standard input. */
export async function shell(
  port: number,
  lines: readonly string[] | string | Buffer,
  { args = [], env = {}, command = 'shell' }: ShellRunInit = {},
): Promise<ShellRun> {
  const input = new PassThrough()
  const said = { all: '', stdout: '', stderr: '' }
  const says: string[] = []
  const streamTo = (name: 'stdout' | 'stderr'): PassThrough =>
    new PassThrough().on('data', (chunk: Buffer) => {
      said.all += chunk.toString()
      said[name] += chunk.toString()
    })
  input.end(Array.isArray(lines) ? lines.map((line) => `${line}\n`).join('') : lines)
  const code = await run([command, ...args], {
    env: { HOME: temporaryDirectory(), RQLITE_HOST: `127.0.0.1:${port}`, ...env },
    colors: false,
    out: (text) => says.push(text),
    error: (text) => says.push(text),
    streams: { input, output: streamTo('stdout'), error: streamTo('stderr') },
  })
  const out = (said.all + says.join('')).replace(/^Welcome.*?running [^\n]*\n/s, '').replace(/bye~\n$/, '')
  return { code, out, stdout: said.stdout, stderr: said.stderr }
}

/** The same, without the line numbers of failures. */
export async function shellWithoutPlaces(...given: Parameters<typeof shell>): Promise<ShellRun> {
  const run = await shell(...given)
  return { ...run, out: run.out.replace(/ \(line \d+\)$/gm, '') }
}
