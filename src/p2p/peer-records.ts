/**
 * Bounds libp2p's peer store. The store records every peer that opens a stream, and expires records only lazily, on
 * read. Each client has a new peer id, so its record would otherwise stay forever.
 */
import type { Libp2p, PeerId } from '@libp2p/interface'

/** Deletes the records of peers that have left and cannot be dialed. */
export function evictDepartedPeers(libp2p: Libp2p): void {
  const hasLeft = (peerId: PeerId): boolean => libp2p.getConnections(peerId).length === 0
  const evict = async (peerId: PeerId): Promise<void> => {
    const { addresses } = await libp2p.peerStore.get(peerId)
    if (addresses.length === 0 && hasLeft(peerId)) await libp2p.peerStore.delete(peerId)
  }
  const check = (peerId: PeerId): void => {
    // Deferred so that libp2p's own listeners can read the record first. Errors are ignored, because a peer that never
    // opened a stream has no record.
    if (hasLeft(peerId)) setImmediate(() => evict(peerId).catch(() => {}))
  }
  libp2p.addEventListener('peer:disconnect', ({ detail }) => check(detail))
  // Check on updates too, because libp2p may record a stream's protocol after the peer has disconnected, which would
  // recreate the evicted record.
  libp2p.addEventListener('peer:update', ({ detail }) => check(detail.peer.id))
}

interface Datastore {
  put(key: never, value: Uint8Array): unknown
}

/**
 * A libp2p service that copies peer records before storing them. They are slices of Node's buffer pool, so each would
 * otherwise pin 64 KiB.
 */
export function withCopiedRecords({ datastore }: { readonly datastore: Datastore }): object {
  const put = datastore.put.bind(datastore)
  datastore.put = (key, value) => put(key, new Uint8Array(value))
  return {}
}
