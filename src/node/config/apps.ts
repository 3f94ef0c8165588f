/**
 * The apps of `gateway.apps`. A namespace is repeated for each further host name. 0.3.0 rejects that, whereas it would take
 * most separators for part of one name.
 */
import { parseAppSite } from './addresses.ts'
import type { LayeredValues } from './layers.ts'
import type { Problem } from './problems.ts'
import type { NodeConfig } from './types.ts'

/** So that even if all of them fail, their retries stay below Let's Encrypt's 300 orders per account in three hours. */
const ORDERED_NAMES_MAX = 20

type Apps = NodeConfig['apps']

export function appSettings(values: LayeredValues): Apps {
  const byNamespace = new Map<string, Apps['sites'][number]>()
  for (const entry of values.get('gateway.apps').flatMap((text) => parseAppSite(text) ?? [])) {
    const site = byNamespace.get(entry.namespace)
    byNamespace.set(
      entry.namespace,
      site ? { ...site, aliases: [...(site.aliases ?? []), entry.url] } : entry,
    )
  }
  const sites = [...byNamespace.values()]
  const redirectsHttp = sites.length > 0 && values.get('gateway.listen_addr') === undefined
  const orders = redirectsHttp && values.get('gateway.tls_cert_file') === undefined
  return { sites, redirectsHttp, acmeDirectory: orders ? values.get('gateway.acme_directory') : undefined }
}

export function appProblems({ sites, redirectsHttp, acmeDirectory }: Apps): Problem[] {
  const problem = (message: string): Problem => ({ path: 'gateway.apps', message })
  if (acmeDirectory !== undefined && sites.some(({ aliases = [] }) => 1 + aliases.length > ORDERED_NAMES_MAX))
    return [
      problem(
        `automatic HTTPS allows ${ORDERED_NAMES_MAX} host names per app; use your own certificate or proxy`,
      ),
    ]
  const aliases = sites.flatMap((site) => site.aliases ?? [])
  const origins = [...sites.map(({ url }) => url), ...aliases]
  return origins.flatMap((origin, at) => {
    const name = nameOf(origin)
    if (origins.slice(0, at).some((earlier) => nameOf(earlier) === name))
      return problem(`${name} is listed twice; each app needs a host name of its own`)
    if (aliases.includes(origin) && sites.some(({ url }) => name === `console.${nameOf(url)}`))
      return problem(`${name} is the console's host name; choose another`)
    const { hostname } = new URL(origin)
    const isPublic = /\.(?!localhost$)[a-z][\w-]*$/.test(hostname)
    const fits = origin === `https://${hostname}` && (isPublic || acmeDirectory === undefined)
    return redirectsHttp && !fits ? problem(`${origin} cannot have automatic HTTPS; set --gateway-addr`) : []
  })
}

/** Requests are routed without regard to a trailing dot. */
function nameOf(origin: string): string {
  return new URL(origin).hostname.replace(/\.$/, '')
}
