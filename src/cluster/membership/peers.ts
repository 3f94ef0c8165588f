import { type Authorizer, type Permission, permits } from '../../api/access/index.ts'
import type { CallOptions, PeerService } from '../../api/index.ts'
import { DebrosError, timerMs } from '../../base/index.ts'
import { type Discovery, isPeerId, type MemberTable, nodeAddressOf, type PeerHost } from '../../p2p/index.ts'
import { limitsOf } from '../consensus.ts'
import { principalIn } from '../log/forwarded.ts'

interface PeersComponents {
  readonly host: PeerHost
  readonly members: MemberTable
  readonly discovery: Discovery
  readonly authorizer: Authorizer
}

export class Peers implements PeerService {
  readonly #components: PeersComponents

  constructor(components: PeersComponents) {
    this.#components = components
  }

  async connect(address: string, options: CallOptions = {}): Promise<string> {
    const { discovery, authorizer } = this.#components
    check(authorizer, options, 'join')
    const { timeoutMs, signal } = limitsOf(options)
    const timeout = AbortSignal.timeout(timerMs(timeoutMs))
    return await discovery.connect(
      nodeAddressOf(address),
      signal === undefined ? timeout : AbortSignal.any([signal, timeout]),
    )
  }

  async disconnect(peerId: string, options: CallOptions = {}): Promise<void> {
    const { host, members, discovery, authorizer } = this.#components
    check(authorizer, options, 'remove')
    if (!isPeerId(peerId)) {
      const text = JSON.stringify(peerId)
      throw new DebrosError(
        'PEER_ID_INVALID',
        `${text} is not a peer id; "debros peer-id" shows that of a node`,
      )
    }
    const member = members.byPeerId(peerId)
    if (member !== undefined) {
      throw new DebrosError(
        'PEER_IS_MEMBER',
        `${member.id} is a member, and members stay connected; "debros cluster remove ${member.id}" removes it`,
      )
    }
    discovery.leave(peerId)
    host.disconnect(peerId)
  }
}

function check(authorizer: Authorizer, options: CallOptions, permission: Permission): void {
  if (permits(authorizer, principalIn(options), [permission])) return
  throw new DebrosError('NOT_AUTHORIZED', `this requires a user with the permission ${permission}`)
}
