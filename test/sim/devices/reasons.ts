/**
 * Writes that meet cascades, changing claims and migrations. They are checked in both directions: if applied, they did
 * what the user meant, and if rejected, there was a reason.
 */
import type { Action, Facts, Screen } from './app.ts'
import type { SimulatedDevice } from './device.ts'
import type { Row } from './node.ts'
import type { Step } from './run.ts'
import type { World } from './world.ts'

const COLUMNS = "SELECT name, type FROM pragma_table_info('tasks') WHERE name <> 'id'"
const idsOf = (rows: readonly Row[]) => new Set(rows.map(({ id }) => id))
const followsRejected = ({ wasApplied, partial }: Facts, labels: readonly string[]) =>
  labels.some((label) => !wasApplied(label) || partial.has(label))

async function claimOn({ query }: Screen, name: string) {
  return (await query(`SELECT claim('${name}') AS value`))[0].value ?? undefined
}

export const REASONED_ACTIONS: Readonly<Record<string, readonly [weight: number, Action]>> = {
  // Each column has a type of its own, which tells the simulation which column a name means.
  'add task': [
    1,
    async ({ prng, query }) => {
      const columns = await query(COLUMNS)
      const used = [...new Set([prng.pick(columns), prng.pick(columns)])]
      const isSame = ({ select }: Facts) =>
        used.every(({ name, type }) => select(COLUMNS).some((now) => now.name === name && now.type === type))
      return {
        statements: [
          `INSERT INTO tasks (id, ${used.map(({ name }) => name)}) VALUES (?1, ${used.map(() => 12)})`,
        ],
        isMet: (changes, _, facts) => changes.length === 1 && isSame(facts),
        hasReason: (facts) => !isSame(facts),
      }
    },
  ],
  'move cards': [
    1,
    async ({ query, pending }) => {
      const [from, to] = await query('SELECT id FROM boards ORDER BY id')
      if (to === undefined) return undefined
      const seen = idsOf(await query(`SELECT id FROM cards WHERE board = ${from.id}`))
      return {
        statements: [`UPDATE cards SET board = ${to.id} WHERE board = ${from.id} AND ?1 NOT NULL`],
        isMet: (changes) => changes.every(({ after }) => after?.board === to.id),
        hasReason: ({ rows }) =>
          (pending.length > 0 && rows.cards.some(({ id, board }) => board === from.id && !seen.has(id))) ||
          !idsOf(rows.boards).has(to.id) ||
          (seen.size > 0 && !rows.cards.some(({ id, board }) => board === from.id && seen.has(id))),
      }
    },
  ],
  'delete board': [
    1,
    async ({ query, pending, isRestricted }) => {
      const [board] = await query('SELECT id FROM boards ORDER BY id')
      if (board === undefined) return undefined
      const seen = idsOf(await query(`SELECT id FROM cards WHERE board = ${board.id}`))
      const cards = ({ rows }: Facts) => idsOf(rows.cards.filter((card) => card.board === board.id))
      const moves = ({ actionOf }: Facts) => pending.filter((label) => actionOf(label) === 'move cards')
      return {
        statements: [`DELETE FROM boards WHERE id = ${board.id} AND ?1 NOT NULL`],
        isMet: (_, __, facts) => !followsRejected(facts, pending) || cards(facts).isSubsetOf(seen),
        hasReason: (facts) =>
          (isRestricted && followsRejected(facts, moves(facts))) ||
          (followsRejected(facts, pending) && cards(facts).symmetricDifference(seen).size > 0),
      }
    },
  ],
  'add entry': [
    1,
    async ({ isRestricted }) => ({
      statements: [`INSERT INTO diary (id, owner) VALUES (?1, ${isRestricted ? 'caller()' : "'ann'"})`],
      isMet: (changes) => changes.length === 1,
      hasReason: () => false,
    }),
  ],
  'add entry with a claim': [
    1,
    async (screen) => {
      if (!screen.isRestricted) return undefined
      const org = await claimOn(screen, 'org')
      return {
        statements: ["INSERT INTO diary (id, owner, text) VALUES (?1, caller(), claim('org'))"],
        isMet: ([change]) => change?.after.text === org,
        hasReason: ({ user }) => user.claims.org !== org,
      }
    },
  ],
  'edit all entries': [
    1,
    async (screen) => {
      if (!screen.isRestricted) return undefined
      const role = await claimOn(screen, 'role')
      const seen = idsOf(await screen.query('SELECT id FROM diary'))
      const missesSome = ({ user: { id, claims }, rows }: Facts) =>
        claims.role !== 'admin' && rows.diary.some((row) => row.owner !== id && seen.has(row.id))
      const isConfined = (facts: Facts) =>
        facts.user.claims.role !== role || followsRejected(facts, screen.pending)
      const reachesOthers = ({ user: { id, claims }, rows }: Facts) =>
        rows.diary.some((row) => (row.owner === id || claims.role === 'admin') && !seen.has(row.id))
      return {
        statements: ['UPDATE diary SET text = ?1'],
        isMet: (_, __, facts) => !isConfined(facts) || !reachesOthers(facts),
        // It also depends on pending writes that added its rows.
        hasReason: (facts) =>
          ((isConfined(facts) || screen.cloned.length > 0) && reachesOthers(facts)) ||
          missesSome(facts) ||
          !seen.isSubsetOf(idsOf(facts.rows.diary)),
      }
    },
  ],
}

/** Chance alone rarely puts a change between the right offline writes and their upload, so these steps do. */
export function reasonSteps(world: World): Step[] {
  const { prng } = world
  const offline = async (device: SimulatedDevice, ...actions: string[]): Promise<void> => {
    await device.settle()
    device.link.isUp = false
    for (const action of actions) await device.write(action)
  }
  let boards = 0
  const cascade = async (device: SimulatedDevice): Promise<void> => {
    const [to, from] = [--boards, --boards]
    world.node.execute(
      `INSERT INTO boards VALUES (${from}), (${to})`,
      `INSERT INTO cards VALUES (${from}, ${from})`,
    )
    await offline(device, 'move cards', 'delete board')
    const event = prng.pick(['target deleted', 'target deleted', 'card added', 'cancel'])
    if (event === 'cancel') await device.cancel()
    else if (event === 'card added')
      world.node.execute(`INSERT INTO cards SELECT ${to}, id FROM boards WHERE id = ${from}`)
    else world.node.execute(`DELETE FROM boards WHERE id = ${to}`)
  }
  const claims = async (device: SimulatedDevice): Promise<void> => {
    await offline(device, 'add entry', 'edit all entries', 'add entry with a claim')
    await device.renewToken({ role: prng.pick(['admin', 'editor']), org: prng.pick(['x', 'y']) })
  }
  const migration = async (device: SimulatedDevice): Promise<void> => {
    await offline(device, 'add task', 'add task')
    migrate(world)
  }
  return [
    [2, cascade],
    [2, claims],
    [2, migration],
    [1, () => migrate(world)],
  ]
}

function migrate({ node, prng, note }: World): void {
  // A real node creates this table before the first download, see `first-replica.ts`.
  if (node.select("SELECT 1 FROM sqlite_schema WHERE name = 'debros_devices'").length === 0) return
  const columns = node.select(COLUMNS)
  const { name } = columns.at(-1)
  const type = `T${1 + Math.max(...columns.map((column) => Number(column.type.slice(1))))}`
  const alter = (...changes: string[]) => changes.map((change) => `ALTER TABLE tasks ${change}`)
  const rebuild = (kept: readonly Row[]) => [
    `CREATE TABLE __new_tasks (id TEXT PRIMARY KEY, ${kept.map((column) => `${column.name} ${column.type}`)})`,
    `INSERT INTO __new_tasks SELECT id, ${kept.map((column) => column.name)} FROM tasks`,
    'DROP TABLE tasks',
    'ALTER TABLE __new_tasks RENAME TO tasks',
  ]
  const reuses = [
    alter(`ADD cents ${type}`, `DROP ${name}`, `RENAME cents TO ${name}`),
    [...rebuild(columns.slice(0, -1)), ...alter(`ADD ${name} ${type}`)],
  ]
  const reorders = prng.chance(0.5)
  node.execute(...(reorders ? rebuild([...columns.slice(1), columns[0]]) : prng.pick(reuses)))
  note(reorders ? 'columns reordered' : 'name reused')
}
