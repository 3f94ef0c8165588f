/** The ways to start a node. Commands are read from the files that ship them. */
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parse, stringify } from 'yaml'

export const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const read = (file: string) => readFileSync(join(ROOT, file), 'utf8')

export interface Setup {
  /** Arguments of `debros`, with variables before them. */
  readonly commands: (directory: string) => readonly string[]
  /** The ports that other machines can reach. */
  readonly open: readonly number[]
  readonly local: readonly number[]
  /** Whether wallets on the node's machine need no grant. */
  readonly isForDevelopment?: boolean
  /** A key in the gateway's settings. */
  readonly configuredKey?: string
  /** `name:password` */
  readonly operator?: (directory: string) => string
}

const service = (name: string) =>
  /^ExecStart=\S+ (.*)/m.exec(read(`packaging/systemd/debros-${name}.service`))[1]

export const SETUPS: Record<string, Setup> = {
  'make run': {
    isForDevelopment: true,
    commands: () => ['dev --nodes 1'],
    open: [],
    local: [4001, 4101, 5001, 6001, 7001],
  },
  'make run-node, make run-gateway': {
    configuredKey: 'the-key-of-the-shop',
    isForDevelopment: true,
    commands: (directory) => {
      cpSync(join(ROOT, 'configs'), join(directory, 'configs'), { recursive: true })
      const variables =
        'GATEWAY_REQUIRE_AUTH=true GATEWAY_NAMESPACE=shop GATEWAY_API_KEYS=the-key-of-the-shop:shop'
      return ['node --auto configs', `${variables} gateway`]
    },
    open: [4001, 8080],
    local: [5001, 7001],
  },
  '--gateway-addr': {
    commands: () => ['node --gateway-addr :8080 --adv-addr 10.78.0.1'],
    open: [4001, 7001, 8080],
    local: [5001],
  },
  '--app': {
    commands: () => ['node --app shop=localhost --gateway-addr :8080 --data data/node'],
    operator: (directory) => readFileSync(join(directory, 'data/node/operator.user'), 'utf8').trim(),
    open: [4001, 8080],
    local: [5001, 7001],
  },
  package: {
    commands: () => [
      `${service('node').replace('/opt/debros', join(ROOT, 'packaging'))} --data data`,
      service('gateway'),
    ],
    open: [4001, 8080],
    local: [5001, 7001],
  },
  image: {
    commands: () => [`${/^ENV (.*)/m.exec(read('Dockerfile'))[1].replace('=/data', '=data')} node`],
    open: [4001, 5001],
    local: [7001],
  },
  chart: {
    commands: (directory) => {
      const users = [
        { username: 'admin', password: 'a password', perms: ['all'] },
        { username: '*', perms: ['ready'] },
      ]
      const write = (name: string, text: string) =>
        writeFileSync(join(directory, name), text, { mode: 0o600 })
      write('auth.json', JSON.stringify(users))
      write('cluster-secret', 'x'.repeat(64))
      write('voter.yaml', stringify(parse(read('packaging/helm/debros/values.yaml')).config))
      const template = read('packaging/helm/debros/templates/statefulsets.yaml').replaceAll(
        '{{ $component }}',
        'voter',
      )
      const flags = template.match(/(?<=- )--\S+/g).filter((flag) => !/non-voter|auto-backup/.test(flag))
      return [`node --adv-addr 10.78.0.1 ${flags.map((flag) => flag.replace(/=\/.*\//, '=')).join(' ')}`]
    },
    operator: () => 'admin:a password',
    open: [4001, 5001, 7001, 8080],
    local: [],
  },
}
