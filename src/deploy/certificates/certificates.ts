/**
 * The automatic certificates of a node's apps and their consoles. One node orders at a time, and all serve the result.
 * Each host name has its own certificate, backoff and cap on orders, so one that fails does not affect the others.
 */

import { domainToASCII } from 'node:url'
import type { AppCertificate } from '../../api/index.ts'
import { certificateFault } from '../../base/system/index.ts'
import { appHostsOf, consoleHostOf } from '../app-hosts.ts'
import { deployFailed } from '../format/index.ts'
import type { RunningApp } from '../running-app.ts'
import { CertificateAuthority } from './authority.ts'
import { HostAddresses } from './host-addresses.ts'
import { HostCertificate } from './host-certificate.ts'
import type { IssuedCertificate } from './stored.ts'

interface HostCertificates {
  readonly primary: HostCertificate
  readonly aliases: readonly HostCertificate[]
  readonly console: HostCertificate
}

export class AppCertificates {
  readonly #ca: CertificateAuthority | undefined
  readonly #stopping: AbortSignal
  readonly #ownFile: string | undefined
  readonly #hosts = new Map<RunningApp, HostCertificates>()
  readonly #addresses = new HostAddresses()

  /** Without a directory URL, nothing is ordered. `ownFile` is the operator's certificate, which is only monitored. */
  constructor(directoryUrl: string | undefined, stopping: AbortSignal, ownFile?: string) {
    this.#ownFile = ownFile
    this.#ca = directoryUrl === undefined ? undefined : new CertificateAuthority(directoryUrl)
    this.#stopping = stopping
  }

  #hostsOf(app: RunningApp): HostCertificates | undefined {
    const ca = this.#ca
    if (ca !== undefined && !this.#hosts.has(app)) {
      const { url, aliases = [] } = app.site
      const certificateOf = (origin: string) => new HostCertificate(app, new URL(origin).hostname, ca)
      this.#hosts.set(app, {
        primary: certificateOf(url),
        aliases: aliases.map(certificateOf),
        console: certificateOf(consoleHostOf(app.site).origin),
      })
    }
    return this.#hosts.get(app)
  }

  #find(app: RunningApp, name: string): HostCertificate | undefined {
    const hosts = this.#hostsOf(app)
    return hosts && [hosts.primary, ...hosts.aliases, hosts.console].find(({ host }) => host === name)
  }

  /** Orders whatever is due. Failures become problems. */
  async maintain(app: RunningApp): Promise<void> {
    const hosts = this.#hostsOf(app)
    if (hosts === undefined) return
    const { primary, aliases, console } = hosts
    await primary.maintain(this.#stopping)
    // The first attempt creates the account's key, for which the other hosts' orders would race.
    if (primary.served === undefined && primary.problem === undefined) return
    for (const alias of aliases) await this.#maintainIfResolves(alias)
    if (primary.served === undefined) return
    await this.#addresses.refresh(primary.host) // to compare it with the console's
    await this.#maintainIfResolves(console)
  }

  async #maintainIfResolves(certificate: HostCertificate): Promise<void> {
    if (this.#stopping.aborted) return
    await this.#addresses.refresh(certificate.host)
    if (this.#addresses.resolves(certificate.host)) await certificate.maintain(this.#stopping)
  }

  /** `which` is a host name, `site` for the primary one, or `console`. */
  async renew(app: RunningApp, which: string): Promise<Required<AppCertificate>> {
    const hosts = this.#hostsOf(app)
    if (hosts === undefined)
      throw deployFailed('this node orders no certificates: it has --gateway-addr or --gateway-tls-cert-file')
    const { primary, console } = hosts
    const certificate =
      which === 'site' ? primary : which === 'console' ? console : this.#find(app, domainToASCII(which))
    if (certificate === undefined)
      throw deployFailed(`${which} is not a host name of this app; add it to --app on every node`)
    const { host } = certificate
    if (certificate !== primary) {
      await this.#addresses.lookUp(host)
      if (!this.#addresses.resolves(host)) throw deployFailed(`${host} does not resolve`)
    }
    return { host, expiresMs: (await certificate.renew(this.#stopping)).expiresMs }
  }

  served(app: RunningApp, host: string): IssuedCertificate | undefined {
    return this.#find(app, host)?.served
  }

  /** The primary host, followed by the others that have a certificate. */
  expiries(app: RunningApp): AppCertificate[] {
    return this.#monitored(app)
      .filter(({ served }, at) => at === 0 || served !== undefined)
      .map(({ host, served }) => ({ host, ...(served && { expiresMs: served.expiresMs }) }))
  }

  /** Whether browsers can reach the app at none of its hosts, for lack of a valid certificate. */
  isMissing(app: RunningApp): boolean {
    return appHostsOf(app.site)
      .filter(({ redirectTo }) => redirectTo === undefined)
      .every(({ name }) => this.#find(app, name)?.isValid === false || this.#ownProblem(name) !== undefined)
  }

  #ownProblem(host: string): string | undefined {
    const fault = this.#ownFile && certificateFault(this.#ownFile, host)
    if (!fault) return undefined
    return `has a certificate that is ${fault === 'name' ? `not for ${host}` : 'expired or not yet valid'}`
  }

  /** Each continues a sentence that begins with the app's name. */
  certificateProblems(app: RunningApp): string[] {
    const own = new Set(appHostsOf(app.site).flatMap(({ name }) => this.#ownProblem(name) ?? []))
    if (own.size > 0) return [...own]
    const hosts = this.#hostsOf(app)
    return this.#monitored(app).flatMap((one) => {
      const isLost = one !== hosts?.primary && this.#addresses.resolves(one.host) === false && one.isDue
      const problem = isLost ? 'the name does not resolve' : one.problem
      const problems = problem ? [`cannot obtain a certificate for ${one.host}: ${problem}`] : []
      if (one.served && !one.isValid) problems.push(`has an expired certificate for ${one.host}`)
      if (!one.served && !problem) problems.push(`has no certificate for ${one.host} yet`)
      return problems
    })
  }

  #monitored(app: RunningApp): HostCertificate[] {
    const hosts = this.#hostsOf(app)
    if (hosts === undefined) return []
    const { primary, aliases, console } = hosts
    // A wildcard in DNS may point the console's name to someone else's server.
    const isOurs = this.#addresses.overlap(console.host, primary.host) || console.served !== undefined
    const hasConsole = (this.#addresses.resolves(console.host) && isOurs) || console.isValid
    return [primary, ...aliases, ...(hasConsole ? [console] : [])]
  }
}
