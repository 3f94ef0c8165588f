/** The clients of the app. A response only counts if it has the expected rows. */
import type { newClient as NewClient } from '../../src/client/index.ts'
import { bodyOf } from './answer-reader.ts'
import { type AppRequest, appRequest, TEAMS } from './app-data.ts'
import type { AppWork } from './app-plan.ts'
import { PROTOCOLS, type Protocol } from './app-protocols.ts'
import { HttpConnection } from './http-connection.ts'
import type { Session } from './work.ts'

/** Parsing every list would take a core from the nodes. The other lists are only searched for their last row. */
const PARSED_ONE_IN = 7

interface Client {
  /** Resolves with whether the result is right. */
  send(request: AppRequest, number: number): Promise<boolean>
  close(): unknown
}

function overHttp(protocol: Protocol, connection: HttpConnection): Client {
  return {
    async send(request, number) {
      const [path, body] = 'read' in request ? protocol.read(request.read) : protocol.write(request.write)
      const json = bodyOf(await connection.post(path, JSON.stringify(body)))
      if ('write' in request) return eachChangedOneRow(protocol.changesIn(json))
      if (request.lastText !== undefined && number % PARSED_ONE_IN !== 0)
        return json.includes(request.lastText)
      return sameRows(protocol.rowsIn(json), request.rows())
    },
    close: () => connection.close(),
  }
}

async function withLibrary(library: string, address: string, apiKey: string | undefined): Promise<Client> {
  const { newClient } = (await import(library)) as { newClient: typeof NewClient }
  const client = newClient({ appName: 'default', bootstrapPeers: [address], ...(apiKey && { apiKey }) })
  await client.connect()
  const database = client.database()
  return {
    async send(request, number) {
      if ('write' in request) {
        const results = await database.transaction(
          request.write.map(([sql, ...positional]) => ({ sql, positional })),
        )
        return eachChangedOneRow(results.map(({ rowsAffected }) => rowsAffected))
      }
      const [sql, ...args] = request.read
      const { values } = await database.query(sql, args)
      if (request.lastText !== undefined && number % PARSED_ONE_IN !== 0)
        return values.at(-1)?.[1] === request.lastText
      return sameRows(values, request.rows())
    },
    close: () => client.disconnect(),
  }
}

function eachChangedOneRow(changes: readonly unknown[]): boolean {
  return changes.join() === '1,1'
}

/** As text, because Hrana sends integers as strings. */
function sameRows(...[found, expected]: (readonly (readonly unknown[])[])[]): boolean {
  return found?.join('\n') === expected?.join('\n')
}

export async function connectApp(work: AppWork): Promise<Session> {
  const { api, addresses, teams, withWrites } = work
  const clients = await Promise.all(
    Array.from({ length: work.inFlight }, async (_, i) => {
      const team = i % TEAMS
      const address = addresses[i % addresses.length] as string
      const { id = '', apiKey } = teams[team] ?? {}
      const client =
        api === 'library'
          ? await withLibrary(work.library, address, apiKey)
          : overHttp(PROTOCOLS[api], new HttpConnection(address, apiKey))
      return { team, id, client }
    }),
  )
  return {
    call(number, i) {
      const caller = clients[i] as (typeof clients)[number]
      return caller.client.send(appRequest(number, caller, withWrites), number).then(
        (isRight) => (isRight ? undefined : 'a wrong result'),
        (error: Error) => error.message,
      )
    },
    close: () => Promise.all(clients.map(({ client }) => client.close())),
  }
}
