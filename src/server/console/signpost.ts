/** Serves `/console/` on a standalone gateway, with links to the nodes' consoles. */

import { isLoopback } from '../../api/access/index.ts'
import { DebrosError } from '../../base/index.ts'
import {
  emptyReply,
  errorReply,
  escapeHtml,
  type HttpHost,
  type HttpPart,
  type HttpReply,
  type HttpRequest,
} from '../http/index.ts'
import { isOwnPage } from './origins.ts'

const PATH = '/console'

interface ConsolePlace {
  /** The node's id. */
  readonly id: string
  /** URL of the node's HTTP API. */
  readonly url: string
}

/**
 * Creates the page that links to the nodes' consoles. `places` is called only for local callers, because remote callers
 * must not learn the nodes' addresses.
 */
export function createSignpost(places: () => Promise<readonly ConsolePlace[]>): HttpPart {
  return {
    path: PATH,
    begin: () => {},
    end: () => {},
    answer: async (request, host, remoteAddress) => {
      request.route = PATH
      const [path] = request.url.split('?', 1)
      if (path === PATH) return emptyReply(308, { location: 'console/' }) // relative: a proxy may add a path prefix
      if (path !== `${PATH}/`) return errorReply(404, 'the console is on the nodes, not on this gateway')
      if (request.method !== 'GET' && request.method !== 'HEAD')
        return errorReply(405, 'this page accepts only GET and HEAD', { allow: 'GET, HEAD' })
      return page(mayKnow(request, host, remoteAddress) ? await linksTo(places) : '')
    },
  }
}

function mayKnow({ headers }: HttpRequest, host: HttpHost, remoteAddress: string): boolean {
  if (!isLoopback(remoteAddress)) return false
  try {
    return isOwnPage({ headers, host, allowOrigin: undefined, isProxied: false })
  } catch {
    return false
  }
}

async function linksTo(places: () => Promise<readonly ConsolePlace[]>): Promise<string> {
  try {
    const items = (await places()).map(({ id, url }) => {
      const address = escapeHtml(`${url}/console/`)
      return `<li>${escapeHtml(id)}: <a href="${address}">${address}</a></li>`
    })
    return `<ul>${items.join('')}</ul>`
  } catch (error) {
    if (!(error instanceof DebrosError)) throw error
    return `<p>Cannot get the addresses of the nodes: ${escapeHtml(error.message)}.</p>`
  }
}

function page(content: string): HttpReply {
  const body = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>debros</title>
<body>
<main>
<h1>The console is on the nodes</h1>
<p>This gateway has no node of its own. Each node serves the console at /console/ of its HTTP API.</p>
${content}
</main>
</body>
</html>
`
  const headers = {
    'content-security-policy': "default-src 'none'; frame-ancestors 'none'; base-uri 'none'",
    'referrer-policy': 'no-referrer',
    'x-content-type-options': 'nosniff',
    'cache-control': 'no-store',
  }
  return { status: 200, type: 'html', body, headers }
}
