/** Opens connections to gateways and to nodes. Only the latter need libp2p, which is imported on first use. */
import { FrameStream } from '../../wire/rpc/index.ts'
import { isUrl } from '../config.ts'
import { insecure } from './address-errors.ts'
import type { Dialer } from './dialing.ts'
import { dialGateway } from './gateway-socket.ts'

export async function createDialer(): Promise<Dialer> {
  const load = async (): Promise<Dialer> => (await import('./peer-dialer.ts')).createPeerDialer()
  let peers: Promise<Dialer> | undefined
  return {
    async open(address, init, signal) {
      if (!isUrl(address)) {
        peers = peers?.catch(load) ?? load() // retries a failed import: the network may be back
        return await (await peers).open(address, init, signal)
      }
      const stream = await dialGateway(address, signal).catch((error: Error) => {
        throw error.name === 'SecurityError' ? insecure(address) : error
      })
      return new FrameStream({ stream, allows: () => true }, init)
    },
    stop: async () => await (await peers?.catch(() => undefined))?.stop(),
  }
}
