/**
 * Remembers the last known addresses of nodes, across restarts. An address is only a hint: a node that connects there
 * verifies the other node's key.
 */
import { errorMessage, type Logger, parseHostPort } from '../../base/index.ts'
import { DISCOVERY_LIMITS } from '../defaults.ts'

/** Persists the address book. */
export interface PeerBookStore {
  /** Returns the stored address book, or undefined if there is none yet. */
  read(): Promise<string | undefined>
  write(text: string): Promise<void>
}

interface Place {
  readonly peerId: string
  /** `host:port`. */
  readonly address: string
  /** When the node was last seen at this address, in milliseconds since the epoch. */
  readonly seenMs: number
}

const FORMAT = 1

export class PeerBook {
  readonly #store: PeerBookStore
  readonly #logger: Logger
  /** When each peer was last seen at each of its addresses, by peer id and then by address. */
  readonly #peers = new Map<string, Map<string, number>>()
  #isChanged = false

  constructor({ store, logger }: { readonly store: PeerBookStore; readonly logger: Logger }) {
    this.#store = store
    this.#logger = logger
  }

  /** Loads the address book. If it is unreadable, starts with an empty one, because the addresses are only hints. */
  async load(): Promise<void> {
    try {
      const text = await this.#store.read()
      for (const place of text === undefined ? [] : placesOf(JSON.parse(text))) this.note(place)
    } catch (error) {
      this.#logger.warn(
        { error: errorMessage(error) },
        'cannot load saved peer addresses; starting without them',
      )
    }
    this.#isChanged = false
  }

  /** Saves the address book if it has changed. */
  async save(): Promise<void> {
    if (!this.#isChanged) return
    this.#isChanged = false
    const text = JSON.stringify({ format: FORMAT, peers: this.places() }, undefined, 2)
    try {
      await this.#store.write(`${text}\n`)
    } catch (error) {
      this.#logger.warn(
        { error: errorMessage(error) },
        'failed to save peer addresses to disk; after a restart, this node may dial outdated addresses',
      )
    }
  }

  note({ peerId, address, seenMs }: Place): void {
    const known = this.#peers.get(peerId) ?? new Map<string, number>()
    const earlierMs = known.get(address)
    if (earlierMs !== undefined && earlierMs >= seenMs) return
    const isFirst = newestOf(known)?.[0] === address
    known.set(address, seenMs)
    // Reinsert the peer, so that the map stays in LRU order.
    this.#peers.delete(peerId)
    this.#peers.set(peerId, known)
    drop(known, DISCOVERY_LIMITS.addressesMax, (a, b) => a[1] - b[1])
    drop(this.#peers, DISCOVERY_LIMITS.peersMax, () => 0)
    // A newer timestamp alone is not worth a disk write.
    if (!isFirst) this.#isChanged = true
  }

  forget(peerId: string): void {
    if (this.#peers.delete(peerId)) this.#isChanged = true
  }

  /** The node's possible addresses, most recent first. */
  addressesOf(peerId: string): string[] {
    const known = [...(this.#peers.get(peerId) ?? [])]
    return known.sort((a, b) => b[1] - a[1]).map(([address]) => address)
  }

  /** The most recent address of every node. */
  newest(): Place[] {
    return [...this.#peers].flatMap(([peerId, known]) => {
      const [address, seenMs] = newestOf(known) ?? []
      return address === undefined || seenMs === undefined ? [] : [{ peerId, address, seenMs }]
    })
  }

  places(): Place[] {
    return [...this.#peers].flatMap(([peerId, known]) =>
      [...known].map(([address, seenMs]) => ({ peerId, address, seenMs })),
    )
  }
}

function newestOf(known: ReadonlyMap<string, number>): readonly [string, number] | undefined {
  return [...known].reduce<readonly [string, number] | undefined>(
    (newest, one) => (newest === undefined || one[1] > newest[1] ? one : newest),
    undefined,
  )
}

/** Sorts the entries by `order`, and deletes from the front until no more than `most` remain. */
function drop<Key, Value>(
  map: Map<Key, Value>,
  most: number,
  order: (a: [Key, Value], b: [Key, Value]) => number,
): void {
  if (map.size <= most) return
  for (const [key] of [...map].sort(order).slice(0, map.size - most)) map.delete(key)
}

function placesOf(document: unknown): Place[] {
  const { format, peers } = (document ?? {}) as { readonly format?: unknown; readonly peers?: unknown }
  if (format !== FORMAT || !Array.isArray(peers)) throw new Error('it is not a list of peers')
  return peers.filter(isPlace)
}

function isPlace(value: unknown): value is Place {
  const { peerId, address, seenMs } = (value ?? {}) as Partial<Record<keyof Place, unknown>>
  return (
    typeof peerId === 'string' &&
    typeof address === 'string' &&
    parseHostPort(address) !== undefined &&
    typeof seenMs === 'number'
  )
}
