/**
 * Finds stale addresses by dialing them anew. Open connections prove nothing: a member with a stale address dials the
 * others itself, and all seems well until a second member does the same.
 */
import { decodeText, errorMessage } from '../../base/index.ts'
import type { MemberTable, PeerAddress, PeerHost, Rpc } from '../../p2p/index.ts'

const METHOD = 'cluster/dial-back'
/** Leaves time to retransmit two lost packets. */
const DIAL_TIMEOUT_MS = 3_500

export interface AddressComponents {
  readonly rpc: Rpc
  readonly host: Pick<PeerHost, 'connection' | 'connectDedicated'>
  readonly members: Pick<MemberTable, 'list'>
}

export class AddressChecks {
  readonly #components: AddressComponents
  readonly #selfId: string

  constructor(components: AddressComponents, selfId: string) {
    this.#components = components
    this.#selfId = selfId
    components.rpc.handle(METHOD, 'member', async (_, { peerId }) => {
      const caller = components.members.list().find((one) => one.peerId === peerId)
      return Buffer.from(caller ? await this.#dial(caller) : 'it is not a member')
    })
  }

  /** Why the member is not reached at its address; '' if it is. Undefined if no other member could try this node's. */
  async problemOf(member: PeerAddress & { readonly id: string }): Promise<string | undefined> {
    if (member.id !== this.#selfId) return await this.#dial(member)
    const { rpc, host, members } = this.#components
    const others = members.list().filter(({ peerId }) => host.connection(peerId) !== undefined)
    const limits = { timeoutMs: DIAL_TIMEOUT_MS + 500 }
    const asked = others.map((other) => rpc.call(other, METHOD, new Uint8Array(), limits))
    return await Promise.any(asked).then(decodeText, () => undefined)
  }

  async #dial(peer: PeerAddress): Promise<string> {
    const signal = AbortSignal.timeout(DIAL_TIMEOUT_MS)
    try {
      const connection = await this.#components.host.connectDedicated(peer, { signal })
      // Nothing monitors this connection, so if it stayed open, it would hide a link that breaks later.
      connection.abort(new Error('the address is verified'))
      return ''
    } catch (error) {
      return `${this.#selfId} reports: ${signal.aborted ? 'no response' : errorMessage(error)}`
    }
  }
}
