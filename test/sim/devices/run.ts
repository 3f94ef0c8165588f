/**
 * One run: users write on devices that crash and lose their links, while others change, migrate and restore the
 * database. Whatever a user saw applied must be in the cluster, or in a list that the app can show. No write may be
 * applied twice, or touch other rows than its user meant. At the end, all replicas equal the cluster.
 */
import { createPrng } from '../../../src/base/index.ts'
import type { SqliteBinary } from '../../../src/sql/embedded.ts'
import { EXTRA, LISTS, READ_RULES, rule, SCHEMA, TEAMS, USERS } from './app.ts'
import { SimulatedDevice } from './device.ts'
import { FAST, SLOW } from './link.ts'
import { reasonSteps } from './reasons.ts'
import { VirtualTime } from './virtual-time.ts'
import { World } from './world.ts'

/**
 * What goes back in time.
 * - `restores`: the database, in place;
 * - `disasters`: also into a new cluster, and the operator deletes the rows of devices;
 * - `clones`: the database in place, and devices to their own backups. With a cluster that has forgotten a device,
 *   nobody could tell whether a write in its backup was sent later.
 */
const SETBACKS = ['none', 'restores', 'disasters', 'clones'] as const

export type Setbacks = (typeof SETBACKS)[number]

export interface RunOptions {
  readonly seed: number
  readonly setbacks: Setbacks
  /** Called with each kind of event, whenever it occurs. */
  readonly note?: (event: string) => void
}

/** A run takes each step this many times, in a random order. */
export type Step = readonly [times: number, run: (device: SimulatedDevice) => unknown]

export async function runDevices(sqlite: SqliteBinary, options: RunOptions): Promise<void> {
  const { seed, setbacks, note = () => {} } = options
  const prng = createPrng(4 * seed + SETBACKS.indexOf(setbacks))
  const time = new VirtualTime()
  const startMs = time.nowMs
  using _clocks = time.replaceClocks()
  const world = new World({ sqlite, time, prng, note })
  world.node.execute(...SCHEMA, rule('notes', 'read', prng.pick(READ_RULES)))
  const others = changesByOthers(world)
  world.backUp()
  const devices = ['a', 'b', 'c']
    .slice(0, prng.between(1, 4))
    .map((name) => new SimulatedDevice(world, name, prng.pick([...USERS, undefined])))
  const all = [...deviceSteps(world), ...others, ...reasonSteps(world), ...setbackSteps(world, setbacks)]
  const steps = all.flatMap(([times, step]) => Array(times).fill(step))
  const checkWorld = (): void => {
    if (world.violations.length > 0) throw new Error(world.violations.join('\n'))
  }

  const run = async (): Promise<void> => {
    // A first download needs all tables, so migrations come after it.
    while (devices.some(({ replica }) => !replica.status.isReady)) {
      const { link } = prng.pick(devices)
      Object.assign(link, { faults: prng.pick([0, 0.2]), bytesPerMs: prng.pick([FAST, SLOW]) })
      await time.sleep(10_000)
      if (time.nowMs > startMs + 3_600_000) throw new Error('the first download does not end')
    }
    for (const device of devices) await device.settle()
    while (steps.length > 0) {
      const [step] = steps.splice(prng.between(0, steps.length), 1)
      await step(prng.pick(devices))
      checkWorld()
    }
    // The second round brings each device the writes of those after it.
    for (const device of [...devices, ...devices]) await device.settle()
    for (const device of devices) {
      await device.check({ isSettled: true })
      checkWorld()
      await device.compare()
    }
  }
  try {
    await time.run(run())
  } catch (error) {
    const states = devices.map(({ name, replica }) => `${name}: ${JSON.stringify(replica.status)}`)
    throw new Error([`seed ${seed} with ${setbacks}: ${error.message}`, ...states].join('\n'), {
      cause: error,
    })
  } finally {
    await time.run(Promise.allSettled(devices.map((device) => device.stop())))
    world.node.stop()
  }
}

function deviceSteps({ time, prng }: World): Step[] {
  return [
    [70, (device) => device.write()],
    [20, () => time.sleep(prng.between(1, 3_000))],
    [2, () => time.sleep(prng.between(10_000, 1_800_000))],
    [3, (device) => device.crash()],
    [1, (device) => device.loseThread()],
    [2, (device) => device.changePart()],
    [3, (device) => device.cancel()],
    [3, (device) => device.dismiss()],
    [3, (device) => device.check()],
    [
      3,
      async (device) => {
        await device.settle()
        await device.compare()
      },
    ],
    [6, ({ link }) => (link.isUp = !link.isUp)],
    [4, ({ link }) => (link.faults = prng.pick([0, 0.05, 0.3]))],
    [3, ({ link }) => (link.bytesPerMs = prng.pick([FAST, SLOW]))],
  ]
}

/** Also adds the first notes. */
function changesByOthers(world: World): Step[] {
  const { prng, note } = world
  const has = (sql: string): boolean => world.node.select(sql).length > 0
  const run = (event: string, ...texts: string[]): void => {
    world.node.execute(...texts)
    note(event)
  }
  const change = (event: string, sql: string) => (): void => {
    const notes = world.node.select('SELECT id FROM notes ORDER BY id')
    if (notes.length > 0) run(event, `${sql} WHERE id = '${prng.pick(notes).id}'`)
  }
  let count = 0
  // Keys and rowids are in opposite orders.
  const add = (): void =>
    run(
      'note added',
      `INSERT INTO notes (id, owner, team, list, done, locked, photo) VALUES ('n${999 - count++}', '${prng.pick(USERS)}',
        '${prng.pick(TEAMS)}', '${prng.pick(LISTS)}', ${prng.between(0, 2)}, ${Number(prng.chance(0.2))}, 'photo')`,
    )
  const toggle = (event: string, table: string, row: string): void => {
    const where = `(${table === 'members' ? 'team, person' : 'name'}) = (${row})`
    if (has(`SELECT 1 FROM ${table} WHERE ${where}`)) run(event, `DELETE FROM ${table} WHERE ${where}`)
    else run(event, `INSERT INTO ${table} VALUES (${row})`)
  }
  const moveColumns = (): void => {
    const [a, b] = world.node
      .select("SELECT name FROM pragma_table_info('people') WHERE cid > 0")
      .map(({ name }) => name)
    const alter = (...changes: string[]) => changes.map((one) => `ALTER TABLE people ${one}`)
    const migration = prng.pick([
      alter(`DROP ${a}`, `ADD c${count++}`),
      alter(`RENAME ${a} TO x`, `RENAME ${b} TO ${a}`, `RENAME x TO ${b}`),
      ['DROP TABLE people', `CREATE TABLE people (id TEXT PRIMARY KEY, ${b}, ${a})`],
    ])
    run('columns moved', ...migration)
  }
  for (let i = 0; i < 12; i++) add()
  return [
    [2, moveColumns],
    [5, add],
    [4, change('note deleted', 'DELETE FROM notes')],
    [3, change('note locked', 'UPDATE notes SET locked = 1 - locked')],
    [2, change('note moved', "UPDATE notes SET list = iif(list = 'home', 'work', 'home')")],
    [
      2,
      change(
        'note unshared',
        "UPDATE notes SET owner = iif(owner = 'ann', 'bob', 'ann'), team = iif(team = 'red', 'blue', 'red')",
      ),
    ],
    [3, () => toggle('team changed', 'members', `'${prng.pick(TEAMS)}', '${prng.pick(USERS)}'`)],
    [4, () => toggle('template changed', 'template', `'${prng.pick(['bread', 'milk', 'rice', 'tea'])}'`)],
    [1, () => run('rule changed', rule('notes', 'read', prng.pick(READ_RULES)))],
    [1, () => run('seats freed', 'DELETE FROM seats', 'UPDATE counters SET n = n + 10')],
    [
      2,
      () =>
        has("SELECT 1 FROM pragma_table_info('notes') WHERE name = 'more'")
          ? run('column dropped', 'ALTER TABLE notes DROP COLUMN more')
          : run('column added', "ALTER TABLE notes ADD COLUMN more TEXT DEFAULT 'none'"),
    ],
    [
      2,
      () =>
        has("SELECT 1 FROM sqlite_schema WHERE name = 'extra'")
          ? run('table dropped', 'DROP TABLE extra')
          : run('table added', ...EXTRA),
    ],
  ]
}

function setbackSteps(world: World, setbacks: Setbacks): Step[] {
  const restores: Step[] = [
    [4, () => world.backUp()],
    [3, () => world.restoreInPlace()],
  ]
  const steps: Record<Setbacks, Step[]> = {
    none: [],
    restores,
    disasters: [...restores, [2, () => world.restoreIntoNewCluster()], [1, () => world.forgetDevices()]],
    clones: [...restores, [6, (device) => device.backUpOrGoBack()]],
  }
  return steps[setbacks]
}
