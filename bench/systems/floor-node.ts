/**
 * The floor: a bare Node program that does only the I/O and the SQL of a replicated database, on one thread, behind a
 * subset of rqlite's API. The first node always leads. It has no elections, encryption, authorization, limits,
 * snapshots or recovery, so the distance to debros is what those and debros's structure cost.
 */
import { fdatasyncSync, mkdirSync, openSync, writeSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import { connect, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { DatabaseSync, type SQLInputValue, type StatementSync } from 'node:sqlite'

export interface FloorInit {
  readonly dataDir: string
  readonly httpPort: number
  readonly leader: { readonly httpPort: number; readonly port: number }
}

type Statements = readonly (string | readonly [string, ...SQLInputValue[]])[]
type Reply = (json: string) => void

/** Requests that share one round trip to the followers. A read has no entry. */
interface Waiting {
  readonly entry?: Statements
  readonly confirmed: () => void
}

/** From the leader: a round, or the result of a forwarded read. From a follower: an acknowledgement, or such a read. */
interface Message {
  readonly round?: number
  readonly entries?: readonly Statements[]
  readonly read?: Statements
  readonly result?: string
}

const { dataDir, httpPort, leader } = JSON.parse(process.argv[2] as string) as FloorInit
const isLeader = httpPort === leader.httpPort
mkdirSync(dataDir)
const log = openSync(join(dataDir, 'log'), 'a')
const database = new DatabaseSync(join(dataDir, 'db'))
database.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF; PRAGMA cache_size = -65536')
const prepared = new Map<string, StatementSync>()
const peers: Socket[] = []
const forwarded: Reply[] = []
let [round, waiting, inRound]: [number, Waiting[], Waiting[] | undefined] = [0, [], undefined]

function run(statements: Statements): string {
  const results = statements.map((given) => {
    const [sql, ...values] = typeof given === 'string' ? [given] : given
    const statement = prepared.get(sql) ?? database.prepare(sql, { returnArrays: true })
    prepared.set(sql, statement)
    if (sql.startsWith('SELECT')) return { values: statement.all(...values) }
    return { rows_affected: statement.run(...values).changes }
  })
  return JSON.stringify({ results })
}

function inTransaction(isNeeded: boolean, work: () => void): void {
  if (isNeeded) database.exec('BEGIN')
  work()
  if (isNeeded) database.exec('COMMIT')
}

function append(line: string): void {
  writeSync(log, line)
  fdatasyncSync(log)
}

function confirm(request: Waiting): void {
  if (waiting.push(request) === 1) setImmediate(startRound)
}

function startRound(): void {
  if (inRound !== undefined || waiting.length === 0) return
  ;[inRound, waiting] = [waiting, []]
  const entries = inRound.flatMap(({ entry }) => (entry === undefined ? [] : [entry]))
  const line = `${JSON.stringify({ round: ++round, entries })}\n`
  for (const peer of peers) peer.write(line)
  if (entries.length > 0) append(line)
}

function listenTo(peer: Socket): void {
  const send = (message: Message): unknown => peer.write(`${JSON.stringify(message)}\n`)
  peers.push(peer.setNoDelay())
  createInterface({ input: peer }).on('line', (line) => {
    const { round: number = 0, entries, read, result } = JSON.parse(line) as Message
    if (read !== undefined) send({ result: run(read) })
    else if (result !== undefined) forwarded.shift()?.(result)
    else if (entries !== undefined) {
      if (entries.length > 0) append(line)
      send({ round: number })
      inTransaction(entries.length > 0, () => entries.map(run))
    } else if (number === round && inRound !== undefined) {
      const done = inRound
      inRound = undefined
      startRound()
      const writes = done.some(({ entry }) => entry !== undefined)
      inTransaction(writes, () => done.map(({ confirmed }) => confirmed()))
    }
  })
}

function serve(url: string, statements: Statements, reply: Reply): void {
  const confirmed = (): void => reply(run(statements))
  if (url.startsWith('/db/execute')) confirm({ entry: statements, confirmed })
  else if (url.endsWith('linearizable')) confirm({ confirmed })
  else if (isLeader || url.endsWith('none')) confirmed()
  else {
    forwarded.push(reply)
    peers[0]?.write(`${JSON.stringify({ read: statements })}\n`)
  }
}

function joinLeader(): void {
  const socket = connect(leader.port, '127.0.0.1', () => listenTo(socket))
  socket.once('error', () => setTimeout(joinLeader, 50))
}

if (isLeader) createServer(listenTo).listen(leader.port, '127.0.0.1')
else joinLeader()
createHttpServer({ keepAliveTimeout: 0 }, (request, response) => {
  let body = ''
  request.on('data', (chunk: Buffer) => (body += chunk))
  request.on('end', () => {
    const reply: Reply = (json) => response.end(json)
    if (request.method === 'POST') serve(request.url ?? '', JSON.parse(body) as Statements, reply)
    else reply(peers.length === (isLeader ? 2 : 1) ? `127.0.0.1:${leader.httpPort}` : '')
  })
}).listen(httpPort, '127.0.0.1')
