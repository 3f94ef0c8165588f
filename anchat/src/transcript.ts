/**
 * What a wallet has read lately, in a copy on the device. So the page shows it at once, and without a network. Only
 * a connected device can add to the rooms themselves.
 *
 * Each line is a row, encrypted for the wallet. The cluster has the rows, too, and passes them on to its other devices.
 */
import { type LocalReplica, type NetworkClient, type ReplicaOptions, sql } from 'debros/client'
import type { Line } from './core/lines.ts'
import { Saver } from './core/saver.ts'
import { decrypt, encrypt, ownKey } from './core/seal.ts'
import type { Wallet } from './core/wallet.ts'

/** How many of a room's last messages are kept. */
const MESSAGES_KEPT = 200
const SAVE_MS = 2_000

/** An event comes before the message with the same numbers. */
type Place = readonly [room: string, message: number, change: number, isMessage: number]

interface Entry {
  readonly line: Line
}

export interface ReadRoom {
  readonly name: string
  readonly lines: readonly Line[]
}

export class Transcript {
  readonly #copy: LocalReplica
  readonly #address: string
  readonly #key: Uint8Array
  readonly #saver = new Saver({ save: () => this.#save(), pauseMs: SAVE_MS, timeoutMs: SAVE_MS })
  /** The places of the lines that were added, or were there when it was read. */
  readonly #known = new Set<string>()
  #unsaved: { readonly place: Place; readonly entry: Entry }[] = []

  private constructor(copy: LocalReplica, wallet: Wallet) {
    this.#copy = copy
    this.#address = wallet.address
    this.#key = ownKey(wallet, 'transcript')
  }

  static async open(
    client: NetworkClient,
    wallet: Wallet,
    options: Pick<ReplicaOptions, 'directory'> = {},
  ): Promise<Transcript> {
    const where = [{ column: 'wallet', is: '=', value: wallet.address }] as const
    const tables = [{ name: 'transcripts', where }]
    return new Transcript(await client.replica({ ...options, tables, owner: wallet.address }), wallet)
  }

  /** Rows that this wallet has not written, or not for their place, are left out. */
  async read(): Promise<readonly ReadRoom[]> {
    const { values } = await this.#copy.query<never, [...Place, string]>(
      'SELECT room, message, change, is_message, sealed FROM transcripts ORDER BY 1, 2, 3, 4',
    )
    const rooms = new Map<string, ReadRoom & { readonly lines: Line[] }>()
    for (const [name, message, change, isMessage, sealed] of values) {
      const context = [name, message, change, isMessage].join(' ')
      const entry = decrypt(sealed, this.#key, context) as Entry | undefined // nobody else has the key
      if (entry === undefined) continue
      this.#known.add(context)
      const lines = rooms.get(name)?.lines ?? []
      lines.push(entry.line)
      rooms.set(name, { name, lines })
    }
    return [...rooms.values()]
  }

  /** Ignores notices, which have no place in a room. */
  add(line: Line): void {
    if (line.room === undefined || line.place === undefined) return
    const place: Place = [line.room, ...line.place, Number(line.kind !== 'event')]
    if (this.#known.has(place.join(' '))) return
    this.#known.add(place.join(' '))
    this.#unsaved.push({ place, entry: { line } })
    this.#saver.changed()
  }

  /** Forgets the lines of a room that the wallet has left. */
  async forget(room: string): Promise<void> {
    this.#unsaved = this.#unsaved.filter(({ place }) => place[0] !== room)
    await this.#copy.write(sql`DELETE FROM transcripts WHERE wallet = ${this.#address} AND room = ${room}`)
  }

  async #save(): Promise<void> {
    const unsaved = [...this.#unsaved]
    if (unsaved.length === 0) return
    const wallet = this.#address
    const inserts = unsaved.map(({ place, entry }) => {
      const [room, message, change, isMessage] = place
      const sealed = encrypt(entry, this.#key, place.join(' '))
      return sql`REPLACE INTO transcripts VALUES (${wallet}, ${room}, ${message}, ${change}, ${isMessage}, ${sealed})`
    })
    const newest = new Map<string, number>()
    for (const [room, message] of unsaved.map(({ place }) => place)) {
      newest.set(room, Math.max(message, newest.get(room) ?? 0))
    }
    const deletes = [...newest].map(
      ([room, message]) =>
        sql`DELETE FROM transcripts WHERE wallet = ${wallet} AND room = ${room} AND message <= ${message - MESSAGES_KEPT}`,
    )
    await this.#copy.write([...inserts, ...deletes])
    const saved = new Set(unsaved)
    this.#unsaved = this.#unsaved.filter((one) => !saved.has(one))
  }

  /** Deletes the copy on this device. */
  async remove(): Promise<void> {
    await this.#saver.stop(SAVE_MS)
    await this.#copy.remove()
  }

  /** Saves what is left. */
  async close(): Promise<void> {
    await this.#saver.stop(SAVE_MS)
    await this.#copy.close()
  }
}
