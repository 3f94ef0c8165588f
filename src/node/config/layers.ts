/** Combines flags, environment, file and defaults, and decides which value of each setting is used. */
import { assertNever } from '../../base/index.ts'
import type { Environment } from '../../base/system/index.ts'
import { tcpPortOf } from './addresses.ts'
import type { ConfigDocument } from './document.ts'
import { expandPath } from './expand-path.ts'
import { defaultOf, type OptionsOf, optionsFromSettings } from './options.ts'
import type { Problem } from './problems.ts'
import * as s from './schemas.ts'
import type { OptionOwner } from './settings/setting.ts'
import {
  SETTING_PATHS,
  type SettingKind,
  type SettingPath,
  type SettingValue,
  settingAt,
} from './settings.ts'
import type { ConfigSource, FlagValues } from './types.ts'

/** A setting's effective value, raw and parsed. */
export interface Layered {
  readonly path: SettingPath
  readonly raw: unknown
  /** The parsed value. Undefined if nothing is set. */
  readonly value: unknown
  readonly source: ConfigSource
  readonly origin: string | undefined
}

export class LayeredValues {
  readonly #values: ReadonlyMap<SettingPath, Layered>

  constructor(values: ReadonlyMap<SettingPath, Layered>) {
    this.#values = values
  }

  /** The value. Undefined if nothing is set, which is only possible for settings without a default. */
  get<P extends SettingPath>(path: P): SettingValue<P> {
    return this.layered(path).value as SettingValue<P> // safe cast: this setting's schema parsed it
  }

  /** Builds the options object for `owner` from the settings. */
  options<Owner extends OptionOwner>(owner: Owner): OptionsOf<Owner> {
    return optionsFromSettings(owner, (path) => this.layered(path).value)
  }

  layered(path: SettingPath): Layered {
    return this.#values.get(path)!
  }

  [Symbol.iterator](): Iterator<Layered> {
    return this.#values.values()
  }
}

export function resolveLayers(
  document: ConfigDocument,
  fileName: string | undefined,
  env: Environment,
  flags: FlagValues,
  problems: Problem[],
): LayeredValues {
  const reader = new LayerReader(env, problems)
  const shorthands = readShorthands(flags, problems)
  const values = new Map<SettingPath, Layered>()
  for (const path of SETTING_PATHS) {
    const layers = [
      reader.fromFlag(path, flags) ?? shorthands.get(path),
      reader.fromEnv(path),
      reader.fromFile(path, document, fileName),
    ]
    values.set(path, layers.find((layer) => layer !== undefined) ?? reader.fromDefault(path))
  }
  applyP2pPort(flags, values, problems)
  return new LayeredValues(values)
}

/** Reads one setting from one layer, and reports its errors even if another layer takes precedence. */
class LayerReader {
  readonly #env: Environment
  readonly #problems: Problem[]

  constructor(env: Environment, problems: Problem[]) {
    this.#env = env
    this.#problems = problems
  }

  fromFlag(path: SettingPath, flags: FlagValues): Layered | undefined {
    const { flag } = settingAt(path)
    const given = flag === undefined ? undefined : flags[flag]
    if (flag === undefined || given === undefined) return undefined
    const raw =
      typeof given === 'string'
        ? fromText(path, given)
        : Array.isArray(given)
          ? given.flatMap(s.splitList)
          : given
    return this.#read(path, raw, 'flag', `--${flag}`, `--${flag}`)
  }

  fromEnv(path: SettingPath): Layered | undefined {
    const name = settingAt(path).env?.find((candidate) => this.#env[candidate]?.trim())
    if (name === undefined) return undefined
    return this.#read(path, fromText(path, this.#env[name]!.trim()), 'env', name, name)
  }

  fromFile(path: SettingPath, document: ConfigDocument, fileName: string | undefined): Layered | undefined {
    const given = document.values.get(path)
    if (given === undefined) return undefined
    const { value, text } = given
    const usesYamlValue = text === undefined || settingAt(path).schema.safeParse(value).success
    return this.#read(path, usesYamlValue ? value : fromText(path, text), 'file', fileName, path)
  }

  fromDefault(path: SettingPath): Layered {
    const raw = settingAt(path).fallback
    return { path, raw, value: defaultOf(path), source: 'default', origin: undefined }
  }

  /**
   * Parses a setting's value. An invalid value is reported and replaced by the default, so that the other checks can
   * continue.
   */
  #read(
    path: SettingPath,
    given: unknown,
    source: ConfigSource,
    origin: string | undefined,
    label: string,
  ): Layered {
    const setting = settingAt(path)
    let raw = given
    if (setting.kind === 'path' && typeof given === 'string') {
      const expansion = expandPath(given, this.#env)
      if ('unsetVariable' in expansion) {
        const message = `names the environment variable ${expansion.unsetVariable}, which is not set`
        this.#problems.push({ path: label, message })
        return this.fromDefault(path)
      }
      raw = expansion.path
    }
    const parsed = setting.schema.safeParse(raw)
    if (parsed.success) return { path, raw, value: parsed.data, source, origin }
    for (const message of new Set(parsed.error.issues.map((issue) => issue.message))) {
      this.#problems.push({ path: label, message, hint: setting.hint })
    }
    return this.fromDefault(path)
  }
}

const TRUE_WORDS = ['1', 'true', 't', 'yes', 'y', 'on']
const FALSE_WORDS = ['0', 'false', 'f', 'no', 'n', 'off']

/**
 * Converts a string from a flag or environment variable to the setting's type. An unconvertible string is passed on, so
 * that the schema explains what it expects. Surrounding quotes, which environment files may leave, are stripped unless
 * the schema accepts them.
 */
function fromText(path: SettingPath, given: string): unknown {
  const { kind, schema } = settingAt(path)
  const [, unquoted] = /^(?:"(.*)"|'(.*)')$/.exec(given)?.filter((part) => part !== undefined) ?? []
  if (unquoted === undefined || schema.safeParse(given).success) return convert(kind, given)
  return convert(kind, unquoted)
}

function convert(kind: SettingKind, given: string): unknown {
  const word = given.trim().toLowerCase()
  switch (kind) {
    case 'text':
    case 'path':
      return given
    case 'choice':
      return word
    case 'list':
      return s.splitList(given)
    case 'integer':
      return /^-?\d+$/.test(word) ? Number(word) : given
    case 'boolean':
      return TRUE_WORDS.includes(word) ? true : FALSE_WORDS.includes(word) ? false : given
    default:
      return assertNever(kind)
  }
}

/** `--adv-addr HOST` sets the host of both advertised addresses, unless their own flags are given. */
function readShorthands(flags: FlagValues, problems: Problem[]): ReadonlyMap<SettingPath, Layered> {
  const host = flags['adv-addr']
  if (typeof host !== 'string') return new Map()
  const parsed = s.host().safeParse(host)
  if (!parsed.success) {
    problems.push({ path: '--adv-addr', message: 'must be a host name or an IP address, without port' })
    return new Map()
  }
  const paths = ['discovery.http_adv_address', 'discovery.raft_adv_address'] as const
  return new Map(
    paths.map((path) => [path, { path, raw: host, value: host, source: 'flag', origin: '--adv-addr' }]),
  )
}

/** `--p2p-port N` changes the port of the listen address that is otherwise in effect. */
function applyP2pPort(flags: FlagValues, values: Map<SettingPath, Layered>, problems: Problem[]): void {
  const given = flags['p2p-port']
  if (given === undefined) return
  const problem = (message: string, hint?: string) => problems.push({ path: '--p2p-port', message, hint })
  const parsed = s.port().safeParse(Number(given))
  if (!parsed.success) {
    problem('must be a whole number from 1 to 65535')
    return
  }
  const path = 'node.listen_addresses'
  const current = values.get(path)!
  const addresses = current.value as SettingValue<typeof path> // safe cast: this setting's schema parsed it
  if (current.source === 'flag' || addresses.length !== 1) {
    if (addresses.every((address) => tcpPortOf(address) === parsed.data)) return
    problem('is ambiguous with several listen addresses', 'give the ports in --listen-address alone')
    return
  }
  const changed = [addresses[0]!.replace(/\/tcp\/\d+/, `/tcp/${parsed.data}`)]
  values.set(path, { path, raw: changed, value: changed, source: 'flag', origin: '--p2p-port' })
}
