import { type AddressInfo, createServer, type ListenOptions } from 'node:net'
import { hasErrorCode } from '../../errors.ts'

/**
 * Checks whether several threads can listen on the same port (SO_REUSEPORT); only Linux balances connections among
 * them. Returns the port (a free one if 0 was given), or undefined if it cannot be shared.
 *
 * Rejects if the port is already in use. Listening with SO_REUSEPORT would not detect that: if the other process also
 * enabled it, the two would silently share the port.
 */
export async function sharePort(
  address: Pick<ListenOptions, 'host' | 'port' | 'ipv6Only'>,
): Promise<number | undefined> {
  if (process.platform !== 'linux') return undefined
  const taken = await tryToListen(address)
  try {
    return await tryToListen({ ...address, port: taken, reusePort: true })
  } catch (error) {
    if (hasErrorCode(error, 'EADDRINUSE')) throw error
    return undefined // for example, in a sandbox
  }
}

async function tryToListen(options: ListenOptions): Promise<number> {
  const server = createServer()
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject).listen(options, resolve)
  })
  const { port } = server.address() as AddressInfo // a TCP server always has an AddressInfo
  await new Promise((resolve) => server.close(resolve))
  return port
}
