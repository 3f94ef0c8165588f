/** Parses and validates the command line of rqlited. */
import { resolve } from 'node:path'
import { DebrosError, formatHostPort, type HostPort, parseHostPort, suggest } from '../../base/index.ts'
import { isUnspecified } from '../../node/config/index.ts'
import { type FlagName, RQLITED_FLAGS, type RqlitedFlagValues } from './flags.ts'
import { parseGoFlags } from './go-flags.ts'

export interface RqlitedCommandLine {
  readonly values: RqlitedFlagValues
  /** Whether the flag was given. */
  readonly isGiven: (name: FlagName) => boolean
  /** Absolute path. */
  readonly dataDir: string
  /** One sentence for each given flag that has no effect in debros. */
  readonly notes: readonly string[]
}

type ParsedCommandLine =
  | { readonly kind: 'help' }
  | { readonly kind: 'version' }
  | ({ readonly kind: 'run' } & RqlitedCommandLine)

/**
 * Parses and checks the command line. Throws `COMMAND_LINE_INVALID` if it cannot be parsed, and
 * `RQLITED_REFUSED` if it is contradictory or not supported.
 */
export function parseCommandLine(args: readonly string[]): ParsedCommandLine {
  const { given, rest, help } = parse(args)
  if (help) return { kind: 'help' }
  if (given.get('version') === true) return { kind: 'version' }
  const [dataDir, second] = rest
  if (dataDir === undefined || dataDir === '') throw rejectFlags('no data directory is given: it comes last')
  if (second !== undefined) {
    throw rejectFlags(
      `nothing may follow the data directory (${dataDir}), but there is ${JSON.stringify(second)}`,
    )
  }
  const changed = [...RQLITED_FLAGS.values()].filter(
    ({ name, fallback }) => (given.get(name) ?? fallback) !== fallback,
  )
  const unusable = changed.find((flag) => flag.refused !== undefined)
  if (unusable !== undefined) throw rejectFlags(`-${unusable.name} is not supported: ${unusable.refused}`)
  const values = Object.fromEntries(
    [...RQLITED_FLAGS.values()].map(({ name, fallback }) => [name, given.get(name) ?? fallback]),
  ) as unknown as RqlitedFlagValues // the table defines the type of each flag, and the parser returns a value of that type
  const isGiven = (name: FlagName): boolean => given.has(name)
  const problem = checkFlags(values, isGiven)
  if (problem !== undefined) throw rejectFlags(problem)
  return {
    kind: 'run',
    values,
    isGiven,
    dataDir: resolve(dataDir),
    notes: changed.flatMap(({ name, noEffect }) =>
      noEffect === undefined ? [] : [`-${name} has no effect: ${noEffect}`],
    ),
  }
}

function parse(args: readonly string[]): ReturnType<typeof parseGoFlags> {
  try {
    return parseGoFlags(RQLITED_FLAGS, args)
  } catch (error) {
    const unknown = error instanceof DebrosError ? /not defined: -(.+)$/.exec(error.message)?.[1] : undefined
    const meant = unknown === undefined ? undefined : suggest(unknown, RQLITED_FLAGS.keys())
    if (meant === undefined) throw error
    throw new DebrosError(
      'COMMAND_LINE_INVALID',
      `flag provided but not defined: -${unknown}\n(Did you mean -${meant}?)`,
    )
  }
}

export function rejectFlags(message: string): DebrosError {
  return new DebrosError('RQLITED_REFUSED', message)
}

/**
 * Parses `host:port`, or returns undefined if it is invalid. As in Go, the host may be omitted; that means every IPv4
 * interface. Port 0 means any free port.
 */
export function parseListenAddress(text: string): HostPort | undefined {
  return parseHostPort(text.startsWith(':') ? `0.0.0.0${text}` : text, 0)
}

/** Normalizes a valid address, so that equivalent spellings compare equal. */
function normalAddress(text: string): string {
  const address = parseListenAddress(text)
  return address === undefined ? text : formatHostPort(address)
}

/** A comma-separated list. Spaces and empty items are ignored. */
export function addressList(text: string): readonly string[] {
  return text.split(',').flatMap((address) => address.trim() || [])
}

/** The lowest heartbeat timeout accepted. A shorter one would trigger an election whenever a process is briefly busy. */
const HEARTBEAT_TIMEOUT_MIN_MS = 50

const NOT_NEGATIVE = [
  'join-interval',
  'bootstrap-expect',
  'bootstrap-expect-timeout',
  'write-queue-timeout',
  'auto-vacuum-int',
  'auto-optimize-int',
] as const
const POSITIVE = ['join-attempts', 'raft-snap', 'write-queue-capacity', 'write-queue-batch-size'] as const
const POSITIVE_IF_GIVEN = ['raft-reap-node-timeout', 'raft-reap-read-only-node-timeout'] as const

/** Validates flags, alone and in combination. Returns the first problem as a sentence. */
function checkFlags(values: RqlitedFlagValues, isGiven: (name: FlagName) => boolean): string | undefined {
  return (
    checkAddresses(values) ??
    checkTls(values) ??
    checkNumbers(values, isGiven) ??
    checkJoining(values) ??
    checkDiscovery(values) ??
    checkCluster(values)
  )
}

function checkAddresses(values: RqlitedFlagValues): string | undefined {
  const http = { bind: values['http-addr'], advertised: values['http-adv-addr'] || values['http-addr'] }
  const raft = { bind: values['raft-addr'], advertised: values['raft-adv-addr'] || values['raft-addr'] }
  const scheme = [http.bind, http.advertised].find((address) => /^https?:\/\//i.test(address))
  if (scheme !== undefined) {
    return `HTTP addresses are host:port without http:// or https://, not ${JSON.stringify(scheme)}`
  }
  for (const name of ['http-addr', 'http-adv-addr', 'raft-addr', 'raft-adv-addr'] as const) {
    const address = values[name]
    if (address !== '' && parseListenAddress(address) === undefined) {
      return `-${name}: ${JSON.stringify(address)} is not host:port`
    }
  }
  return (
    unroutable(http.advertised, 'HTTP', 'http-adv-addr') ??
    unroutable(raft.advertised, 'Raft', 'raft-adv-addr') ??
    equal(http.bind, raft.bind, 'the HTTP and Raft addresses') ??
    equal(http.advertised, raft.advertised, 'the advertised HTTP and Raft addresses')
  )
}

function unroutable(address: string, what: string, flag: FlagName): string | undefined {
  const host = parseListenAddress(address)?.host ?? ''
  if (!isUnspecified(host)) return undefined
  return `the advertised ${what} address ${address} cannot be reached by others: give another with -${flag}`
}

function equal(one: string, other: string, what: string): string | undefined {
  // Port 0 picks a free port for each listener, so it cannot conflict.
  if (normalAddress(one) !== normalAddress(other) || parseListenAddress(one)?.port === 0) return undefined
  return `${what} must differ; both are ${one}`
}

/**
 * Validates the TLS flags. Each certificate needs its key, and a node can require client certificates only if it has a
 * certificate of its own.
 */
function checkTls(values: RqlitedFlagValues): string | undefined {
  for (const kind of ['http', 'node'] as const) {
    if ((values[`${kind}-cert`] === '') !== (values[`${kind}-key`] === '')) {
      return `-${kind}-cert and -${kind}-key go together: give both or neither`
    }
  }
  const about = (['http-verify-client', 'http-verify-common-name'] as const).find((name) =>
    Boolean(values[name]),
  )
  if (about !== undefined && values['http-cert'] === '') {
    return `-${about} is about client certificates, which only HTTPS has: give -http-cert and -http-key`
  }
  const demanded = NODE_DEMANDS.find((name) => Boolean(values[name]))
  if (demanded !== undefined && values['node-cert'] === '') {
    return `-${demanded} is about the certificates of other nodes, which are only verified if this node has one: give -node-cert and -node-key`
  }
  return undefined
}

const NODE_DEMANDS = [
  'node-ca-cert',
  'node-verify-client',
  'node-verify-server-name',
  'node-verify-common-name',
] as const

function checkNumbers(values: RqlitedFlagValues, isGiven: (name: FlagName) => boolean): string | undefined {
  const [none] = POSITIVE.filter((name) => values[name] < 1)
  if (none !== undefined) return `-${none} must be at least 1`
  if (values['raft-heartbeat-timeout'] < HEARTBEAT_TIMEOUT_MIN_MS) {
    return `-raft-heartbeat-timeout must be at least ${HEARTBEAT_TIMEOUT_MIN_MS}ms`
  }
  const [negative] = NOT_NEGATIVE.filter((name) => values[name] < 0)
  if (negative !== undefined) return `-${negative} must not be negative`
  const [never] = POSITIVE_IF_GIVEN.filter((name) => isGiven(name) && values[name] <= 0)
  if (never !== undefined) return `-${never} must be more than 0; leave it out to remove no node`
  return undefined
}

function checkJoining(values: RqlitedFlagValues): string | undefined {
  const own = [values['raft-addr'], values['raft-adv-addr']]
    .filter((address) => address !== '')
    .map(normalAddress)
  for (const address of addressList(values.join)) {
    if (parseHostPort(address) === undefined) return `-join: ${JSON.stringify(address)} is not host:port`
    if (values['bootstrap-expect'] === 0 && own.includes(normalAddress(address)))
      return `-join: ${address} is this node, which cannot join itself unless it bootstraps a cluster with others (-bootstrap-expect)`
  }
  return undefined
}

function checkDiscovery(values: RqlitedFlagValues): string | undefined {
  const mode = values['disco-mode']
  if (mode === '') {
    return values['disco-config'] === '' ? undefined : '-disco-config has no effect without -disco-mode'
  }
  const isStore = mode === 'consul-kv' || mode === 'etcd-kv'
  if (!isStore && mode !== 'dns' && mode !== 'dns-srv')
    return `-disco-mode must be consul-kv, etcd-kv, dns or dns-srv, not ${JSON.stringify(mode)}`
  if (values.join !== '') return '-disco-mode finds the nodes to join: it cannot be used together with -join'
  if (isStore) {
    if (values['bootstrap-expect'] === 0) return undefined
    return `-bootstrap-expect is for dns and dns-srv: with ${mode}, the first node bootstraps the cluster`
  }
  if (values['bootstrap-expect'] === 0 && !values['raft-non-voter']) {
    return `-disco-mode ${mode} needs -bootstrap-expect: the number of voters that bootstrap the cluster`
  }
  return undefined
}

function checkCluster(values: RqlitedFlagValues): string | undefined {
  const joins = addressList(values.join).length > 0 || values['disco-mode'] !== ''
  if (values['bootstrap-expect'] > 0 && values['raft-non-voter']) {
    return '-bootstrap-expect is for voters: a read replica cannot bootstrap a cluster'
  }
  if (values['auto-restore'] !== '' && joins) {
    return '-auto-restore is for a new cluster, and cannot be used together with -join or -disco-mode'
  }
  if (values['cdc-config'] !== '' && values['raft-non-voter']) {
    return '-cdc-config is for voters: a read replica never leads, and only leaders send changes'
  }
  if (values['join-as'] !== '' && values.auth === '') {
    return '-join-as names a user of the -auth file, and no such file is given'
  }
  return undefined
}
