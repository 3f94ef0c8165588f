/** What DNS last said about the configured host names. An order for one that does not resolve would waste the CA's limits. */
import { lookup } from 'node:dns/promises'

const REFRESH_MS = 60_000

export class HostAddresses {
  readonly #known = new Map<string, { readonly addresses: readonly string[]; readonly untilMs: number }>()

  /** Looks the host up, unless that was done recently. */
  async refresh(host: string): Promise<void> {
    if (performance.now() >= (this.#known.get(host)?.untilMs ?? 0)) await this.lookUp(host)
  }

  async lookUp(host: string): Promise<void> {
    const found = await lookup(host, { all: true }).catch(() => [])
    const addresses = found.map(({ address }) => address)
    this.#known.set(host, { addresses, untilMs: performance.now() + REFRESH_MS })
  }

  /** Undefined until the host has been looked up. */
  resolves(host: string): boolean | undefined {
    const known = this.#known.get(host)
    return known && known.addresses.length > 0
  }

  overlap(host: string, other: string): boolean {
    const addressesOf = (name: string) => this.#known.get(name)?.addresses ?? []
    return addressesOf(host).some((address) => addressesOf(other).includes(address))
  }
}
