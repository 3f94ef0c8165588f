/** Hands the node's requests to an app's own Node server. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Duplex } from 'node:stream'
import { type AppServers, portOf } from './listen.ts'
import { CALLER_HEADER } from './messages.ts'
import { beforeHeaders } from './responses.ts'

const LOOPBACK_ORIGIN = /^https?:\/\/(?:localhost|127\.0\.0\.1):(\d+)(?=[/?#]|$)/

/** Its methods throw if the app has no server any more. That ends the process, which the node then restarts. */
export class NodeServer {
  readonly #servers: AppServers
  readonly finish: () => Promise<void>

  constructor(servers: AppServers, terminate: () => Promise<void>) {
    this.#servers = servers
    this.finish = terminate
  }

  onRequest(request: IncomingMessage, response: ServerResponse): void {
    const { main } = this.#servers
    const { host, 'x-forwarded-proto': scheme } = request.headers
    const ownPort = portOf(main)
    // Next.js builds `request.url` from its own port, so redirects need the visitor's origin, as with nginx's `proxy_redirect`.
    beforeHeaders(response, () => {
      const location = String(response.getHeader('location'))
      const [origin = '', port] = LOOPBACK_ORIGIN.exec(location) ?? []
      if (Number(port) === ownPort)
        response.setHeader('location', `${scheme}://${host}${location.slice(origin.length)}`)
    })
    main.emit('request', withoutCaller(request), response)
  }

  get acceptsUpgrades(): boolean {
    return this.#servers.main.listenerCount('upgrade') > 0
  }

  onUpgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    this.#servers.main.emit('upgrade', withoutCaller(request), socket, head)
  }
}

/** The app must not come to rely on this header, because any local process could forge it at the loopback port. */
function withoutCaller(request: IncomingMessage): IncomingMessage {
  delete request.headers[CALLER_HEADER]
  return request
}
