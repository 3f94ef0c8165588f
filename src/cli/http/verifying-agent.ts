/** HTTP connections that are known to lead to a local node, and so may carry its secrets. */
import http from 'node:http'
import https from 'node:https'
import type { Socket } from 'node:net'
import { accepts, type ListeningSocket } from '../connect/listening-sockets.ts'

/**
 * An agent that connects only to one of `socketsAt(port)`, and never through a proxy. No other user can bind an address
 * while a socket listens on it, so a connection is that socket's if it listened both before and after. Other agents may
 * have pooled a connection to whoever had the port earlier.
 */
export function verifyingAgent(
  url: URL,
  socketsAt: (port: number) => readonly ListeningSocket[],
  settings: https.AgentOptions = {},
): http.Agent {
  const agent = new (url.protocol === 'https:' ? https : http).Agent(settings)
  const connect = agent.createConnection.bind(agent)
  agent.createConnection = (options, callback) => {
    const port = Number(options.port)
    const before = socketsAt(port).map(({ id }) => id)
    const socket = connect(options, callback) as Socket
    // Ahead of the listeners that send the request.
    return socket.prependOnceListener('connect', () => {
      const { remoteAddress = '' } = socket
      if (socketsAt(port).some((one) => before.includes(one.id) && accepts(one, remoteAddress))) return
      // As after a refused connection, nothing of the request was sent.
      const error = new Error('the node has stopped, or another user has its port')
      socket.destroy(Object.assign(error, { code: 'ECONNREFUSED' }))
    })
  }
  return agent
}
