/** The automatic certificates of a node's apps and their consoles. One node orders at a time, and all serve the result. */

import { lookup } from 'node:dns/promises'
import { createSecureContext, type SecureContext } from 'node:tls'
import type { AppCertificate } from '../../api/index.ts'
import { certificateFault } from '../../base/system/index.ts'
import { deployFailed } from '../format/index.ts'
import type { HostedApp } from '../hosted-app.ts'
import { CertificateAuthority } from './authority.ts'
import { HostCertificate } from './host-certificate.ts'
import type { IssuedCertificate } from './stored.ts'

const CONSOLE_LOOKUP_MS = 60_000

interface AppHosts {
  readonly site: HostCertificate
  readonly console: HostCertificate
  consoleResolves?: boolean
  sharesAddress?: boolean
  nextLookupMs: number
}

export class AppCertificates {
  readonly #ca: CertificateAuthority | undefined
  readonly #stopping: AbortSignal
  readonly #ownFile: string | undefined
  readonly #hosts = new Map<HostedApp, AppHosts>()
  readonly #contexts = new WeakMap<IssuedCertificate, SecureContext>()

  /** Without a directory URL, nothing is ordered. `ownFile` is the operator's certificate, which is only monitored. */
  constructor(directoryUrl: string | undefined, stopping: AbortSignal, ownFile?: string) {
    this.#ownFile = ownFile
    this.#ca = directoryUrl === undefined ? undefined : new CertificateAuthority(directoryUrl)
    this.#stopping = stopping
  }

  #hostsOf(app: HostedApp): AppHosts | undefined {
    if (this.#ca !== undefined && !this.#hosts.has(app)) {
      const { hostname } = new URL(app.site.url)
      const site = new HostCertificate(app, hostname, this.#ca)
      const console = new HostCertificate(app, `console.${hostname}`, this.#ca)
      this.#hosts.set(app, { site, console, nextLookupMs: 0 })
    }
    return this.#hosts.get(app)
  }

  /** Orders whatever is due. Failures become problems. */
  async maintain(app: HostedApp): Promise<void> {
    const hosts = this.#hostsOf(app)
    await hosts?.site.maintain(this.#stopping)
    if (hosts?.site.served === undefined) return
    if (performance.now() >= hosts.nextLookupMs) await lookUpConsole(hosts)
    if (hosts.consoleResolves) await hosts.console.maintain(this.#stopping)
  }

  async renew(app: HostedApp, which: 'site' | 'console'): Promise<Required<AppCertificate>> {
    const hosts = this.#hostsOf(app)
    if (hosts === undefined)
      throw deployFailed('this node orders no certificates: it has --gateway-addr or --gateway-tls-cert-file')
    const { host } = hosts[which]
    if (which === 'console' && !(await lookUpConsole(hosts))) throw deployFailed(`${host} does not resolve`)
    return { host, expiresMs: (await hosts[which].renew(this.#stopping)).expiresMs }
  }

  secureContext(app: HostedApp, host: string): SecureContext | undefined {
    const hosts = this.#hostsOf(app)
    const issued = [hosts?.site, hosts?.console].find((one) => one?.host === host)?.served
    if (issued === undefined) return undefined
    const context = this.#contexts.get(issued) ?? createSecureContext({ cert: issued.cert, key: issued.key })
    this.#contexts.set(issued, context)
    return context
  }

  /** The response to the pending challenge, if it has this token. */
  challengeResponse({ records }: HostedApp, host: string, token: string): string | undefined {
    const { value } = records.get<string>(`challenge ${host}`)
    return value?.startsWith(`${token}.`) ? value : undefined
  }

  /** The app's host, followed by the console's once that has a certificate. */
  expiries(app: HostedApp): AppCertificate[] {
    return this.#monitored(app)
      .filter(({ served }, at) => at === 0 || served !== undefined)
      .map(({ host, served }) => ({ host, ...(served && { expiresMs: served.expiresMs }) }))
  }

  /** Whether browsers cannot connect to the app, for lack of a valid certificate. */
  isMissing(app: HostedApp): boolean {
    return this.#hostsOf(app)?.site.isValid === false || this.#ownProblem(app) !== undefined
  }

  #ownProblem({ site }: HostedApp): string | undefined {
    const host = new URL(site.url).hostname.replace(/^\[|\]$/g, '')
    const fault = this.#ownFile && certificateFault(this.#ownFile, host)
    if (!fault) return undefined
    return `has a certificate that is ${fault === 'name' ? `not for ${host}` : 'expired or not yet valid'}`
  }

  /** Each continues a sentence that begins with the app's name. */
  certificateProblems(app: HostedApp): string[] {
    const own = this.#ownProblem(app)
    if (own !== undefined) return [own]
    const hosts = this.#hostsOf(app)
    return this.#monitored(app).flatMap((one) => {
      const isLost = one === hosts?.console && hosts.consoleResolves === false && one.isDue
      const problem = isLost ? 'the name does not resolve' : one.problem
      const problems = problem ? [`cannot obtain a certificate for ${one.host}: ${problem}`] : []
      if (one.served && !one.isValid) problems.push(`has an expired certificate for ${one.host}`)
      if (!one.served && !problem) problems.push(`has no certificate for ${one.host} yet`)
      return problems
    })
  }

  #monitored(app: HostedApp): HostCertificate[] {
    const hosts = this.#hostsOf(app)
    if (hosts === undefined) return []
    // A wildcard in DNS may point the console's name to someone else's server.
    const isOurs = hosts.sharesAddress || hosts.console.served !== undefined
    return (hosts.consoleResolves && isOurs) || hosts.console.isValid
      ? [hosts.site, hosts.console]
      : [hosts.site]
  }
}

async function lookUpConsole(hosts: AppHosts): Promise<boolean> {
  hosts.nextLookupMs = performance.now() + CONSOLE_LOOKUP_MS
  const addressesOf = ({ host }: HostCertificate) => lookup(host, { all: true }).catch(() => [])
  const [site, console] = await Promise.all([addressesOf(hosts.site), addressesOf(hosts.console)])
  hosts.sharesAddress = console.some(({ address }) => site.some((one) => one.address === address))
  hosts.consoleResolves = console.length > 0
  return hosts.consoleResolves
}
