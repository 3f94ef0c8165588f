/** Tracks a topic's presence members. One member may be present through several subscriptions, on several nodes. */
import type { TopicEvent, TopicMember } from '../../api/index.ts'
import type { TopicPresence } from '../../wire/index.ts'

export interface PresentMember extends TopicMember {
  /** When the member joined or was last updated, in milliseconds since the epoch. */
  readonly changedMs: number
}

/** Deduplicates presence members by id, keeping the earliest join time and the most recent data. */
export function mergeMembers(members: Iterable<PresentMember>): Map<string, PresentMember> {
  const merged = new Map<string, PresentMember>()
  for (const member of members) {
    const other = merged.get(member.id)
    merged.set(member.id, other === undefined ? member : merge(other, member))
  }
  return merged
}

function merge(a: PresentMember, b: PresentMember): PresentMember {
  const { id, meta, changedMs } = b.changedMs >= a.changedMs ? b : a
  return { id, meta, changedMs, joinedMs: Math.min(a.joinedMs, b.joinedMs) }
}

/** A topic's presence members, grouped by the node or subscription (`Place`) through which they are present. */
export class Presence<Place> {
  readonly #places = new Map<Place, Map<string, PresentMember>>()

  /** All members, each once. */
  list(): readonly PresentMember[] {
    return [...mergeMembers(this.#everywhere()).values()]
  }

  *#everywhere(): Generator<PresentMember> {
    for (const members of this.#places.values()) yield* members.values()
  }

  /** The first presence member at `place` (a node or a subscription). */
  at(place: Place): PresentMember | undefined {
    return this.#places.get(place)?.values().next().value
  }

  find(id: string): PresentMember | undefined {
    const found = [...this.#places.values()].flatMap((members) => members.get(id) ?? [])
    return mergeMembers(found).get(id)
  }

  /** Adds or updates a presence member. Returns the event for subscribers, or undefined if nothing visibly changed. */
  set(place: Place, member: PresentMember): TopicEvent | undefined {
    return this.#change(member.id, () => {
      const members = this.#places.get(place) ?? new Map<string, PresentMember>()
      this.#places.set(place, members.set(member.id, member))
    })
  }

  delete(place: Place, id: string): TopicEvent | undefined {
    return this.#change(id, () => {
      const members = this.#places.get(place)
      members?.delete(id)
      if (members?.size === 0) this.#places.delete(place)
    })
  }

  /** Replaces all presence members at `place` (a node or a subscription). */
  replace(place: Place, members: readonly PresentMember[]): readonly TopicEvent[] {
    const stay = new Set(members.map(({ id }) => id))
    const gone = [...(this.#places.get(place)?.keys() ?? [])].filter((id) => !stay.has(id))
    return [
      ...gone.map((id) => this.delete(place, id)),
      ...members.map((member) => this.set(place, member)),
    ].filter((event) => event !== undefined)
  }

  #change(id: string, change: () => void): TopicEvent | undefined {
    const before = this.find(id)
    change()
    const after = this.find(id)
    if (after === undefined) return before && eventOf('leave', before)
    if (before === undefined) return eventOf('join', after)
    return isSameMeta(before.meta, after.meta) ? undefined : eventOf('update', after)
  }
}

export function eventOf(type: 'join' | 'leave' | 'update', { id, meta, joinedMs }: TopicMember): TopicEvent {
  return { type, member: { id, meta, joinedMs } }
}

function isSameMeta(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b)
}

export function presenceToWire({ id, meta, joinedMs, changedMs }: PresentMember): TopicPresence {
  return { id, meta: meta === undefined ? '' : JSON.stringify(meta), joinedMs, changedMs }
}

export function presenceFromWire({ id, meta, joinedMs, changedMs }: TopicPresence): PresentMember {
  return { id, meta: meta === '' ? undefined : (JSON.parse(meta) as unknown), joinedMs, changedMs }
}
