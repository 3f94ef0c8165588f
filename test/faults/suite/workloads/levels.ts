/** One client counts up. The others read the number at every level, and each level must keep its promise. */
import { once } from 'node:events'
import { Agent, get } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { HistoryRecorder } from '../../../checkers/history.ts'
import type { LevelInput } from '../check-levels.ts'
import {
  createTables,
  lacksTable,
  Refused,
  rowsOf,
  settle,
  type Workload,
  type WorkloadKind,
} from './workload.ts'

const LEVELS = ['none', 'weak', 'linearizable', 'strong'] as const

/**
 * A paused leader reads its open connections as soon as it resumes, perhaps before it learns of its successor. So one
 * client keeps many, and uses them in turn without waiting: some of its reads are sent late in a pause.
 */
const IDLE = { client: 3, connections: 20, everyMs: 400, timeoutMs: 20_000 }

async function readWeak(url: string, agent: Agent | undefined): Promise<number> {
  try {
    const signal = AbortSignal.timeout(IDLE.timeoutMs)
    const request = get(`${url}/db/query?level=weak&q=SELECT+n+FROM+level`, { agent, signal })
    const [response] = await once(
      request.on('error', () => {}),
      'response',
    )
    return JSON.parse(await text(response)).results[0].values[0][0]
  } catch {
    throw new Refused('no value') // the other clients check errors
  }
}

export const levels: WorkloadKind = {
  name: 'levels',
  what: 'a number that only grows is read at every level; each level keeps its promise',
  create(now): Workload {
    const recorder = new HistoryRecorder<LevelInput, number | null>({ now })
    let last = 0
    const agents = Array.from({ length: IDLE.connections }, () => new Agent({ keepAlive: true }))
    const unawaited: Promise<void>[] = []
    let turns = 0
    return {
      name: 'levels',
      clients: 4,
      setup: (cluster) =>
        createTables(cluster, ['CREATE TABLE level (n INTEGER)', 'INSERT INTO level VALUES (0)']),
      async step({ client, clientNumber, node, cluster, prng }) {
        if (clientNumber === IDLE.client) {
          const agent = agents[turns++ % agents.length]
          for (const { pid: life, url } of cluster.nodes.filter(({ running }) => running)) {
            const read = recorder.invoke(`${client}.${unawaited.length}`, {
              type: 'read',
              level: 'weak',
              life,
            })
            unawaited.push(settle(read, 'reads', () => readWeak(url, agent)))
          }
          return await sleep(IDLE.everyMs)
        }
        if (clientNumber === 0) {
          const value = ++last
          await settle(recorder.invoke(client, { type: 'write', value }), 'writes', async () => {
            rowsOf(await node.client.execute([['UPDATE level SET n = max(n, ?)', value]]))
            return null
          })
          return
        }
        if (!node.running) return
        const level = prng.pick(LEVELS)
        const life = node.pid
        await settle(recorder.invoke(client, { type: 'read', level, life }), 'reads', async () => {
          const results = await node.client.query(['SELECT n FROM level'], { level })
          if (level === 'none' && lacksTable(results)) throw new Refused('nothing is there yet')
          return Number(rowsOf(results)[0]?.[0]?.[0])
        })
      },
      async finish({ client, node }) {
        await Promise.all(unawaited)
        for (const level of LEVELS) {
          await settle(
            recorder.invoke(client, { type: 'read', level, life: node.pid }),
            'reads',
            async () => {
              const [rows] = rowsOf(await node.client.query(['SELECT n FROM level'], { level }))
              return Number(rows?.[0]?.[0])
            },
          )
        }
      },
      async close() {
        for (const agent of agents) agent.destroy()
      },
      histories: () => [{ name: 'levels', checker: 'levels', operations: recorder.history() }],
    }
  },
}
