/** Who has a room open. Nodes see their addresses, but not their names. */
import type { NetworkClient, NetworkSubscription, TopicMember } from 'debros/client'
import { fromBase64, toBase64, utf8 } from './bytes.ts'
import type { Names, Person } from './names.ts'
import type { Room } from './room.ts'
import { isSignedBy, type Wallet } from './wallet.ts'

/** The presence data of somebody who has a room open. */
interface Card {
  readonly proof: string
  /** Only readable for members. */
  readonly nick: string
}

export interface PresenceInit {
  readonly client: NetworkClient
  readonly wallet: Wallet
  readonly names: Names
  readonly nick: () => string
}

export class Presence {
  readonly #init: PresenceInit
  readonly #room: Room
  readonly #id: string
  readonly #subscription: Promise<NetworkSubscription | undefined>

  /** The chat works without presence, so a failure to announce it is ignored. */
  constructor(init: PresenceInit, room: Room, signal: AbortSignal) {
    this.#init = init
    this.#room = room
    this.#id = `${init.wallet.address}/${toBase64(crypto.getRandomValues(new Uint8Array(6)))}`
    this.#subscription = init.client
      .pubsub()
      .subscribe(`here/${room.name}`, () => {}, {
        member: { id: this.#id, meta: this.#card() },
        presence: true,
        signal,
        onEvent: (event) => {
          if ('member' in event) this.#recognize(event.member)
        },
      })
      .catch(() => undefined)
  }

  /** Call this when the name or the room's key has changed. */
  update(): void {
    this.#subscription.then((subscription) => subscription?.update(this.#card())).catch(() => {})
  }

  async people(): Promise<readonly (Person & { readonly isHere: boolean })[]> {
    const { client, names } = this.#init
    const members = await client.pubsub().presence(`here/${this.#room.name}`)
    const present = new Set(members.map((member) => this.#recognize(member)))
    return this.#room.staying.map(({ address }) => ({
      ...names.person(address),
      isHere: present.has(address),
    }))
  }

  #card(): Card {
    const proof = toBase64(this.#init.wallet.sign('presence', utf8(`${this.#room.name} ${this.#id}`)))
    return { proof, nick: this.#room.seal(this.#init.nick(), this.#id) ?? '' }
  }

  /** The address, if the member has proved it. */
  #recognize({ id, meta }: TopicMember): string | undefined {
    const address = id.split('/')[0] ?? ''
    const { proof, nick } = (meta ?? {}) as Partial<Card> // checked here
    if (typeof proof !== 'string' || typeof nick !== 'string') return undefined
    try {
      const init = {
        purpose: 'presence',
        bytes: utf8(`${this.#room.name} ${id}`),
        signature: fromBase64(proof),
      }
      if (!isSignedBy(address, init)) return undefined
    } catch {
      return undefined
    }
    const name = this.#room.unseal(nick, id)
    if (typeof name === 'string') this.#init.names.learn(address, name)
    return address
  }
}
