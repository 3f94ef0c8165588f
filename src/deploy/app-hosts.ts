/** What a node serves at each host name. */
import { hostOf } from '../server/http/index.ts'
import type { AppSite } from './types.ts'

interface AppHost {
  /** In the form that `hostOf` returns. */
  readonly name: string
  readonly namespace: string
  /** As configured. Unlike a request's `Host` header, the app may trust it. */
  readonly origin: string
  /** The origin that visitors are sent to instead. */
  readonly redirectTo?: string | undefined
  /** The console's host belongs to the gateway. The app only provides its certificate. */
  readonly isConsole: boolean
}

export class AppHosts {
  readonly #byName: ReadonlyMap<string, AppHost>

  constructor(sites: readonly AppSite[]) {
    // The apps come last, so that a name that serves an app never serves a console.
    const hosts = [...sites.map(consoleHostOf), ...sites.flatMap(appHostsOf)]
    this.#byName = new Map(hosts.map((host) => [host.name, host]))
  }

  /** Takes a `Host` header, an `:authority` or a TLS server name. */
  find(host: string | undefined): AppHost | undefined {
    return this.#byName.get(hostOf(host ?? ''))
  }
}

/** The app's hosts, the primary one first. Of two that differ only in `www.`, the later redirects to the earlier. */
export function appHostsOf({ namespace, url, aliases = [] }: AppSite): AppHost[] {
  const origins = [url, ...aliases]
  const bareName = (origin: string): string => nameOf(origin).replace(/^www\./, '')
  return origins.map((origin, at) => {
    const redirectTo = origins.slice(0, at).find((earlier) => bareName(earlier) === bareName(origin))
    return { name: nameOf(origin), namespace, origin, redirectTo, isConsole: false }
  })
}

export function consoleHostOf({ namespace, url }: AppSite): AppHost {
  const name = `console.${nameOf(url)}`
  return { name, namespace, origin: `https://${name}`, isConsole: true }
}

function nameOf(origin: string): string {
  return hostOf(new URL(origin).host)
}
