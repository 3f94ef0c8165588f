/**
 * `-disco-mode dns` and `dns-srv`: finds the Raft addresses of a cluster's nodes by name. The name is looked
 * up again whenever addresses are needed, because nodes that start together appear one by one.
 */
import { lookup, resolveSrv } from 'node:dns/promises'
import { readFile } from 'node:fs/promises'
import {
  decodeText,
  errorMessage,
  expandEnvironment,
  formatHostPort,
  hasErrorCode,
  parseWrittenJson,
} from '../../base/index.ts'
import type { Environment } from '../../base/system/index.ts'
import { addressList } from './command-line.ts'
import { invalidDiscoConfig } from './leader-stores.ts'

interface DiscoveryInit {
  readonly mode: 'dns' | 'dns-srv'
  /** The value of `-disco-config`: JSON, or the path of a JSON file. "" for the defaults. */
  readonly config: string
  /** The Raft port to assume by default for nodes found through `dns` discovery. */
  readonly raftPort: number
  readonly env: Environment
}

/** System functions that tests can replace. */
export interface Resolver {
  readonly addresses: (name: string) => Promise<readonly string[]>
  readonly services: (name: string) => Promise<readonly { readonly name: string; readonly port: number }[]>
}

export interface JoinDiscovery {
  /** `host:port` of the current nodes. Rejects if the name cannot be resolved. */
  lookUp(): Promise<readonly string[]>
  /** Describes the discovery state for `/status`. */
  describe(): object
}

const DEFAULT_NAME = 'rqlite'

const SYSTEM_RESOLVER: Resolver = {
  addresses: async (name) => (await lookup(name, { all: true })).map(({ address }) => address),
  services: (name) => resolveSrv(name),
}

/** Sets up DNS discovery. Throws `RQLITED_REFUSED` if the configuration is invalid. */
export async function createDiscovery(
  init: DiscoveryInit,
  resolver: Resolver = SYSTEM_RESOLVER,
): Promise<JoinDiscovery> {
  const settings = parseSettings(await readDiscoveryConfig(init.config, init.env))
  const { name, service } = settings
  if (init.mode === 'dns') {
    const port = settings.port || init.raftPort
    // If set, this comma-separated list of addresses is used instead of a DNS lookup.
    const hosts = init.env.RQLITE_DISCO_DNS_HOSTS ?? ''
    return nameDiscovery({ mode: 'dns', name, port }, async () =>
      hosts === ''
        ? (await resolver.addresses(name)).map((host) => formatHostPort({ host, port }))
        : addressList(hosts),
    )
  }
  const serviceName = `_${service}._tcp.${name}`
  return nameDiscovery({ mode: 'dns-srv', name, service, dns_name: serviceName }, async () => {
    const services = await resolver.services(serviceName)
    const found = services.map(async ({ name: host, port }) =>
      (await resolver.addresses(host)).map((address) => formatHostPort({ host: address, port })),
    )
    return (await Promise.all(found)).flat()
  })
}

function nameDiscovery(about: object, look: () => Promise<readonly string[]>): JoinDiscovery {
  let found: object | undefined
  let failure: string | undefined
  return {
    lookUp: async () => {
      try {
        const addresses = [...new Set(await look())].sort()
        found = { last_contact: new Date().toISOString(), last_addresses: addresses }
        failure = undefined
        return addresses
      } catch (error) {
        failure = errorMessage(error)
        throw error
      }
    },
    describe: () => ({ ...about, last_error: failure, ...found }),
  }
}

/** Parses `-disco-config`. Throws `RQLITED_REFUSED`. */
export async function readDiscoveryConfig(
  text: string,
  env: Environment,
): Promise<Readonly<Record<string, unknown>>> {
  const json = await readConfig(text)
  let document: unknown
  try {
    document = parseWrittenJson(expandEnvironment(json, env))
  } catch (error) {
    throw invalidDiscoConfig(`it is neither a file nor JSON: ${errorMessage(error)}`)
  }
  if (typeof document !== 'object' || document === null || Array.isArray(document)) {
    throw invalidDiscoConfig('it is not an object')
  }
  return document as Record<string, unknown>
}

async function readConfig(text: string): Promise<string> {
  if (text === '') return '{}'
  try {
    return decodeText(await readFile(text))
  } catch (error) {
    // The text does not name a file, so treat it as inline configuration.
    if (hasErrorCode(error, 'ENOENT') || hasErrorCode(error, 'ENAMETOOLONG')) return text
    throw invalidDiscoConfig(errorMessage(error))
  }
}

function parseSettings({ name, port, service }: Readonly<Record<string, unknown>>) {
  if (port !== undefined && !(Number.isInteger(port) && Number(port) >= 0 && Number(port) <= 65_535)) {
    throw invalidDiscoConfig('the port is not a port number')
  }
  const text = (key: string, value: unknown): string => {
    if (value !== undefined && typeof value !== 'string') throw invalidDiscoConfig(`${key} is not a string`)
    // As in rqlite, '' and the port 0 stand for the defaults.
    return value || DEFAULT_NAME
  }
  return { name: text('name', name), service: text('service', service), port: Number(port ?? 0) }
}
