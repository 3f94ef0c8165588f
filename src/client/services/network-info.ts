/** The nodes of the cluster, over the client protocol. */
import type { Checkup, NetworkInfo, NetworkStatus, PeerInfo, PeerService } from '../../api/index.ts'
import {
  ClientCheckups,
  ClientMembers,
  ClientPeer,
  ClientPeerAddress,
  ClientStatus,
} from '../../wire/index.ts'
import { checkAddress } from '../config.ts'
import { type NetworkCallOptions, RemoteService } from './service-call.ts'

export class RemoteNetwork extends RemoteService implements NetworkInfo, PeerService {
  async getPeers(options?: NetworkCallOptions): Promise<readonly PeerInfo[]> {
    const { members } = ClientMembers.decode(await this.ask('cluster/members', undefined, options))
    const now = new Date()
    return members.map(({ time, error, ...member }) => {
      const { address, reachable, ready, multiaddrs, uptimeMs, wallet, lastSeenMs, ...rest } = member
      const { id, peerId, leader, voter, version, apiUrl, leaderPriority, isDiskFull, ...load } = rest
      // No running process has an uptime of 0, so 0 means that the node did not say.
      const hasReported = uptimeMs > 0
      return {
        id,
        peerId,
        leader,
        voter,
        leaderPriority: hasReported ? leaderPriority : undefined,
        ...(isDiskFull && { isDiskFull }),
        version,
        apiUrl,
        addresses: [address, ...multiaddrs],
        connected: reachable,
        lastSeen: reachable ? now : lastSeenMs > 0 ? new Date(lastSeenMs) : undefined,
        health: !reachable ? 'unreachable' : hasReported && !ready ? 'starting' : 'healthy',
        load: hasReported ? load : undefined,
        uptimeMs: hasReported ? uptimeMs : undefined,
        wallet: wallet || undefined,
      }
    })
  }

  async getStatus(options?: NetworkCallOptions): Promise<NetworkStatus> {
    const response = await this.ask('cluster/status', undefined, options)
    const { leader, members, databaseBytes, ...status } = ClientStatus.decode(response)
    return {
      ...status,
      leader: leader === '' ? undefined : leader,
      connected: true,
      peerCount: members,
      databaseSize: databaseBytes,
    }
  }

  async getCheckups(options?: NetworkCallOptions): Promise<readonly Checkup[]> {
    const { checkups } = ClientCheckups.decode(await this.ask('cluster/checkups', undefined, options))
    return checkups.map((checkup) => ({ ...checkup, found: checkup.found }))
  }

  async connect(address: string, options?: NetworkCallOptions): Promise<string> {
    const response = await this.ask('cluster/connect', ClientPeerAddress.encode({ address }), options)
    return ClientPeer.decode(response).peerId
  }

  async disconnect(peerId: string, options?: NetworkCallOptions): Promise<void> {
    await this.ask('cluster/disconnect', ClientPeer.encode({ peerId }), options)
  }

  async connectToPeer(address: string, options?: NetworkCallOptions): Promise<void> {
    await this.connect(address, options)
  }

  disconnectFromPeer(peerId: string, options?: NetworkCallOptions): Promise<void> {
    return this.disconnect(peerId, options)
  }

  async useNode(address: string, options: NetworkCallOptions = {}): Promise<void> {
    const { signal, timeoutMs = this.context.timeoutMs } = options
    await this.context.link().prefer(checkAddress(address), { timeoutMs, signal })
  }
}
