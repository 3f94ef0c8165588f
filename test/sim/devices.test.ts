/**
 * Local replicas and the real engine and feeds, in one process on virtual time; see `devices/run.ts`. A failure names
 * its seed. `SEEDS=7` or `SEEDS=100-199` runs others.
 */
import { expect, test } from 'vitest'
import { compileSqlite } from '../../src/sql/index.ts'
import { runs } from '../runs.ts'
import { ACTIONS } from './devices/app.ts'
import { runDevices, type Setbacks } from './devices/run.ts'

const sqlite = compileSqlite()
const [first, last = first] = process.env.SEEDS?.split('-').map(Number) ?? [1, runs(8, 3)]

const EVENTS = [
  ...Object.keys(ACTIONS).map((action) => `tried: ${action}`),
  ...['log', 'add note', 'edit note', 'delete note', 'delete done notes', 'copy template', 'delete item'].map(
    (action) => `applied: ${action}`,
  ),
  ...['crash', 'thread lost', 'slow transfer', 'late request', 'digests compared', 'resumed from a cursor'],
  ...['part changed while open', 'part changed by an update', 'cancelled', 'dismissed'],
  ...['note deleted', 'note locked', 'note unshared', 'team changed', 'rule changed', 'template changed'],
  ...['column added', 'column dropped', 'table added', 'table dropped', 'table closed'],
  ...['restore by file', 'restore by branch', 'restore forward', 'applied again in a new cluster'],
  ...['columns reordered', 'name reused', 'claims changed'],
  ...['add task', 'delete board', 'add entry with a claim', 'edit all entries'].flatMap((action) => [
    `applied: ${action}`,
    `conflict: ${action}`,
  ]),
  ...['devices forgotten', 'device restored'],
  ...[
    'conflict: edit note',
    'conflict: add person',
    'conflict: copy template',
    'SQL_FAILED',
    'WRITE_UNDONE',
    'WRITE_CANCELLED',
    'unknown',
  ],
]

const seen = new Set<string>()

/** `rare`: an event that only some seeds have. More seeds run until it has occurred. */
async function simulate(setbacks: Setbacks, rare?: string): Promise<void> {
  const isLacking = () => rare !== undefined && !seen.has(rare) && !process.env.SEEDS
  for (let seed = first; seed <= last || (isLacking() && seed <= last + 10); seed++) {
    const failure = await runDevices(sqlite, { seed, setbacks, note: (event) => seen.add(event) }).catch(
      String,
    )
    expect(failure).toBeUndefined()
  }
}

test('devices - each write does what its user meant, once, or is listed', { tags: 'ci' }, () =>
  simulate('none'),
)

test('devices - no device undoes a restore, and each lists what the restore undid', { tags: 'ci' }, () =>
  simulate('restores'),
)

test('devices - a new cluster gets lost writes again, and nothing is applied twice', { tags: 'ci' }, () =>
  simulate('disasters', 'applied again in a new cluster'),
)

test(
  'devices - one that goes back to its own backup repeats nothing, and loses no later write',
  { tags: 'ci' },
  () => simulate('clones'),
)

test.skipIf(process.env.SEEDS)(
  'devices - each kind of event has occurred in these runs',
  { tags: 'ci' },
  () => {
    expect(EVENTS.filter((event) => !seen.has(event))).toEqual([])
  },
)
