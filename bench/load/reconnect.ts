/**
 * Runs many instances of the client library in a separate process. For each line on standard input, all of them retry until
 * a read succeeds, and then a line is printed. Arguments: the library, the node's multiaddr, and the number of clients.
 */
import { createInterface } from 'node:readline'
import { setImmediate as turn } from 'node:timers/promises'
import type { NetworkClient, newClient as NewClient } from '../../src/client/index.ts'

/** With more clients retrying, this process would miss its own timeouts. */
const AT_ONCE = 500

async function untilServed(client: NetworkClient): Promise<void> {
  for (;;) {
    try {
      await client.connect()
      await client.storage().get('key')
      return
    } catch (error) {
      const { code, retryable } = error as { code?: string; retryable?: boolean }
      if (retryable !== true && !code?.endsWith('TIMEOUT')) throw error
    }
  }
}

const [library = '', address = '', count] = process.argv.slice(2)
const { newClient } = (await import(library)) as { newClient: typeof NewClient }
const config = { appName: 'bench', bootstrapPeers: [address] }
const clients = Array.from({ length: Number(count) }, () => newClient(config))
for await (const _ of createInterface({ input: process.stdin })) {
  const left = clients.values()
  const serve = async (): Promise<void> => {
    for (const client of left) await untilServed(client)
  }
  const served: Promise<void>[] = []
  for (let i = 0; i < AT_ONCE; i++) {
    served.push(serve())
    await turn()
  }
  await Promise.all(served)
  process.stdout.write('served\n')
}
