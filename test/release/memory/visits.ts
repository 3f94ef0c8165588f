/** Clients that connect, use the node for a moment, and leave. The data that they write does not grow. */
import { once } from 'node:events'
import { join } from 'node:path'
import WebSocket from 'ws'
import type * as Library from '../../../src/client/index.ts'
import { type MeasuredNode, ROOT } from './measured-node.ts'

const { newClient }: typeof Library = await import(join(ROOT, 'dist/client/index.js'))
const ROWS = 200
/** Long enough to fill the history of row changes, which is limited by size, in the first half of the soak test. */
const BODY_LENGTH = 2_000

/** Returns a function that makes the visit with a given number. */
export async function prepareVisits(node: MeasuredNode) {
  const config = { appName: 'soak', bootstrapPeers: [node.clientAddress] }
  const operator = newClient(config)
  await operator.database().query('CREATE TABLE notes (id INTEGER PRIMARY KEY, body TEXT)')
  await operator.pubsub().keep('durable', { count: 100 })
  const { text: apiKey } = await operator.keys().issue({})
  await operator.disconnect()

  async function overGateway(n: number) {
    const headers = { authorization: `Bearer ${apiKey}`, connection: 'close' }
    const socket = new WebSocket(`ws://${node.gatewayAddress}/v1/pubsub/ws?topic=room${n}`, { headers })
    await once(socket, 'open')
    const body = JSON.stringify({ sql: 'SELECT * FROM notes WHERE id = ?', args: [n % ROWS] })
    const response = await fetch(`http://${node.gatewayAddress}/v1/db/query`, {
      method: 'POST',
      headers,
      body,
    })
    const text = await response.text()
    socket.terminate()
    if (!response.ok) throw new Error(text)
  }

  return async (n: number) => {
    const client = newClient({ ...config, ...(n % 2 === 0 && { apiKey }) })
    const [database, storage, pubsub] = [client.database(), client.storage(), client.pubsub()]
    const [id, body] = [n % ROWS, `${n}`.padEnd(BODY_LENGTH, '.')]
    try {
      // The node has to end these subscriptions when the client leaves.
      await database.live('SELECT * FROM notes WHERE id = ? AND body <> ?', [id, body])
      await storage.watch(`key${id}`)
      await pubsub.subscribe(`room${n}`, () => {}, { member: { id: `user${n}` } })
      await database.query('REPLACE INTO notes VALUES (?, ?)', [id, body])
      await database.query(`SELECT count(*), ${n} FROM notes`)
      await storage.put(`key${id}`, body)
      await storage.get(`key${id}`)
      await pubsub.publish(`room${n}`, body)
      await pubsub.publish('durable', body)
      if (n % 3 === 0) await overGateway(n)
      if (n % 5 === 0)
        await database.transaction((tx) => tx.query('UPDATE notes SET body = ? WHERE id = ?', [`${n}`, id]))
      if (n % 25 === 0) {
        const local = await client.replica({ tables: ['notes'], owner: 'anna', inMemory: true })
        await local.query('SELECT count(*) FROM notes')
        await local.close()
      }
    } finally {
      await client.disconnect()
    }
  }
}
