/** This process as a libp2p peer that dials nodes over TCP, and does not listen. */

import { yamux } from '@chainsafe/libp2p-yamux'
import type { ConnectionEncrypter, Transport } from '@libp2p/interface'
import { type TCPComponents, tcp } from '@libp2p/tcp'
import { createLibp2p } from 'libp2p'
import { platform } from '#platform'
import { CONNECTING } from '../../base/index.ts'
import { encryption } from '../../wire/noise/index.ts'
import type { DialingPeer } from './dialing.ts'

export async function createTcpPeer(): Promise<DialingPeer> {
  const socks = await platform.loadProxy?.()
  const proxy = socks?.environmentProxy()
  const newTransport = (components: TCPComponents): Transport => {
    const transport = tcp({ dialOpts: { ...CONNECTING, noDelay: true } })(components)
    if (proxy !== undefined) socks?.useProxy(transport, proxy)
    return transport
  }
  const libp2p = await createLibp2p({
    transports: [newTransport],
    connectionEncrypters: [(components) => withUnrefSockets(encryption(components))],
    streamMuxers: [yamux({ enableKeepAlive: false })],
    // The connection monitor and yamux's keep-alive would both keep the process alive. The client monitors its
    // connections itself (`Heartbeat`).
    connectionMonitor: { enabled: false },
  })
  return {
    dial: async (place, signal) => await libp2p.dial(place, { signal, force: true }),
    stop: async () => await libp2p.stop(),
  }
}

/**
 * Patches the encrypter to unref its sockets, so that only calls in flight keep the process alive. An application can
 * then exit even if it forgets to disconnect.
 */
function withUnrefSockets(encrypter: ConnectionEncrypter): ConnectionEncrypter {
  const secure = encrypter.secureOutbound.bind(encrypter)
  encrypter.secureOutbound = (connection, options) => {
    // An undocumented field of libp2p's TCP connections.
    const { socket } = connection as { socket?: { unref?(): void } }
    socket?.unref?.()
    return secure(connection, options)
  }
  return encrypter
}
