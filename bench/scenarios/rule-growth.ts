/** Whether the cost of a restricted caller's statements grows with rows that they do not concern. */
import type { newClient as NewClient } from '../../src/client/index.ts'
import { CALLER, OPERATIONS, OWN_ROWS, rulesOf, SHAPES, setUpShapes, UNDO_INSERT } from '../rule-shapes.ts'
import type { Bench, Findings, Row, Scenario } from '../types.ts'
import { LIBRARY } from './clients.ts'

const [FEW, MANY] = [20_000, 200_000]
const DATA = {
  small: setUpShapes(FEW),
  large: setUpShapes(MANY),
  'few-tasks': setUpShapes(FEW, FEW),
  'many-tasks': setUpShapes(FEW, MANY),
}
const WARM_UP = 5
const SAMPLES = 21
const TARGET = { of: 'debros', statistic: 'median', at: 'most', bound: 1.5 } as const

export const ruleGrowth: Scenario = {
  name: 'rule-growth',
  title: 'Row-level security as other tenants grow',
  method: `Under each of eight rules (\`rule-shapes.ts\`), a restricted caller lists her ${OWN_ROWS} rows, looks one up, inserts ${OWN_ROWS} and updates ${OWN_ROWS}, on one node with the default limits. The figure is the statement's time in SQLite beside 200,000 rows of other tenants, divided by that beside 20,000: warm, and in turns. A rejected statement fails the run.`,
  systems: ['debros'],
  short: false,
  run,
}

async function run(bench: Bench): Promise<Findings> {
  const cluster = await bench.start('debros', { nodes: 1, settings: [] })
  if (cluster === undefined) return { rows: [] }
  const { newClient } = (await import(LIBRARY)) as { newClient: typeof NewClient }
  await using client = newClient({
    appName: 'bench',
    bootstrapPeers: [String((await cluster.leader()).clientAddress)],
  })
  const timeOf = async (namespace: string, sql: string, as = {}): Promise<number> => {
    const [result] = (await client.services().database.request([sql], { namespace, ...as })).results
    if (result === undefined || result.kind === 'error') throw new Error(`${sql}: ${result?.message}`)
    if (sql === OPERATIONS.insert) await timeOf(namespace, UNDO_INSERT)
    return result.time
  }
  const growth = async (label: string, sql: string, from: string, to: string): Promise<Row> => {
    const ratios: number[] = []
    const as = { caller: CALLER }
    for (let i = 0; i < WARM_UP + SAMPLES; i++)
      ratios.push((await timeOf(to, sql, as)) / (await timeOf(from, sql, as)))
    return {
      id: label,
      label,
      unit: '',
      better: 'lower',
      samples: { debros: ratios.slice(WARM_UP) },
      target: TARGET,
    }
  }
  for (const [namespace, statements] of Object.entries(DATA))
    for (const sql of statements) await timeOf(namespace, sql)
  const rows: Row[] = []
  for (const [shape, allow] of Object.entries(SHAPES)) {
    bench.note(shape)
    for (const namespace of Object.keys(DATA)) await timeOf(namespace, rulesOf(allow))
    for (const [name, sql] of Object.entries(OPERATIONS))
      rows.push(await growth(`${shape}: ${name}`, sql, 'small', 'large'))
    if (shape === 'nested IN')
      rows.push(
        await growth(
          `${shape}: insert, as her team's tasks grow`,
          OPERATIONS.insert,
          'few-tasks',
          'many-tasks',
        ),
      )
  }
  return { rows }
}
