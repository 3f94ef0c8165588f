/**
 * A load process that reads a slice per line of standard input, and prints its result. Clients stay connected between
 * slices of the same work, until an empty line.
 */
import { createInterface } from 'node:readline'
import { connectApp } from './app.ts'
import { runClosedLoop } from './closed-loop.ts'
import { HttpConnection } from './http-connection.ts'
import { connectLibrary } from './library.ts'
import { NumberedRequest } from './numbered-request.ts'
import type { HttpWork, Session, Slice, Work } from './work.ts'

function connectHttp({ address, inFlight, requests }: HttpWork): Session {
  const clients = Array.from({ length: inFlight }, () => ({
    connection: new HttpConnection(address),
    cycle: requests.flatMap(({ template, weight }) =>
      new Array<NumberedRequest>(weight).fill(new NumberedRequest(template)),
    ),
  }))
  return {
    call(number, i) {
      const { connection, cycle } = clients[i] as (typeof clients)[number]
      return connection.send((cycle[number % cycle.length] as NumberedRequest).with(number)).then(
        () => undefined,
        (error: Error) => error.message,
      )
    },
    close: () => Promise.resolve(clients.map(({ connection }) => connection.close())),
  }
}

async function connect(work: Work): Promise<Session> {
  if (work.kind === 'http') return connectHttp(work)
  return await (work.kind === 'app' ? connectApp(work) : connectLibrary(work))
}

const sessions = new Map<string, Session>()
for await (const line of createInterface({ input: process.stdin })) {
  if (line === '') {
    await Promise.all([...sessions.values()].map((session) => session.close()))
    sessions.clear()
    process.stdout.write('\n')
    continue
  }
  const { work, ...timing } = JSON.parse(line) as Slice
  const key = JSON.stringify(work)
  const session = sessions.get(key) ?? (await connect(work))
  sessions.set(key, session)
  const result = await runClosedLoop({ ...work, ...timing, listsLatencies: true }, session.call)
  process.stdout.write(`${JSON.stringify(result)}\n`)
}
// The bench has ended, and open connections would keep this process alive.
process.exit(0)
