import { newClient } from './client.js'
import { check, exercise } from './exercise.js'

async function main(config) {
  const client = newClient(config)
  await exercise(client)
  const options = { tables: ['notes'] }
  const local = await client.replica(options)
  const { outcome } = await local.write("INSERT INTO notes VALUES ('local', 'milk')")
  check('write', (await outcome).kind === 'done')
  check('lock', (await client.replica(options).catch(({ code }) => code)) === 'REPLICA_IN_USE')
  await local.close()
  await client.disconnect()
  const stored = await client.replica(options)
  check('stored replica', (await stored.query('SELECT id FROM notes')).rows.length === 2)
  await stored.close()
  console.log('ok')
  // libp2p opens a BroadcastChannel, which Deno cannot unref. docs/client.md says so.
  if (config.bootstrapPeers) globalThis.Deno?.exit()
}

void main(JSON.parse(process.env.CONFIG))
