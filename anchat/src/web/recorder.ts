/** Keeps what a page shows in its wallet's transcript. The chat works without one, so failures are only logged. */
import type { NetworkClient } from 'debros/client'
import type { Line } from '../core/lines.ts'
import type { Session } from '../core/session.ts'
import type { Wallet } from '../core/wallet.ts'
import { type ReadRoom, Transcript } from '../transcript.ts'

/** Names the wallet whose transcript this browser has a copy of. */
const OWNER = 'anchat transcript'

export class Recorder {
  readonly #client: NetworkClient
  readonly #wallet: Wallet
  readonly #started = Promise.withResolvers<Transcript | undefined>()
  #transcript: Promise<Transcript | undefined>
  #rooms: readonly string[] | undefined

  constructor(client: NetworkClient, wallet: Wallet) {
    this.#client = client
    this.#wallet = wallet
    const hasCopy = localStorage.getItem(OWNER) === wallet.address
    this.#transcript = hasCopy ? Transcript.open(client, wallet).catch(warn) : Promise.resolve(undefined)
  }

  /** Shows what was read before. It needs no network. */
  async recall(session: Session): Promise<void> {
    for (const { name, lines } of await this.#read()) session.recall(name, lines)
  }

  /** Call this once the session has started. Lines that were added before wait until then. */
  start(session: Session): void {
    this.#transcript = this.#transcript.then((kept) => kept ?? this.#create().catch(warn))
    void this.#read().then((read) => {
      this.#rooms = read.map(({ name }) => name)
      this.forgetLeftRooms(session)
      this.#started.resolve(this.#transcript)
    })
  }

  add(line: Line): void {
    void this.#started.promise.then((transcript) => transcript?.add(line))
  }

  forgetLeftRooms(session: Session): void {
    if (this.#rooms === undefined) return
    const [before, now] = [this.#rooms, session.rooms.map(({ name }) => name)]
    this.#rooms = now
    for (const name of before.filter((one) => !now.includes(one)))
      void this.#transcript.then((transcript) => transcript?.forget(name)).catch(warn)
  }

  /** Deletes the copy on this device. */
  async remove(): Promise<void> {
    await (await this.#transcript)?.remove().catch(warn)
  }

  async #read(): Promise<readonly ReadRoom[]> {
    return (await (await this.#transcript)?.read().catch(warn)) ?? []
  }

  async #create(): Promise<Transcript> {
    const transcript = await Transcript.open(this.#client, this.#wallet)
    localStorage.setItem(OWNER, this.#wallet.address)
    return transcript
  }
}

function warn(error: unknown): undefined {
  console.warn('What is read is not kept on this device:', error)
}
