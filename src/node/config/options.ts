/**
 * Turns settings into options. A setting that fills `node.reads.readTimeoutMs` becomes `{ reads: { readTimeoutMs } }`
 * in the options of a node. Types and defaults of these options come from the table of settings, too.
 */

import { DebrosError } from '../../base/index.ts'
import type { OptionOwner } from './settings/setting.ts'
import { SETTING_PATHS, type SETTINGS, type SettingPath, type SettingValue, settingAt } from './settings.ts'

/** The options of `Owner` that come from settings, with their defaults filled in. */
export type OptionsOf<Owner extends string> = {
  readonly [Name in NameIn<Owner>]: `${Owner}.${Name}` extends keyof Filled
    ? AsReadonly<Filled[`${Owner}.${Name}`]>
    : OptionsOf<`${Owner}.${Name}`>
}

/** Equals `Options`, but fails to compile if a setting fills an option that `Init` lacks. */
export type Checked<
  Options extends { readonly [Name in keyof Options]: Name extends keyof Init ? unknown : never },
  Init,
> = Options

/** Maps the path of each option to the value type of the setting that supplies it (see a setting's `fills` field). */
type Filled = {
  [P in SettingPath as (typeof SETTINGS)[P] extends { fills: infer F extends string }
    ? F
    : never]: SettingValue<P>
}

type NameIn<Owner extends string, F = keyof Filled> = F extends `${Owner}.${infer Rest}`
  ? Rest extends `${infer Name}.${string}`
    ? Name
    : Rest
  : never

type AsReadonly<T> = T extends readonly (infer Item)[] ? readonly Item[] : T

/** Builds the options object for `owner`. `valueAt` returns a setting's parsed value. */
export function optionsFromSettings<Owner extends OptionOwner>(
  owner: Owner,
  valueAt: (path: SettingPath) => unknown,
): OptionsOf<Owner> {
  const options: Group = {}
  for (const path of SETTING_PATHS) {
    const [of, ...names] = settingAt(path).fills?.split('.') ?? []
    if (of === owner) put(options, names, valueAt(path))
  }
  return options as OptionsOf<Owner> // safe cast: value and type both derive from the settings table
}

interface Group {
  [name: string]: unknown
}

function put(group: Group, [name = '', ...inner]: readonly string[], value: unknown): void {
  if (inner.length === 0) group[name] = value
  else {
    group[name] ??= {}
    put(group[name] as Group, inner, value) // safe cast: this function created the group
  }
}

const TRUST_LISTS: readonly SettingPath[] = [
  'node.trusted_origins',
  'node.trusted_gateways',
  'gateway.allowed_origins',
  'gateway.trusted_proxies',
]

/**
 * Checks a program's switches and lists of trusted callers against the schemas of their settings. A wrong value there
 * would not fail, but admit somebody: `'false'` is truthy, and `10.0.0.0/` matches every address. Throws
 * `NODE_INIT_INVALID`.
 */
export function checkSwitchesAndTrust(owner: OptionOwner, options: object | undefined): void {
  for (const path of SETTING_PATHS) {
    const { kind, schema, fills } = settingAt(path)
    const [of, ...names] = fills?.split('.') ?? []
    if (of !== owner || !(kind === 'boolean' || TRUST_LISTS.includes(path))) continue
    const value = names.reduce<unknown>((group, name) => Object(group)[name], options)
    const problem = value === undefined ? undefined : schema.safeParse(value).error?.issues[0]?.message
    if (problem === undefined) continue
    const message = `the ${owner}'s option ${names.join('.')} is ${JSON.stringify(value)}: ${problem}`
    throw new DebrosError('NODE_INIT_INVALID', message)
  }
}

/** The options if nothing is set. */
export function defaultOptions<Owner extends OptionOwner>(owner: Owner): OptionsOf<Owner> {
  return optionsFromSettings(owner, defaultOf)
}

/** A setting's parsed default. If there is none, the setting's help text explains the behaviour. */
export function defaultOf(path: SettingPath): unknown {
  const { fallback, schema } = settingAt(path)
  return fallback === undefined ? undefined : schema.parse(fallback)
}
