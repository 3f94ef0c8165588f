/**
 * The cluster, its operator, and the record of what really happened. Each write that the cluster applies is checked
 * here against its user's intent, from the rows that it changed. Rejections are checked for a reason.
 */
import type { DeviceWrites } from '../../../src/api/index.ts'
import { DebrosError, type Prng } from '../../../src/base/index.ts'
import type { SqliteBinary } from '../../../src/sql/embedded.ts'
import { DEVICES_TABLE, deviceRowOf } from '../../../src/sql/index.ts'
import type { Facts, Intent } from './app.ts'
import { type Change, SimulatedNode, type User } from './node.ts'
import type { VirtualTime } from './virtual-time.ts'

export interface MadeWrite {
  /** The device's name and a counter. */
  readonly label: string
  readonly action: string
  readonly intent: Intent
  /** Under which sync client id the cluster applied it, each time. */
  readonly appliedAs: string[]
  /** The rows that it changed when it was last applied. */
  changes?: readonly Change[]
}

/** The history that has led to a state of the database. */
interface Timeline {
  /** Labels of the writes that the database contains, in order. */
  readonly applied: string[]
  /** Labels of the writes that in-place restores have undone. */
  readonly undone: ReadonlySet<string>
}

export class World {
  readonly sqlite: SqliteBinary
  readonly time: VirtualTime
  readonly prng: Prng
  readonly note: (event: string) => void
  node: SimulatedNode
  timeline: Timeline = { applied: [], undone: new Set() }
  readonly writes = new Map<string, MadeWrite>()
  /** Broken invariants. They are not thrown, because the device would take them for errors of the cluster. */
  readonly violations: string[] = []
  #backups: (Timeline & { readonly file: Uint8Array })[] = []
  #clusters = 0
  /** After a restore, writes are rejected for reasons that their intents do not know. */
  readonly #partial = new Set<string>()
  #wasRestored = false
  /** Writes whose device's row was deleted afterwards. As the manual says, no restore can tell how far it was then. */
  readonly #forgotten = new Set<string>()

  constructor({ sqlite, time, prng, note }: Pick<World, 'sqlite' | 'time' | 'prng' | 'note'>) {
    this.sqlite = sqlite
    this.time = time
    this.prng = prng
    this.note = note
    this.node = new SimulatedNode(sqlite, 'first')
  }

  backUp(): void {
    this.#backups.push({ ...this.timeline, applied: [...this.timeline.applied], file: this.node.backup() })
  }

  /** To any backup, so also twice in a row, and forward again. */
  restoreInPlace(): void {
    const backup = this.prng.pick(this.#backups)
    const { applied, undone } = this.timeline
    if (backup.applied.some((label) => undone.has(label))) this.note('restore forward')
    const content = this.prng.pick(['file', 'branch'] as const)
    this.#wasRestored = true
    this.node.restore(backup.file, content)
    this.note(`restore by ${content}`)
    const gone = [...undone, ...applied, ...backup.undone].filter((label) => !backup.applied.includes(label))
    this.timeline = { applied: [...backup.applied], undone: new Set(gone) }
  }

  /** The cluster is lost, with everything but its last backup. */
  restoreIntoNewCluster(): void {
    this.#backups = this.#backups.slice(-1)
    const [{ file, applied, undone }] = this.#backups
    this.node.stop()
    this.node = new SimulatedNode(this.sqlite, `cluster ${++this.#clusters}`)
    this.#wasRestored = true
    this.node.restore(file, 'file')
    this.timeline = { applied: [...applied], undone }
    this.note('new cluster')
  }

  forgetDevices(): void {
    if (this.node.select(`SELECT 1 FROM sqlite_schema WHERE name = '${DEVICES_TABLE}'`).length === 0) return
    this.node.execute(`DELETE FROM ${DEVICES_TABLE} WHERE last > 0`)
    for (const label of [...this.timeline.applied, ...this.timeline.undone]) this.#forgotten.add(label)
    this.note('devices forgotten')
  }

  receive(writes: DeviceWrites, user: User): void {
    try {
      for (let rest = writes; rest.writes.length > 0; ) {
        const notes = new Map(this.node.select('SELECT * FROM notes', user).map((note) => [note.id, note]))
        const facts = this.#facts(user)
        const decided = this.node.write(rest, user, (changes) => this.#observe(writes, changes, notes, facts))
        rest = { ...rest, writes: rest.writes.filter(({ number }) => number > decided) }
      }
    } catch (error) {
      if (!(error instanceof DebrosError && error.code.startsWith('DEVICE_'))) {
        this.violations.push(`the node failed: ${error.stack}`)
      }
      throw error
    }
  }

  #facts(user: User): Facts {
    const select = (sql: string) => this.node.select(sql)
    const rows = ['boards', 'cards', 'diary'].map((table) => [table, select(`SELECT * FROM ${table}`)])
    const wasApplied = (label: string) => this.writes.get(label).appliedAs.length > 0
    const actionOf = (label: string) => this.writes.get(label).action
    return { user, select, actionOf, wasApplied, partial: this.#partial, rows: Object.fromEntries(rows) }
  }

  /** Each write ends with the change of its device's row. */
  #observe(
    { device, writes }: DeviceWrites,
    all: readonly Change[],
    notes: Map<unknown, object>,
    facts: Facts,
  ): void {
    let changes: Change[] = []
    for (const change of all) {
      const { table, before, after } = change
      if (table === 'notes' && after === undefined) notes.delete(before.id)
      else if (table === 'notes' && notes.has(after.id)) notes.set(after.id, after)
      if (table !== DEVICES_TABLE) changes.push(change)
      if (table !== DEVICES_TABLE || after?.device !== device) continue
      const { last, refused, counts } = deviceRowOf(after)
      const label = writes.find(({ number }) => number === last)?.statements[0]?.positional[0]
      const isApplied = label !== undefined && !refused.some(({ number }) => number === last)
      const shown = writes.find(({ number }) => number === last)?.effects?.counts
      if (counts?.find(({ number }) => number === last)?.counts.some((count, i) => count < shown?.[i]))
        this.#partial.add(label)
      if (isApplied) this.#applied(this.writes.get(label), { device, changes, notes, facts })
      else if (changes.length > 0)
        this.violations.push(`${label} was rejected, but did ${JSON.stringify(changes)}`)
      const { intent } = this.writes.get(label) ?? {}
      if (!isApplied && !this.#wasRestored && intent?.hasReason?.(facts) === false)
        this.violations.push(
          `${label} (${intent.statements}) was rejected without a reason: ${refused.at(-1).message}`,
        )
      for (const one of changes)
        facts.rows[one.table] &&= facts.rows[one.table]
          .filter(({ id }) => id !== one.before?.id)
          .concat(one.after ?? [])
      changes = []
    }
    if (changes.length > 0) this.violations.push(`no write was recorded for ${JSON.stringify(changes)}`)
  }

  #applied(write: MadeWrite, { device, changes, notes, facts }): void {
    const { label, action, intent } = write
    const { applied, undone } = this.timeline
    const fail = (what: string) => this.violations.push(`${label} (${intent.statements}) ${what}`)
    const [, count] = label.split('-')
    const previous = applied.findLast((other) => this.writes.get(other).appliedAs.at(-1) === device)
    if (applied.includes(label)) fail('was applied twice')
    else if (undone.has(label) && !this.#forgotten.has(label))
      fail('was applied again after a restore had undone it')
    else if (Number(previous?.split('-')[1]) > Number(count)) fail(`was applied after ${previous}`)
    if (!intent.isMet(changes, notes, facts)) fail(`is not what its user meant: ${JSON.stringify(changes)}`)
    if (write.appliedAs.length > 0) this.note('applied again in a new cluster')
    this.note(`applied: ${action}`)
    applied.push(label)
    write.appliedAs.push(device)
    write.changes = changes
  }
}
