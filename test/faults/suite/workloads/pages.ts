/**
 * Updates that sweep through a table with one row on each page. Every node's own copy is compared with a model.
 *
 * Consecutive updates overlap, so that nodes keep freeing and reusing the slots of pages that are not on disk yet. Rows
 * that the sweep has passed stay unchanged for long, so that no later write hides a page that a checkpoint has lost.
 */
import { HistoryRecorder } from '../../../checkers/history.ts'
import type { PageInput, PageRead } from '../check-pages.ts'
import type { HostNode } from '../node.ts'
import {
  createTables,
  lacksTable,
  rowsOf,
  settle,
  type Turn,
  type Workload,
  type WorkloadKind,
} from './workload.ts'

const ROWS = 12_000
const NEW_ROWS = 12
/** A row is written by up to this many consecutive updates. */
const WRITES_MAX = 4
const COMPARE_CHANCE = 0.02
/** A scan keeps old pages in use, which varies the moment at which their slots are freed. */
const SCAN_CHANCE = 0.3

const UPDATE = `INSERT INTO pages SELECT value, 1, printf('%.3900c', 'x') FROM json_each(?) WHERE true
  ON CONFLICT DO UPDATE SET n = n + 1`

/** The rows that an update writes for the last time are spread among those that the next one writes again. */
function rowsOfUpdate(number: number): readonly number[] {
  const end = number * NEW_ROWS
  return Array.from({ length: WRITES_MAX * NEW_ROWS }, (_, i) => end - 1 - i)
    .filter((row, i) => row >= 0 && Math.floor(i / NEW_ROWS) <= row % WRITES_MAX)
    .map((row) => row % ROWS)
    .reverse()
}

/** A linearizable read is served from the node's own copy. */
async function read({ client }: HostNode): Promise<PageRead> {
  const statements = [
    'SELECT id, n FROM pages ORDER BY id',
    'SELECT number FROM page_updates ORDER BY number',
  ]
  const [rows = [], ledger = []] = rowsOf(
    await client.query(statements, { level: 'linearizable', transaction: true }),
  )
  const values = new Map(rows as readonly (readonly [number, number])[])
  const numbers = new Set(ledger.map(([number]) => Number(number)))
  const last = Number(ledger.at(-1)?.[0] ?? 0)
  return {
    last,
    missing: Array.from({ length: last }, (_, i) => i + 1).filter((number) => !numbers.has(number)),
    values: Array.from({ length: Number(rows.at(-1)?.[0] ?? -1) + 1 }, (_, id) => values.get(id) ?? 0),
  }
}

export const pages: WorkloadKind = {
  name: 'pages',
  what: 'updates of many pages; each node is compared with a model, row by row',
  create(now): Workload {
    const recorder = new HistoryRecorder<PageInput, PageRead | null>({ now })
    let updates = 0
    const compare = async ({ client, node }: Turn): Promise<boolean> =>
      await settle(recorder.invoke(client, { type: 'read', node: node.id }), 'reads', () => read(node))
    return {
      name: 'pages',
      clients: 6,
      setup: (cluster) =>
        createTables(cluster, [
          'CREATE TABLE pages (id INTEGER PRIMARY KEY, n INTEGER NOT NULL, filler TEXT)',
          'CREATE TABLE page_updates (number INTEGER PRIMARY KEY)',
        ]),
      async step(turn) {
        const { client, node, prng } = turn
        if (prng.chance(COMPARE_CHANCE)) return void (await compare(turn))
        if (prng.chance(SCAN_CHANCE)) {
          const results = await node.client
            .query(['SELECT sum(n) FROM pages'], { level: 'none' })
            .catch(() => [])
          if (!lacksTable(results)) rowsOf(results)
          return
        }
        const number = ++updates
        const update = { type: 'update', number, rows: rowsOfUpdate(number) } as const
        await settle(recorder.invoke(client, update), 'writes', async () => {
          const statements = [
            ['INSERT INTO page_updates VALUES (?)', update.number],
            [UPDATE, JSON.stringify(update.rows)],
          ] as const
          rowsOf(await node.client.execute(statements, { transaction: true }))
          return null
        })
      },
      async finish(turn) {
        // A node that was not compared must not pass.
        for (let attempt = 0; attempt < 5; attempt++) if (await compare(turn)) return
        throw new Error('its rows cannot be read')
      },
      histories: () => [{ name: 'pages', checker: 'pages', operations: recorder.history() }],
    }
  },
}
