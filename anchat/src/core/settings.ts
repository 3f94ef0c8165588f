/**
 * What all devices of a wallet share, as one encrypted row. A device saves only its own changes, on top of the newest
 * row, and keeps them until then.
 */
import type { NetworkDatabase } from 'debros/client'
import type { Device } from './device.ts'
import type { Bookmark } from './room.ts'
import { Saver } from './saver.ts'
import { decrypt, encrypt, ownKey } from './seal.ts'
import type { Wallet } from './wallet.ts'

const SAVE_MS = 2_000
const SAVE_TIMEOUT_MS = 30_000
/** The start of a sealed text is its random nonce, so it tells two saves apart. */
export const VERSION = 'substr(sealed, 1, 32)'

/** How far a room has been read. */
export interface Listed extends Bookmark {
  /** A direct chat that is hidden until its next message. */
  readonly isClosed?: boolean | undefined
}

export interface Values {
  /** Random. Tells this row from the wallet's row on another cluster. */
  readonly id?: string | undefined
  readonly nick?: string | undefined
  readonly current?: string | undefined
  /** In a change, a number removes a room, unless it is listed with a later change, as after joining again. */
  readonly rooms?: Readonly<Record<string, Listed | number>>
  /** The people whom this wallet knows by name, by address. */
  readonly names?: Readonly<Record<string, string>>
}

export class Settings {
  readonly #database: NetworkDatabase
  readonly #device: Device
  readonly #address: string
  readonly #key: Uint8Array
  readonly #saver = new Saver({
    save: (timeoutMs) => this.#inTurn(() => this.#save(timeoutMs)),
    pauseMs: SAVE_MS,
    timeoutMs: SAVE_TIMEOUT_MS,
  })
  /** The latest unsaved change of each subject, oldest first. */
  readonly #changes: Map<string, Values>
  /** The row as it was last read or saved. */
  #stored: Values
  #values: Values
  #isLoaded = false
  #last: Promise<unknown> = Promise.resolve()

  constructor(database: NetworkDatabase, device: Device, wallet: Wallet) {
    this.#database = database
    this.#device = device
    this.#address = wallet.address
    this.#key = ownKey(wallet, 'settings')
    this.#changes = new Map(device.get<[string, Values][]>('changes'))
    this.#stored = device.get<Values>('settings') ?? {}
    this.#values = this.#onTopOf(this.#stored)
  }

  get values(): Values {
    return this.#values
  }

  room(name: string): Listed | undefined {
    const { rooms = {} } = this.#values
    return Object.hasOwn(rooms, name) ? (rooms[name] as Listed) : undefined // `merged` leaves no number
  }

  get listed(): readonly string[] {
    return Object.keys(this.#values.rooms ?? {}).filter((name) => !this.room(name)?.isClosed)
  }

  /** Replaces an unsaved change of the same subject. */
  change(subject: string, change: Values): void {
    this.#changes.delete(subject)
    this.#changes.set(subject, change)
    this.#values = merged(this.#values, change)
    this.#device.cache('changes', [...this.#changes])
    if (this.#isLoaded) this.#saver.changed()
  }

  /** Resolves with whether the device has last used another cluster. It then forgets that cluster's rooms. */
  async load(): Promise<boolean> {
    return await this.#inTurn(async () => {
      const { stored } = await this.#read()
      const isOther = this.#stored.id !== undefined && stored.id !== this.#stored.id
      for (const [subject, { rooms }] of this.#changes) if (isOther && rooms) this.#changes.delete(subject)
      this.#take(stored)
      this.#isLoaded = true
      if (this.#changes.size > 0) this.#saver.changed()
      return isOther
    })
  }

  async stop(timeoutMs: number): Promise<void> {
    if (this.#isLoaded) await this.#saver.stop(timeoutMs)
  }

  /** Otherwise a slow read could undo a save. */
  async #inTurn<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#last.then(task)
    this.#last = result.catch(() => {})
    return await result
  }

  #onTopOf(stored: Values): Values {
    return [...this.#changes.values()].reduce(merged, stored)
  }

  #take(stored: Values): void {
    this.#stored = stored
    this.#values = this.#onTopOf(stored)
    this.#device.cache('settings', stored)
    this.#device.cache('changes', [...this.#changes])
  }

  async #read(timeoutMs?: number): Promise<{ readonly stored: Values; readonly version: string | null }> {
    const query = `SELECT sealed, ${VERSION} AS version FROM settings WHERE wallet = ?`
    const [row] = (
      await this.#database.query<Record<'sealed' | 'version', string>>(query, [this.#address], { timeoutMs })
    ).rows
    const stored = row && (decrypt(row.sealed, this.#key, 'settings') as Values | undefined) // nobody else has the key
    // A row without an id may have been saved by a version that drops it, and the names.
    const { id, names } = stored === undefined || stored.id !== undefined ? ({} as Values) : this.#stored
    return { stored: { id, ...stored, names: { ...names, ...stored?.names } }, version: row?.version ?? null }
  }

  async #save(timeoutMs: number): Promise<void> {
    const statement = `REPLACE INTO settings SELECT ?1, ?2 WHERE (SELECT ${VERSION} FROM settings WHERE wallet = ?1) IS ?3`
    while (this.#changes.size > 0) {
      const { stored, version } = await this.#read(timeoutMs)
      const [changes, values] = [
        [...this.#changes],
        { ...this.#onTopOf(stored), id: stored.id ?? crypto.randomUUID() },
      ]
      const parameters = [this.#address, encrypt(values, this.#key, 'settings'), version]
      if ((await this.#database.query(statement, parameters, { timeoutMs })).rowsAffected === 0) continue
      for (const [subject, change] of changes)
        if (this.#changes.get(subject) === change) this.#changes.delete(subject)
      return this.#take(values)
    }
  }
}

function merged(values: Values, change: Values): Values {
  const rooms = new Map(Object.entries(values.rooms ?? {}))
  for (const [name, listed] of Object.entries(change.rooms ?? {})) {
    const before = rooms.get(name) as Listed | undefined // only changes have numbers
    if (typeof listed !== 'number') rooms.set(name, furthest(before ?? listed, listed))
    else if (before !== undefined && before.change <= listed) rooms.delete(name)
  }
  return {
    ...values,
    ...change,
    rooms: Object.fromEntries(rooms),
    names: { ...values.names, ...change.names },
  }
}

/** Another device may have read more. */
function furthest(before: Listed, now: Listed): Listed {
  const { change, hash } = before.change > now.change ? before : now
  return {
    change,
    hash,
    messages: Math.max(before.messages, now.messages),
    isClosed: now.isClosed ?? before.isClosed,
  }
}
