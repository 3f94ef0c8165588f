/** Node, Bun and Deno. A replica is in the caller's thread. */
import type { Platform } from './types.ts'

export const platform: Platform = {
  async newSocket(url, signal) {
    // A deployed app's process offers a Unix socket to its node.
    const local = Reflect.get(globalThis, Symbol.for('debros.openSocket'))?.(url)
    if (local !== undefined) return local
    const agent = (await platform.loadProxy?.())?.agentFor(url, signal)
    // Use the `ws` package, because Node's built-in WebSocket would keep an idle process alive.
    const socket = new (await import('ws')).WebSocket(url, { agent })
    socket.once('upgrade', (response) => response.socket?.unref?.()) // Bun exposes no socket
    return socket as unknown as WebSocket // it implements the standard's interface
  },
  openReplicaThread: async (init) =>
    await (await import('../replica/host/node-thread.ts')).openNodeThread(init),
  createTcpPeer: async () => await (await import('../link/tcp-peer.ts')).createTcpPeer(),
  async loadProxy() {
    const { DEBROS_SOCKS_PROXY, ANYONE_SOCKS5 } = process.env
    return DEBROS_SOCKS_PROXY || ANYONE_SOCKS5 ? await import('../../base/proxy/index.ts') : undefined
  },
}
