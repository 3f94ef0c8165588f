/** Instances of the client library. Their own work is part of the measurement, because programs pay for it, too. */
import type { NetworkClient, newClient as NewClient } from '../../src/client/index.ts'
import type { LibraryWork } from './clients-plan.ts'
import type { NumberedCall } from './closed-loop.ts'
import { TABLE } from './templates.ts'
import type { Session } from './work.ts'

const VALUE = 'x'.repeat(100)
const SQL = 'INSERT INTO load(name, value) VALUES(?, ?)'
const READ = 'SELECT value FROM load WHERE id = ?'

function callOf(
  clients: readonly NetworkClient[],
  { operation, caller, httpAddress }: LibraryWork,
): NumberedCall {
  const databases = clients.map((client) => client.database())
  const storages = clients.map((client) => client.storage())
  const done = (): undefined => undefined
  const failed = (error: Error): string => error.message
  const options = caller === undefined ? {} : { caller: { id: caller } }
  const key = (number: number): string => `key${String(number).padStart(12, '0')}`
  switch (operation) {
    case 'sql-insert':
      return (number, i) => databases[i]!.query(SQL, [`name-${number}`, VALUE], options).then(done, failed)
    case 'sql-get':
      return (number, i) =>
        databases[i]!.query(READ, [number + 1], options).then(
          ({ rows }) => (rows.length === 1 ? undefined : 'no such row'),
          failed,
        )
    case 'kv-put':
      return (number, i) => storages[i]!.put(key(number), VALUE).then(done, failed)
    case 'kv-get':
      return (number, i) =>
        storages[i]!.get(key(number)).then(
          (value) => (value === undefined ? 'no such key' : undefined),
          failed,
        )
    case 'http-insert':
      return (number) => insertOverHttp(httpAddress, [`name-${number}`, VALUE]).then(done, failed)
  }
}

async function insertOverHttp(address: string, parameters: readonly string[]): Promise<void> {
  const response = await fetch(`http://${address}/db/execute`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify([[SQL, ...parameters]]),
  })
  const { results } = (await response.json()) as { results: readonly { error?: string }[] }
  if (results[0]?.error !== undefined) throw new Error(results[0].error)
}

export async function connectLibrary(work: LibraryWork): Promise<Session> {
  const { newClient } = (await import(work.library)) as { newClient: typeof NewClient }
  const { bootstrapPeers, namespace = 'bench' } = work
  const clients = Array.from({ length: work.inFlight }, () =>
    newClient({ appName: 'bench', namespace, bootstrapPeers }),
  )
  await Promise.all(clients.map((client) => client.connect()))
  if (work.operation === 'sql-insert')
    await clients[0]!.database().createTable(TABLE.replace('CREATE TABLE', 'CREATE TABLE IF NOT EXISTS'))
  return {
    call: callOf(clients, work),
    close: () => Promise.all(clients.map((client) => client.disconnect())),
  }
}
