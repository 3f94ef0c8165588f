/** HTTP connections that are known to lead to a local node, and so may carry its secrets. */
import http from 'node:http'
import https from 'node:https'
import { processAt } from './local-nodes.ts'

/**
 * An agent that connects only to the node in this data directory, and never through a proxy. No other user can bind a
 * port while the node listens on it, so a connection is the node's if the node had the port both before and after.
 * Other agents may have pooled a connection to whoever had the port earlier.
 */
export function nodeAgent(directory: string, url: URL, settings: https.AgentOptions = {}): http.Agent {
  const agent = new (url.protocol === 'https:' ? https : http).Agent(settings)
  const connect = agent.createConnection.bind(agent)
  agent.createConnection = (options, callback) => {
    const port = Number(options.port)
    const before = processAt(directory, port)
    const socket = connect(options, callback)
    // Ahead of the listeners that send the request.
    return socket?.prependOnceListener('connect', () => {
      if (before !== undefined && processAt(directory, port) === before) return
      // As after a refused connection, nothing of the request was sent.
      socket.destroy(Object.assign(new Error('its node is not running'), { code: 'ECONNREFUSED' }))
    })
  }
  return agent
}
