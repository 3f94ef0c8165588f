/** One client follows the rows of two tables, and another one the result of a query, while others write to them. */
import { setTimeout as sleep } from 'node:timers/promises'
import { type NetworkDatabase, sql } from '../../../../src/client/index.ts'
import { HistoryRecorder } from '../../../checkers/history.ts'
import type { FeedInput, FeedOutput } from '../check-feeds.ts'
import { LATEST, type LiveInput, type LiveOutput } from '../check-live.ts'
import { NetworkClients } from './network-clients.ts'
import { SETUP_MS, settle, UnexpectedAnswer, type Workload, type WorkloadKind } from './workload.ts'

const SLOTS = 5
const HEARD_MS = 20_000
/** Stands for an event that reports missing changes. */
const GAP = -1

const LATEST_ROWS = `SELECT number FROM followed ORDER BY id DESC LIMIT ${LATEST}`

type Values = Readonly<Record<string, unknown>> | undefined

function numberIn(values: Values): number | undefined {
  return values === undefined ? undefined : Number(values.number)
}

export const rows: WorkloadKind = {
  name: 'rows',
  what: 'changes of rows and the result of a query are followed; nothing is missed, twice or in another order',
  create(now): Workload {
    const changes = new HistoryRecorder<FeedInput, FeedOutput | null>({ now })
    const live = new HistoryRecorder<LiveInput, LiveOutput>({ now })
    const clients = new NetworkClients()
    const heard: number[] = []
    /** The content of the table `slots` according to the received changes. */
    const slots = new Map<number, number>()
    const results: number[][] = []
    const failures: unknown[] = []
    let [sent, isClosed] = [0, false]

    const database = (client: string): NetworkDatabase => clients.for(client).database()
    const follow = (feeding: Promise<void>): void => {
      feeding.catch((error) => {
        if (!isClosed) failures.push(new UnexpectedAnswer(`a feed ended by itself: ${error}`))
      })
    }

    const followChanges = async (feed: Awaited<ReturnType<NetworkDatabase['changes']>>): Promise<void> => {
      for await (const event of feed) {
        if (event.type === 'reset') heard.push(GAP)
        if (event.type !== 'changes') continue
        for (const change of event.changes) {
          if (change.kind === 'schema') continue
          const [before, after] = [numberIn(change.before), numberIn(change.after)]
          if (change.table === 'followed') {
            heard.push(after ?? GAP)
            continue
          }
          const slot = Number(change.rowId)
          if (slots.get(slot) !== before)
            failures.push(
              new UnexpectedAnswer(`slot ${slot} had ${slots.get(slot)}, and a change from ${before}`),
            )
          if (after === undefined) slots.delete(slot)
          else slots.set(slot, after)
        }
      }
    }
    const followQuery = async (feed: Awaited<ReturnType<NetworkDatabase['live']>>): Promise<void> => {
      let result: number[] = []
      for await (const event of feed) {
        if (event.type === 'reset') result = []
        if (event.type === 'state') result.push(...event.items.map((row) => Number(row.number)))
        if (event.type === 'changes') {
          for (const change of event.changes) {
            if (change.kind === 'add') result.splice(change.at, 0, Number(change.row.number))
            else if (change.kind === 'change') result[change.at] = Number(change.row.number)
            else if (change.kind === 'remove') result.splice(change.at, 1)
          }
        }
        if (event.type === 'changes' || (event.type === 'state' && event.isLast)) results.push([...result])
      }
    }

    const numbersOf = async (client: string): Promise<number[]> => {
      const query = 'SELECT number FROM followed ORDER BY id'
      const { values } = await database(client).query(query, [], { level: 'linearizable' })
      return values.map(([number]) => Number(number))
    }
    const compareSlots = async (client: string): Promise<void> => {
      const query = 'SELECT slot, number FROM slots ORDER BY slot'
      const { values } = await database(client).query(query, [], { level: 'linearizable' })
      const followed = [...slots].sort(([a], [b]) => a - b)
      if (JSON.stringify(values) !== JSON.stringify(followed))
        throw new UnexpectedAnswer(
          `slots are ${JSON.stringify(values)}, and ${JSON.stringify(followed)} by the changes`,
        )
    }

    return {
      name: 'rows',
      clients: 2,
      async setup(cluster) {
        await clients.setup(cluster)
        const options = { timeoutMs: SETUP_MS }
        await database('follower').transaction(
          [
            'CREATE TABLE followed (id INTEGER PRIMARY KEY AUTOINCREMENT, number INTEGER NOT NULL)',
            'CREATE TABLE slots (slot INTEGER PRIMARY KEY, number INTEGER NOT NULL)',
          ],
          options,
        )
        follow(followChanges(await database('follower').changes({ tables: ['followed', 'slots'] }, options)))
        follow(followQuery(await database('viewer').live(LATEST_ROWS, [], options)))
      },
      async step({ client, prng }) {
        const failure = failures.shift()
        if (failure !== undefined) throw failure
        const number = ++sent
        const slot = prng.between(0, SLOTS)
        const other = prng.chance(0.3)
          ? sql`DELETE FROM slots WHERE slot = ${slot}`
          : sql`INSERT INTO slots VALUES (${slot}, ${number}) ON CONFLICT DO UPDATE SET number = excluded.number`
        await settle(changes.invoke(client, { type: 'send', number }), 'writes', async () => {
          await database(client).transaction([sql`INSERT INTO followed (number) VALUES (${number})`, other])
          return null
        })
      },
      async finish({ client }) {
        await settle(changes.invoke(client, { type: 'compare' }), 'reads', async () => {
          const kept = await numbersOf(client)
          const deadline = now() + HEARD_MS
          while (heard.length < kept.length && now() < deadline) await sleep(50)
          await compareSlots(client)
          return { heard: [...heard], kept }
        })
        await settle(live.invoke(client, { type: 'compare' }), 'reads', async () => {
          const kept = await numbersOf(client)
          const deadline = now() + HEARD_MS
          while (results.at(-1)?.[0] !== kept.at(-1) && now() < deadline) await sleep(50)
          return { results: [...results], kept }
        })
        const [failure] = failures.splice(0)
        if (failure !== undefined) throw failure
      },
      histories: () => [
        { name: 'rows', checker: 'feed', operations: changes.history() },
        { name: 'live', checker: 'live', operations: live.history() },
      ],
      async close() {
        isClosed = true
        await clients.close()
      },
    }
  },
}
