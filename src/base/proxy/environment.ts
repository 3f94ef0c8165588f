import { DebrosError } from '../errors.ts'
import { parseHostPort } from '../host-port.ts'
import { silentLogger } from '../logger.ts'
import { SocksProxy } from './socks.ts'

/** The proxy of clients and commands, from the same variables as a node's. Throws rather than connect without it. */
export function environmentProxy(): SocksProxy | undefined {
  const { env } = process
  const name = ['DEBROS_SOCKS_PROXY', 'ANYONE_SOCKS5'].find((one) => env[one]?.trim())
  if (name === undefined || /^\s*(1|true|yes|on)\s*$/i.test(env.ANYONE_DISABLE ?? '')) return undefined
  const address = parseHostPort(env[name]?.trim() ?? '')
  if (address === undefined)
    throw new DebrosError('CLIENT_CONFIG_INVALID', `${name} must be host:port, such as 127.0.0.1:9050`)
  return new SocksProxy({ logger: silentLogger }, address)
}
