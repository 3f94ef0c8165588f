/** Options of commands that use a node's HTTP API: its address, and the user and certificates to present. */
import { type Command, InvalidArgumentError, Option } from 'commander'
import { ownCluster } from './operator.ts'
import { checkWithinTunnel } from './tunnel.ts'

/** The HTTP APIs of the nodes that `debros dev` starts. A standalone node uses the first URL. */
const LOCAL_API_URLS: readonly string[] = [5001, 5002, 5003].map((port) => `http://127.0.0.1:${port}`)
export const LOCAL_APIS = '127.0.0.1, ports 5001 to 5003'

/** The nodes to use if nothing names a cluster. */
export function defaultApis(): readonly string[] {
  const own = ownCluster()?.apis ?? []
  return own.length > 0 ? own : LOCAL_API_URLS
}

/** The user and the certificates for requests. */
export interface ConnectionOptions {
  readonly user?: string
  readonly userFile?: string
  readonly caCert?: string
  readonly clientCert?: string
  readonly clientKey?: string
  readonly insecure?: boolean
}

/** The options that {@link withApi} adds. */
export interface ApiOptions extends ConnectionOptions {
  /** One or more node URLs. The first node that responds is used. */
  readonly api: readonly string[]
}

export function httpUrls(value: string): readonly string[] {
  const urls = value.split(',').flatMap((one) => (one.trim() === '' ? [] : httpUrl(one.trim())))
  if (urls.length === 0) throw new InvalidArgumentError('Give at least one address.')
  const kinds = new Set(urls.map((url) => `${new URL(url).protocol} ${new URL(url).pathname}`))
  if (kinds.size > 1) throw new InvalidArgumentError('All addresses must have the same scheme and path.')
  return urls
}

function httpUrl(value: string): string {
  const url = /^https?:\/\//.test(value) ? value : `http://${value}`
  if (!URL.canParse(url)) throw new InvalidArgumentError('Use http://127.0.0.1:5001, or 127.0.0.1:5001.')
  // Credentials in a URL would leak into messages.
  const { username, password } = new URL(url)
  if (username !== '' || password !== '') throw new InvalidArgumentError('Give the user with --user.')
  return url
}

/** The option `--api`, which selects the nodes to talk to in every command. Its value is a list of complete URLs. */
export function apiOption(note = ''): Option {
  const description = 'HTTP API addresses of one or more nodes, comma-separated; fails over to the next node'
  return new Option('--api <url|host:port>', description + note).argParser(httpUrls)
}

/** Adds `--api` and the options for user and certificates. */
export function withApi(command: Command): Command {
  command
    .addOption(apiOption().default(LOCAL_API_URLS, LOCAL_APIS))
    .hook('preAction', () => {
      if (command.getOptionValueSource('api') === 'default')
        command.setOptionValueWithSource('api', defaultApis(), 'default')
      for (const url of command.getOptionValue('api')) checkWithinTunnel(new URL(url))
    })
    .option('--user <name:password>', "user from the node's credentials file (prefer DEBROS_USER)")
    .addOption(new Option('--user-file <file>', 'file containing name:password').conflicts('user'))
  return withCertificates(command)
}

/** Adds the options for an HTTP API that uses TLS. */
export function withCertificates(command: Command): Command {
  return command
    .option('--ca-cert <file>', "PEM file of CA certificates to trust instead of the system's")
    .option('--client-cert <file>', 'client certificate, for nodes that require one')
    .option('--client-key <file>', 'private key for --client-cert')
    .option('--insecure', 'accept any certificate from the node')
}
