import type { PeerAddress } from './types.ts'

/** The transport's view of a cluster member: its node id, peer id and address. */
export interface MemberPeer extends PeerAddress {
  readonly id: string
}

/**
 * The peers of the current Raft configuration. One table is shared by everything that asks who is a
 * member, and replaced as a whole by the Raft transport's `setMembers`.
 */
export class MemberTable {
  #byId = new Map<string, MemberPeer>()
  #byPeerId = new Map<string, MemberPeer>()
  readonly #listeners = new Set<() => void>()

  replace(members: readonly MemberPeer[]): void {
    this.#byId = new Map(members.map((member) => [member.id, member]))
    this.#byPeerId = new Map(members.map((member) => [member.peerId, member]))
    for (const listener of this.#listeners) listener()
  }

  /** Calls the listener after every change. Returns a function that removes it. */
  watch(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  has(peerId: string): boolean {
    return this.#byPeerId.has(peerId)
  }

  byPeerId(peerId: string): MemberPeer | undefined {
    return this.#byPeerId.get(peerId)
  }

  list(): readonly MemberPeer[] {
    return [...this.#byId.values()]
  }
}
