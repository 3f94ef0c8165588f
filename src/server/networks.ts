import { BlockList, isIP, isIPv4 } from 'node:net'
import { isLoopback } from '../api/access/index.ts'

/** Returns a function that tests whether an address matches any of these IP addresses and CIDR ranges. */
export function inNetworks(networks: readonly string[]): (address: string) => boolean {
  // Fast path: `BlockList.check` allocates a native object even if the list is empty.
  if (networks.length === 0) return () => false
  const list = new BlockList()
  for (const network of networks) {
    const [address = '', length] = network.split('/')
    const family = isIPv4(address) ? 'ipv4' : 'ipv6'
    list.addSubnet(address, Number(length ?? (family === 'ipv4' ? 32 : 128)), family)
    // Listing one loopback address admits both, because a proxy that connects to `localhost` may use IPv4 or IPv6.
    if (!isLoopback(address)) continue
    list.addAddress('127.0.0.1', 'ipv4')
    list.addAddress('::1', 'ipv6')
  }
  return (address) => isIP(address) !== 0 && list.check(address, isIPv4(address) ? 'ipv4' : 'ipv6')
}
