/** The rooms that call for a wallet: invitations, and direct chats with messages. Anybody can add to an inbox. */
import { type NetworkClient, sql } from 'debros/client'
import { NetworkRoomLog } from '../network-log.ts'
import { peopleIn } from './chat.ts'
import { isPassing } from './retry.ts'
import { type Bookmark, Room } from './room.ts'
import type { Settings } from './settings.ts'
import type { Wallet } from './wallet.ts'

export interface InboxInit {
  readonly client: NetworkClient
  readonly wallet: Wallet
  readonly settings: Settings
  readonly onInvitation: (room: string) => void
  /** `read` is where its unread messages begin. */
  readonly onDirectChat: (room: string, read: Bookmark) => void
}

export class Inbox {
  readonly #init: InboxInit
  /** Invitations that were shown, and rooms that cannot be read. */
  readonly #handled = new Set<string>()

  constructor(init: InboxInit) {
    this.#init = init
  }

  async read(): Promise<void> {
    const { client, wallet, settings } = this.#init
    const { rows } = await client
      .database()
      .query<{ room: string; size: number }>(
        sql`SELECT room, changes + messages AS size FROM inbox JOIN rooms ON name = room WHERE wallet = ${wallet.address}`,
      )
    for (const { room: name, size } of rows) {
      const isListed = settings.listed.includes(name)
      // The row of a direct chat would come back with each message.
      if (isListed ? name.startsWith('@') : this.#handled.has(name) || (await this.#follow(name))) continue
      this.#handled.delete(name)
      // Not if the room has called again meanwhile.
      await client.database().query(
        sql`DELETE FROM inbox WHERE wallet = ${wallet.address} AND room = ${name}
          AND (SELECT changes + messages FROM rooms WHERE name = ${name}) = ${size}`,
      )
    }
  }

  /** Asks the room itself. Returns false if the call is out of date. */
  async #follow(name: string): Promise<boolean> {
    const { client, wallet, settings, onInvitation, onDirectChat } = this.#init
    const log = new NetworkRoomLog(client, name, wallet.address)
    const room = await Room.open({ name, wallet, log, nick: () => '', onItem: () => {} }).catch(
      (error: unknown) => {
        if (isPassing(error)) throw error
        this.#handled.add(name)
      },
    )
    if (!room) return true
    if (!room.isMember) return false
    if (!name.startsWith('@')) {
      this.#handled.add(name)
      onInvitation(name)
      return true
    }
    const closed = settings.room(name)
    if (!peopleIn(name).includes(wallet.address) || room.bookmark.messages <= (closed?.messages ?? 0))
      return false
    onDirectChat(name, closed ?? { ...room.bookmark, messages: 0 })
    return true
  }
}
