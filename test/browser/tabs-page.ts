/** A page with a replica of one table. `tabs.test.ts` suspends it in various ways. */
import { type LocalReplica, newClient, sql } from '../../src/client/index.ts'

let local: LocalReplica
let shown: readonly string[] = []
const events: string[] = []
let isTold = true

// These listeners come before the library's.
addEventListener('pageshow', ({ persisted }) => persisted && events.push('persisted'))
for (const type of ['freeze', 'resume']) {
  document.addEventListener(type, (event) => {
    events.push(type)
    if (!isTold) event.stopImmediatePropagation()
  })
}

const app = {
  async open(owner: string, node: string): Promise<void> {
    const client = newClient({ appName: 'tabs', bootstrapPeers: [node] })
    const tables = [{ name: 'notes', where: [{ column: 'owner', is: '=', value: owner } as const] }]
    local = await client.replica({ tables, owner, worker: '/worker.js', timeoutMs: 60_000 })
    app.write = async (text) => {
      const { outcome } = await local.write(sql`INSERT INTO notes VALUES (${owner}, ${text})`)
      return (await outcome).kind
    }
    app.store = (text) =>
      local.write(sql`INSERT INTO notes VALUES (${owner}, ${text})`).then(
        () => 'stored',
        ({ code }) => code,
      )
    const lists = local.live<{ text: string }>('SELECT text FROM notes ORDER BY text').lists()
    void (async () => {
      for await (const list of lists) shown = list.map(({ text }) => text)
    })().catch(() => {})
  },
  write: async (_text: string) => 'not open',
  store: async (_text: string) => 'not open',
  /** The code of the error, if a query fails. */
  failure: () =>
    local.query('SELECT 1').then(
      () => 'none',
      ({ code }) => code,
    ),
  shown: () => shown,
  status: () => local.status,
  events: () => events,
  remove: () => local.remove(),
  /** Like browsers that suspend a page without an event. */
  hideFreezing() {
    isTold = false
  },
}

Object.assign(globalThis, { app })
