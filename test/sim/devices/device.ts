/** A device and its user, who writes, cancels and dismisses, and checks that the app tells the truth about each write. */
import { DebrosError } from '../../../src/base/index.ts'
import { type Channel, localChannel } from '../../../src/client/replica/channel.ts'
import { ReplicaHost } from '../../../src/client/replica/host/replica-host.ts'
import { ChannelReplica } from '../../../src/client/replica/local-replica.ts'
import { ACTIONS, PARTS, type Part, SYNCED } from './app.ts'
import { CrashingStorage } from './crashing-storage.ts'
import { FAST, SimulatedLink } from './link.ts'
import type { Row } from './node.ts'
import type { MadeWrite, World } from './world.ts'

/** A write that the device has acknowledged. */
interface OwnWrite {
  readonly id: string
  readonly timeMs: number
  readonly made: MadeWrite
  /** The user has seen it in `refused()`, or cancelled it. */
  isDismissed?: boolean
  /** It was pending in a backup that the device went back to, so the device cannot know what its clone has done. */
  isCloned?: boolean
}

interface DeviceBackup {
  readonly storage: CrashingStorage
  readonly writes: readonly OwnWrite[]
  readonly parts: readonly Part[]
}

const WEIGHTED = Object.entries(ACTIONS).flatMap(([name, [weight]]) => Array<string>(weight).fill(name))
const SETTLE_MS = 5 * 60_000

export class SimulatedDevice {
  readonly name: string
  readonly link: SimulatedLink
  replica!: ChannelReplica
  readonly #world: World
  #storage = new CrashingStorage()
  #host: ReplicaHost | undefined
  #thread: Channel | undefined
  #writes: OwnWrite[] = []
  #count = 0
  /** The part that the app asks for is last. The stored rows may still be those of an earlier one. */
  #parts: readonly Part[]
  #backup: DeviceBackup | undefined
  /** It went back to a backup, and has not been in sync since. */
  #isClone = false

  constructor(world: World, name: string, user: string | undefined) {
    this.#world = world
    this.name = name
    this.#parts = [world.prng.pick(PARTS)]
    this.link = new SimulatedLink(world, user === undefined ? undefined : { id: user, claims: { org: 'x' } })
    this.#start()
  }

  get #tables() {
    return SYNCED.map((name) => ({ name, ...(name === 'notes' && this.#parts.at(-1).table) }))
  }

  #start(): void {
    this.replica = new ChannelReplica({ cluster: this.link, what: { owner: 'ann', tables: this.#tables } })
    this.#startThread()
  }

  #startThread(): void {
    const { time, prng, sqlite } = this.#world
    this.#host = new ReplicaHost({
      storage: this.#storage.open(),
      sqlite,
      randomBytes: (count) => Uint8Array.from({ length: count }, () => prng.between(0, 256)),
      now: time.now,
      sleep: time.sleep,
      random: () => prng.between(0, 1000) / 1000,
    })
    const [page, thread] = localChannel()
    this.#thread = thread
    this.#host.attach(thread)
    this.replica.reconnect(page)
  }

  async #losePower(): Promise<void> {
    this.#storage.crash(this.#world.prng)
    this.replica.fail(new DebrosError('REPLICA_CLOSED', 'a crash'))
    await this.#host?.close().catch(() => {}) // it cannot write any more
  }

  async crash(): Promise<void> {
    await this.#losePower()
    this.#start()
    this.#world.note('crash')
  }

  /** The thread with the replica ends during a write, and the page continues with another one. */
  async loseThread(): Promise<void> {
    const writing = this.write('seat')
    for (let i = this.#world.prng.between(0, 16); i > 0; i--) await undefined
    this.#thread?.close()
    this.#storage.end()
    await this.#host?.close().catch(() => {})
    this.#startThread()
    await writing
    this.#world.note('thread lost')
  }

  async stop(): Promise<void> {
    await this.replica.close()
    await this.#host?.close()
  }

  /** Takes a backup of the device, or goes back to it. Writes made in between are gone with the files. */
  async backUpOrGoBack(): Promise<void> {
    const backup = this.#backup
    if (backup === undefined) {
      // Two clones of a clone would each continue under a new id, and nothing could tell that they are the same.
      if (this.#isClone) return
      const writes = this.#writes.map((write) => ({ ...write }))
      this.#backup = { storage: this.#storage.clone(), writes, parts: this.#parts }
      return
    }
    await this.#losePower()
    this.#storage = backup.storage
    this.#writes = backup.writes.map((write) => ({ ...write, isCloned: true }))
    this.#parts = [...backup.parts, this.#parts.at(-1)]
    this.#backup = undefined
    this.#isClone = true
    this.#start()
    this.#world.note('device restored')
  }

  async changePart(): Promise<void> {
    this.#parts = [...this.#parts, this.#world.prng.pick(PARTS)]
    if (this.#world.prng.chance(0.5)) {
      // It resolves when the rows have arrived, if the replica is still open then.
      this.replica.setTables(this.#tables).catch(() => {})
      this.#world.note('part changed while open')
      return
    }
    await this.stop()
    this.#start()
    this.#world.note('part changed by an update')
  }

  /** The app restarts with another token. The replica learns its claims when it next syncs. */
  async renewToken(claims: Record<string, string>): Promise<void> {
    if (this.link.user === undefined) return
    await this.stop()
    this.link.user = { ...this.link.user, claims }
    this.#start()
    this.#world.note('claims changed')
  }

  async #query(sql: string): Promise<readonly Row[]> {
    return (await this.replica.query(sql)).rows
  }

  async write(action = this.#world.prng.pick(WEIGHTED)): Promise<void> {
    const { prng, time, writes, note } = this.#world
    const label = `${this.name}-${++this.#count}`
    const parts = this.#parts
    try {
      const pending = (await this.replica.waiting()).map(({ statements }) => statements[0].positional[0])
      const intent = await ACTIONS[action][1]({
        prng,
        label,
        pending,
        cloned: pending.filter((one) =>
          this.#writes.some(({ made, isCloned }) => isCloned && made.label === one),
        ),
        isRestricted: this.link.user !== undefined,
        inPart: (row) => parts.some(({ has }) => has(row)),
        query: (sql) => this.#query(sql),
      })
      if (intent === undefined) return
      const made = { label, action, intent, appliedAs: [] }
      writes.set(label, made)
      note(`tried: ${action}`)
      const timeMs = time.nowMs
      const { id } = await this.replica.write(intent.statements.map((sql) => ({ sql, positional: [label] })))
      this.#writes.push({ id, timeMs, made })
      await intent.shown?.()
    } catch (error) {
      const isExpected = ['SQL_FAILED', 'REPLICA_NOT_COMPLETE'].includes(error.code)
      if (!isExpected) throw error
    }
  }

  async cancel(): Promise<void> {
    const waiting = await this.replica.waiting()
    if (waiting.length === 0) return
    const { id } = this.#world.prng.pick(waiting)
    if (!(await this.replica.cancel(id))) return
    const write = this.#writes.find((own) => own.id === id)
    if (write !== undefined) write.isDismissed = true
    this.#world.note('cancelled')
  }

  async dismiss(): Promise<void> {
    await this.check()
    const ids = (await this.replica.refused()).map(({ id }) => id)
    await this.replica.dismiss(ids)
    for (const write of this.#writes) if (ids.includes(write.id)) write.isDismissed = true
    if (ids.length > 0) this.#world.note('dismissed')
  }

  /** Repairs the link, and waits until the replica is in sync and stored. */
  async settle(): Promise<void> {
    const { time } = this.#world
    Object.assign(this.link, { isUp: true, faults: 0, bytesPerMs: FAST })
    const endMs = time.nowMs + SETTLE_MS
    for (let calm = 0; calm < 2; ) {
      if (time.nowMs > endMs) throw new Error(`${this.name} does not get in sync`)
      await this.replica.hurry()
      await time.sleep(5_000)
      const { isReady, isConnected, waiting } = this.replica.status
      calm = isReady && isConnected && waiting === 0 && this.link.isIdle ? calm + 1 : 0
    }
    this.#parts = this.#parts.slice(-1)
    this.#isClone = false
  }

  /** At any time, each write is pending, listed, or has been applied. `isSettled`: it is still in the cluster then. */
  async check({ isSettled = false } = {}): Promise<void> {
    const { timeline, note } = this.#world
    // Nothing happens between calls that are made together.
    const [waiting, refused] = await Promise.all([this.replica.waiting(), this.replica.refused()])
    for (const { id, timeMs, made, isDismissed, isCloned } of this.#writes) {
      const { label, action, appliedAs } = made
      const fail = (what: string) => this.#world.violations.push(`${label} (${action}) ${what}`)
      if (waiting.some((write) => write.id === id)) continue
      const isThere = timeline.applied.includes(label)
      const listed = refused.find((write) => write.id === id)?.outcome
      const outcome = listed ?? (await this.replica.ask('outcome', { id, timeMs }))
      if (outcome.kind !== 'done') {
        note(outcome.kind === 'unknown' ? 'unknown' : outcome.code)
        if (outcome.code === 'WRITE_CONFLICT') note(`conflict: ${action}`)
        if (listed === undefined && !isDismissed) fail(`is ${outcome.kind}, and in no list`)
        // A later restore can bring back what an earlier one undid.
        const isDenied = outcome.kind === 'refused' && outcome.code !== 'WRITE_UNDONE'
        const isExcused = isCloned && outcome.code === 'WRITE_CANCELLED'
        if (isDenied && isThere && !isExcused) fail(`is ${outcome.code}, but was applied`)
        continue
      }
      if (appliedAs.length === 0) fail('is done, but was never applied')
      // The device cannot resend what it wrote under an id that it has given up.
      else if (isSettled && !isThere && appliedAs.at(-1) === this.link.device)
        fail('is done, but a restore undid it')
      const counted = made.changes?.filter(
        ({ table, after }) => after || !['tags', 'cards'].includes(table),
      ).length
      const told = outcome.counts?.reduce((sum, count) => sum + count, 0)
      if (told !== undefined && told !== counted && appliedAs.length === 1 && !isCloned) {
        fail(`is done with ${told} rows, but changed ${counted}`)
      }
    }
  }

  /** Throws unless the replica has exactly the rows of its part that its user may read. */
  async compare(): Promise<void> {
    const { node } = this.#world
    const { table, sql } = this.#parts.at(-1)
    for (const name of SYNCED) {
      if (node.select(`SELECT 1 FROM sqlite_schema WHERE name = '${name}'`).length === 0) {
        const closed = this.replica.status.closedTables ?? []
        if (!JSON.stringify(closed).includes(name))
          throw new Error(`${this.name} is not told that ${name} is gone`)
        this.#world.note('table closed')
        continue
      }
      const columns = name === 'notes' && table.columns ? ['id', ...table.columns].join() : '*'
      const select = `SELECT ${columns} FROM ${name}`
      const copy = await this.#query(`${select} ORDER BY 1`)
      const original = node.select(`${select} WHERE ${name === 'notes' ? sql : 1} ORDER BY 1`, this.link.user)
      const [got, wanted] = [copy, original].map((rows) => rows.map((row) => JSON.stringify(row)).join('\n'))
      if (got !== wanted) throw new Error(`${name} on ${this.name} differs:\n${got}\n\nfrom:\n${wanted}`)
    }
  }
}
