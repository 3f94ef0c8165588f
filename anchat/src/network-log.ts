/** A room in the tables of a debros cluster; see `setup.ts`. */
import { DebrosError, type Feed, type NetworkClient, type NetworkDatabase, sql } from 'debros/client'
import type { Append, Head, RoomLog } from './core/log.ts'
import { notAMember } from './core/room.ts'

/** How many records one query reads. */
const PAGES = { changes: 15, messages: 75 }

export class NetworkRoomLog implements RoomLog {
  readonly #database: NetworkDatabase
  readonly #room: string
  readonly #author: string
  #feed: Feed<unknown, unknown> | undefined

  constructor(client: NetworkClient, room: string, author: string) {
    this.#database = client.database()
    this.#room = room
    this.#author = author
  }

  async head(): Promise<Head | undefined> {
    const { rows } = await this.#database.query<Head & { visible: number }>(
      sql`SELECT changes, messages, EXISTS (SELECT 1 FROM changes WHERE room = ${this.#room}) AS visible
        FROM rooms WHERE name = ${this.#room}`,
    )
    const [row] = rows
    if (row?.visible === 0) throw notAMember(this.#room)
    return row && { changes: row.changes, messages: row.messages }
  }

  async changed(head: Head, signal: AbortSignal): Promise<Head> {
    const query = 'SELECT changes, messages FROM rooms WHERE name = ?'
    this.#feed ??= await this.#database.live(query, [this.#room], { signal })
    for (;;) {
      const now = (await this.head()) ?? head
      if (now.changes > head.changes || now.messages > head.messages) return now
      const feed: Feed<unknown, unknown> = this.#feed
      this.#feed = undefined // a feed that fails or ends is opened again by the next call
      if ((await feed.read()).length === 0) return head
      this.#feed = feed
    }
  }

  async append(head: Head | undefined, what: Append): Promise<boolean> {
    const { changes, messages } = head ?? { changes: 0, messages: 0 }
    const { change = null, message = null, door = null, about = null, ring = [] } = what
    const row = [
      this.#room,
      this.#author,
      changes,
      messages,
      change,
      message,
      door,
      about,
      JSON.stringify(ring),
    ]
    try {
      await this.#database.query(sql`INSERT INTO appends VALUES ${[row]}`)
      return true
    } catch (error) {
      if (!(error instanceof DebrosError)) throw error
      const isTaken = head === undefined && error.sqlCode === 'denied'
      if (isTaken || error.message.includes('the room has changed')) return false
      throw error
    }
  }

  async changes(from: number, to: number): Promise<readonly (Uint8Array | undefined)[]> {
    return await this.#range('changes', from, to)
  }

  async messages(from: number, to: number): Promise<readonly (Uint8Array | undefined)[]> {
    return await this.#range('messages', from, to)
  }

  async #range(
    table: keyof typeof PAGES,
    from: number,
    to: number,
  ): Promise<readonly (Uint8Array | undefined)[]> {
    const found = new Map<number, Uint8Array>()
    for (let at = from; at < to; at += PAGES[table]) {
      const { rows } = await this.#database.query<{ number: number; record: Uint8Array }>(
        sql`SELECT number, record FROM ${sql.identifier(table)}
          WHERE room = ${this.#room} AND number >= ${at} AND number < ${Math.min(to, at + PAGES[table])}`,
      )
      for (const { number, record } of rows) found.set(number, record)
    }
    return Array.from({ length: to - from }, (_, i) => found.get(from + i))
  }

  async door(change: number): Promise<Uint8Array | undefined> {
    const { rows } = await this.#database.query<{ door: Uint8Array | null }>(
      sql`SELECT door FROM changes WHERE room = ${this.#room} AND number = ${change}`,
    )
    return rows[0]?.door ?? undefined
  }
}
