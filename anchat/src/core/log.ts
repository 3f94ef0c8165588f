/**
 * The interface between a room and the network. Everything that it stores is signed by wallets, and messages are
 * encrypted.
 */

/** The size of a room. Numbers begin at 0, so these are also the next numbers. */
export interface Head {
  /** Changes of members, devices and keys. */
  readonly changes: number
  readonly messages: number
}

export interface Append {
  readonly change?: Uint8Array
  readonly message?: Uint8Array
  /** The data that new devices need to enter. */
  readonly door?: Uint8Array
  /** The room's entry in the list of rooms. */
  readonly about?: string
  /** Addresses of people to notify. */
  readonly ring?: readonly string[]
}

export interface RoomLog {
  /** Undefined if the room does not exist. */
  head(): Promise<Head | undefined>
  /** Waits until the head is past this one. May return early. Calls must not overlap, and share one signal. */
  changed(head: Head, signal: AbortSignal): Promise<Head>
  /**
   * Appends everything or nothing. Returns false if the room has changed since `head`, so nobody can add anything
   * without having seen what came before.
   */
  append(head: Head | undefined, what: Append): Promise<boolean>
  /** The changes from `from` up to `to`, which is not included. Undefined where nothing is stored. */
  changes(from: number, to: number): Promise<readonly (Uint8Array | undefined)[]>
  messages(from: number, to: number): Promise<readonly (Uint8Array | undefined)[]>
  /** The door that was appended with this change. */
  door(change: number): Promise<Uint8Array | undefined>
}
