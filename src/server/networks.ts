import { BlockList, isIP, isIPv4 } from 'node:net'
import { isLoopback } from '../api/access/index.ts'

/** Takes IP addresses and CIDR ranges. Returns a membership test. */
export function inNetworks(networks: readonly string[]): (address: string) => boolean {
  // Checking even an empty list allocates a native object.
  if (networks.length === 0) return () => false
  const list = new BlockList()
  for (const network of networks) {
    const [address = '', length] = network.split('/')
    const family = isIPv4(address) ? 'ipv4' : 'ipv6'
    list.addSubnet(address, Number(length ?? (family === 'ipv4' ? 32 : 128)), family)
    // A proxy that connects to `localhost` may use IPv4 or IPv6.
    if (!isLoopback(address)) continue
    list.addAddress('127.0.0.1', 'ipv4')
    list.addAddress('::1', 'ipv6')
  }
  return (address) => isIP(address) !== 0 && list.check(address, isIPv4(address) ? 'ipv4' : 'ipv6')
}
