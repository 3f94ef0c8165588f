/**
 * Binds a local replica to the first caller that syncs it, as identified by the cluster. A client's credential can
 * change at any time, so the caller is rechecked before each subscription or write.
 */
import type { ClusterSide } from '../../api/index.ts'
import { DebrosError, hasErrorCode } from '../../base/index.ts'
import { VISITOR } from '../../sql/portable/index.ts'
import type { NetworkIdentity } from '../services/network-auth.ts'

export interface KnownCaller extends Pick<NetworkIdentity, 'kind' | 'name' | 'rights'> {
  /** Whether the client still presents the credential that identified this caller. */
  readonly isCurrent: () => boolean
}

export type Binding = { readonly caller: string; readonly isProven: boolean }

export interface BoundClusterInit {
  readonly cluster: ClusterSide
  readonly identify: (signal: AbortSignal) => Promise<KnownCaller>
  /** Binds the stored replica to a caller. See `ReplicaState.bind`. */
  readonly bind: (binding: Binding) => Promise<string | undefined>
  /** Called if the replica belongs to another caller. */
  readonly onOther: (error: unknown) => void
}

interface BoundCluster extends ClusterSide {
  /**
   * Verifies that the current caller owns the replica. Rejects with `REPLICA_OWNER_OTHER` if not, and also rejects if
   * the cluster cannot be asked.
   */
  check(signal: AbortSignal): Promise<KnownCaller>
}

/**
 * A probe write whose sequence number is so high that the cluster never applies it. The error that comes back reveals
 * whether the caller owns the sync client id.
 */
const PROBE = { number: 2 ** 31, timeMs: 0, seed: new Uint8Array(16), statements: [] }

export function bindCluster({ cluster, identify, bind, onOther }: BoundClusterInit): BoundCluster {
  const check = async (signal: AbortSignal): Promise<KnownCaller> => {
    const known = await identify(signal)
    // Treat all applications with full read access as the same caller. They see the same rows, and rotating an API key
    // must not lock one out of its replica.
    const readsAll = known.rights.includes('read') || known.rights.includes('admin')
    const isProgram = known.kind === 'anonymous' || (known.kind === 'key' && readsAll)
    const caller = isProgram ? '' : `${known.kind} ${known.name}`
    try {
      const device = await bind({ caller, isProven: isProgram })
      if (device === undefined) return known
      try {
        await cluster.write({ device, owner: known.name, known: 0, writes: [PROBE] }, { signal })
      } catch (error) {
        if (hasErrorCode(error, 'DEVICE_TAKEN')) throw otherOwner()
        if (hasErrorCode(error, 'NOT_AUTHORIZED')) return known // safe: this caller cannot send the pending writes
        if (!hasErrorCode(error, 'DEVICE_GAP') && !hasErrorCode(error, 'DEVICE_UNKNOWN')) throw error
      }
      if (!known.isCurrent()) throw offline('the credential has changed')
      await bind({ caller, isProven: true })
      return known
    } catch (error) {
      if (!hasErrorCode(error, 'REPLICA_OWNER_OTHER')) throw error
      if (known.kind === 'person' && known.name === VISITOR) throw offline('its user has not logged in yet')
      if (known.isCurrent()) onOther(error)
      throw error
    }
  }
  return {
    check,
    async *follow(request, options) {
      const { isCurrent } = await check(options.signal)
      let hasBegun = false
      // A stream keeps the credential that it started with, so check for a changed credential only at the first event.
      for await (const event of cluster.follow(request, options)) {
        if (!hasBegun && !isCurrent()) throw offline('the credential has changed')
        hasBegun = true
        yield event
      }
    },
    async write(writes, options) {
      const { name: owner } = await check(options.signal)
      await cluster.write({ ...writes, owner }, options)
    },
  }
}

function otherOwner(): DebrosError {
  return new DebrosError('REPLICA_OWNER_OTHER', 'this local replica was synced for another caller')
}

export function offline(reason: string): DebrosError {
  return new DebrosError('REPLICA_OFFLINE', reason, { retryable: true })
}
