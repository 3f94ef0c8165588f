/** One client follows a kept topic, and another one the keys under a prefix, while others publish and write. */
import { setTimeout as sleep } from 'node:timers/promises'
import { HistoryRecorder } from '../../../checkers/history.ts'
import type { FeedInput, FeedOutput } from '../check-feeds.ts'
import { NetworkClients } from './network-clients.ts'
import { SETUP_MS, settle, UnexpectedAnswer, type Workload, type WorkloadKind } from './workload.ts'

const TOPIC = 'news'
const KEPT = 100_000
const PREFIX = 'watched/'
const HEARD_MS = 20_000
/** Stands for an event that reports missing messages. */
const GAP = -1

export const feeds: WorkloadKind = {
  name: 'feeds',
  what: 'a kept topic and the keys under a prefix are followed; followers hear everything once, in order',
  create(now): Workload {
    const recorders = {
      topic: new HistoryRecorder<FeedInput, FeedOutput | null>({ now }),
      watch: new HistoryRecorder<FeedInput, FeedOutput | null>({ now }),
    }
    const heard = { topic: [] as number[], watch: [] as number[] }
    const clients = new NetworkClients()
    let [sent, isClosed] = [0, false]
    let failure: unknown

    const followTopic = async (): Promise<void> => {
      const options = { from: 'start', timeoutMs: SETUP_MS } as const
      const subscription = await clients.for('subscriber').pubsub().subscribe(TOPIC, undefined, options)
      for await (const event of subscription) {
        if (event.type === 'message') heard.topic.push(Number(new TextDecoder().decode(event.data)))
        else if (event.type === 'reset' || event.type === 'lost') heard.topic.push(GAP)
      }
    }
    const followKeys = async (begun: () => void): Promise<void> => {
      const feed = await clients.for('watcher').storage().watch(PREFIX, { timeoutMs: SETUP_MS })
      begun()
      for await (const event of feed) {
        if (event.type === 'changes')
          heard.watch.push(...event.changes.map(({ key }) => Number(key.slice(PREFIX.length))))
        else if (event.type === 'reset') heard.watch.push(GAP)
      }
    }
    const fail = (error: unknown): void => {
      if (!isClosed) failure = new UnexpectedAnswer(`a feed ended by itself: ${error}`)
    }

    const keptOf = {
      topic: async (client: string): Promise<number[]> => {
        const numbers: number[] = []
        const subscription = await clients.for(client).pubsub().subscribe(TOPIC, undefined, { from: 'start' })
        for await (const event of subscription) {
          if (event.type === 'live') break
          if (event.type === 'message') numbers.push(Number(new TextDecoder().decode(event.data)))
        }
        return numbers
      },
      watch: async (client: string): Promise<number[]> => {
        const entries = []
        for await (const entry of clients.for(client).storage().entries({ prefix: PREFIX }))
          entries.push(entry)
        return entries
          .sort((a, b) => a.revision - b.revision)
          .map(({ key }) => Number(key.slice(PREFIX.length)))
      },
    }

    return {
      name: 'feeds',
      clients: 2,
      async setup(cluster) {
        await clients.setup(cluster)
        await clients.for('subscriber').pubsub().keep(TOPIC, { count: KEPT }, { timeoutMs: SETUP_MS })
        void followTopic().catch(fail)
        await new Promise<void>((resolve, reject) => {
          followKeys(resolve).catch((error) => {
            fail(error)
            reject(error)
          })
        })
      },
      async step({ client, prng }) {
        if (failure !== undefined) {
          const error = failure
          failure = undefined
          throw error
        }
        const number = ++sent
        const to = prng.pick(['topic', 'watch'] as const)
        await settle(recorders[to].invoke(client, { type: 'send', number }), 'writes', async () => {
          if (to === 'topic') await clients.for(client).pubsub().publish(TOPIC, String(number))
          else await clients.for(client).storage().put(`${PREFIX}${number}`, '')
          return null
        })
      },
      async finish({ client }) {
        for (const from of ['topic', 'watch'] as const) {
          await settle(recorders[from].invoke(client, { type: 'compare' }), 'reads', async () => {
            const kept = await keptOf[from](client)
            const deadline = now() + HEARD_MS
            while (heard[from].length < kept.length && now() < deadline) await sleep(50)
            return { heard: [...heard[from]], kept }
          })
        }
      },
      histories: () => [
        { name: 'topic', checker: 'feed', operations: recorders.topic.history() },
        { name: 'watch', checker: 'feed', operations: recorders.watch.history() },
      ],
      async close() {
        isClosed = true
        await clients.close()
      },
    }
  },
}
