/**
 * Each tick runs at least once, on one node at a time, and again only after a failure or an expired lock.
 * `SEEDS=7` or `SEEDS=1-500` selects the random runs.
 */
import { expect, test, vi } from 'vitest'
import { runs } from '../runs.ts'
import { MONTH_MS, PERIOD_MS, World } from './schedules/world.ts'

vi.mock('../../src/base/system/index.ts', async (original) => ({
  ...(await original()),
  pause: (ms, signal) =>
    new Promise((resolve) => {
      setTimeout(resolve, ms, true)
      signal.addEventListener('abort', () => resolve(false))
    }),
}))

const [first, last = first] = (process.env.SEEDS ?? `1-${runs(40, 4)}`).split('-').map(Number)
const SEEDS = Array.from({ length: last - first + 1 }, (_, at) => first + at)

/** Only a run that a fault has marked with `mayRepeat` may be interrupted or repeated. */
function check({ runs, presences }) {
  const presenceOf = ({ time }) => presences.find(({ fromMs, toMs }) => time > fromMs - 100 && time <= toMs)
  for (const [at, run] of runs.entries()) {
    expect(run.time, 'a future tick').toBeLessThanOrEqual(run.startMs)
    expect(presenceOf(run), 'a tick from an absence').toBeDefined()
    const before = runs[at - 1]
    if (before === undefined) continue
    expect(run.startMs, 'two runs at a time').toBeGreaterThanOrEqual(before.endMs)
    expect(run.time, 'a tick out of order').toBeGreaterThanOrEqual(before.time)
    if (run.time === before.time) expect(before.mayRepeat, 'a tick ran again').toBe(true)
    else if (presenceOf(run) === presenceOf(before)) {
      const crashes = runs.filter(({ time, hasCrashed }) => time === before.time && hasCrashed).length
      expect(before.isFinished || crashes >= 3, 'an unfinished tick was dropped').toBe(true)
    }
  }
}

/** After the time to recover, every tick runs exactly once. */
async function checkRecovers(world) {
  world.tickMs = () => 1_000
  await world.pass(60_000)
  const { time } = await world.nextRun()
  expect(world.nowMs - time, 'a late tick').toBeLessThan(2_000)
  expect((await world.nextRun()).time, 'a skipped tick').toBe(time + PERIOD_MS)
  check(world)
}

async function started(seed = 1) {
  const world = new World(seed)
  await world.deploy(2)
  return world
}

/** Each fault strikes during `run`, or just after it. */
const FAULTS = {
  'a short loss of quorum': (world) => world.cut(world.nodes, 7_500),
  async 'a long loss of quorum'(world, run) {
    await world.cut(world.nodes, world.prng.between(12_000, 70_000))
    await world.pass(2_000)
    run.mayRepeat = !run.isFinished
  },
  async 'a partition'(world, run) {
    run.mayRepeat = true
    await world.cut([run.node], world.prng.between(5_000, 60_000))
  },
  async 'lost messages'(world, run) {
    const losses = ['response', world.prng.pick(['request', 'response'])]
    world.loses = (node) => (node === run.node ? losses.pop() : undefined)
    await world.pass(10_000)
    world.loses = () => undefined
  },
  async 'a killed node'(world, run) {
    run.mayRepeat = true
    world.restart(run.node)
    await world.cut([run.node], world.prng.between(0, 30_000))
  },
  async 'a crashed process'(_, run) {
    run.mayRepeat = run.hasCrashed = !run.isFinished
    run.crash()
  },
  'a deployment': (world) => world.deploy(world.prng.pick([2, 3]), world.prng.pick(world.nodes)),
  async 'an absence'(world, run) {
    const { prng, nodes } = world
    const unaware = prng.pick(nodes.filter((node) => node !== run.node))
    const others = nodes.filter((node) => node !== unaware)
    unaware.isCut = prng.chance(0.5)
    await world.deploy(1, prng.pick(others))
    await world.pass(prng.between(0, 70_000))
    await world.deploy(2, prng.pick(others))
    unaware.isCut = false
  },
  /** One clock stays wrong during the following faults. */
  async 'a wrong clock'(world) {
    for (const node of world.nodes) node.skewMs = 0
    await world.pass(45_000)
    world.prng.pick(world.nodes).skewMs = world.prng.pick([MONTH_MS, -MONTH_MS, 600_000, -600_000])
  },
}

test.each(SEEDS)(
  'schedules - keep their guarantees under random faults (seed %i)',
  { tags: ['ci'] },
  async (seed) => {
    const world = await started(seed)
    const { prng } = world
    world.tickMs = () => prng.between(100, prng.pick([3_000, 8_000, 30_000]))
    for (let step = 0; step < 30; step++) {
      const run = await world.nextRun()
      await world.pass(prng.between(0, 2_000))
      if (run === world.runs.at(-1)) await prng.pick(Object.values(FAULTS))(world, run)
    }
    await checkRecovers(world)
  },
)

test.each([8_000, 20_000, 120_000])(
  'schedules - a tick that ends in %i ms without a quorum runs once',
  async (ms) => {
    const world = await started()
    for (let round = 0; round < 4; round++) {
      await world.nextRun()
      await world.cut(world.nodes, ms)
    }
    await checkRecovers(world)
  },
)

test('schedules - ticks missed during an outage run once, even after another deployment', async () => {
  const world = await started()
  const { time } = await world.nextRun()
  for (const node of world.nodes) node.runsNoJobs = true
  await world.pass(5 * PERIOD_MS)
  await world.deploy(3)
  for (const node of world.nodes) node.runsNoJobs = false
  await world.pass(10_000)
  expect(world.runs.map((run) => run.time)).toEqual([time, time + 5 * PERIOD_MS])
})

test('schedules - a lock survives a rewrite of its record, but not a takeover', async () => {
  const world = await started()
  world.tickMs = () => 60_000
  const run = await world.nextRun()
  world.progress = { ...world.progress }
  await world.pass(20_000)
  expect(run.endMs).toBe(Infinity)
  world.progress = { ...world.progress, isLocked: 'another holder' }
  await world.pass(3_000)
  expect(run.endMs).toBeLessThan(Infinity)
})

test.each([MONTH_MS, -MONTH_MS])(
  'schedules - a clock that is off by %i ms is outvoted and reported',
  async (skewMs) => {
    const world = new World()
    const [a, b, c] = world.nodes
    a.skewMs = skewMs
    await world.deploy(2, a)
    await checkRecovers(world)
    await world.pass(5_000)
    // Only two clocks are left, and they disagree.
    c.isCut = true
    for (const node of [a, b]) world.restart(node)
    await checkRecovers(world)
    expect(world.runs.some(({ node }) => node === a)).toBe(false)
    c.isCut = false
    await world.pass(1_000)
    const problem = `has a problem with the schedule "*/20 * * * * *" (UTC): the clock of a differs from the cluster's`
    expect(world.problems).toEqual([[problem], [problem], [problem]])
    a.skewMs = 0
    await world.pass(15_000)
    expect(world.problems.flat()).toEqual([])
  },
)

test.each(['throughMs', 'runningMs'])('schedules - recover from a future %s', async (field) => {
  const world = new World()
  for (const node of world.nodes) node.runsNoJobs = true
  await world.pass(1_000)
  world.put('state', { ...world.nodes[0].app.state, current: 2 })
  world.progress = {
    throughMs: world.nowMs,
    [field]: world.nowMs + MONTH_MS,
    isLocked: field === 'runningMs',
  }
  await world.pass(30_000)
  expect(world.problems[0]).toEqual([expect.stringContaining('in the future')])
  for (const node of world.nodes) node.runsNoJobs = false
  await checkRecovers(world)
  expect(world.problems.flat()).toEqual([])
})

test('schedules - recover from a deployment at which all clocks were ahead', async () => {
  const world = new World()
  for (const node of world.nodes) node.skewMs = MONTH_MS
  await world.deploy(2)
  await world.pass(2_000)
  for (const node of world.nodes) node.skewMs = 0
  await checkRecovers(world)
})

test('schedules - report failed and overdue ticks, but not a long one', async () => {
  const world = await started()
  world.tickError = 'private details'
  await world.pass(25_000)
  expect(world.problems[0]).toEqual([expect.stringMatching(/: its last tick failed \(see "debros logs"\)$/)])
  world.tickError = undefined
  await world.pass(PERIOD_MS)
  await world.cut(world.nodes, 90_000)
  expect(world.problems[0]).toEqual([expect.stringMatching(/: a tick is overdue$/)])
  world.tickMs = () => 200_000
  await world.pass(150_000)
  expect(world.problems.flat()).toEqual([])
})

test('schedules - a tick that fails after losing its API key runs again', async () => {
  const world = await started()
  const before = world.runs.length
  world.tickError = 'the API key was revoked'
  world.tickMs = () => {
    for (const { app } of world.nodes) app.revocations = 1
    return 100
  }
  await world.pass(3 * PERIOD_MS)
  const [first, second, third] = world.runs.slice(before).map(({ time }) => time)
  expect([second, third]).toEqual([first, first + PERIOD_MS])
})
