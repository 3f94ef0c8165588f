/** Exposes the settings as command-line options, and reads the values given for them. */
import { type Command, Option } from 'commander'
import { type FlagValues, SETTING_PATHS, type SettingDefinition, settingAt } from '../node/config/index.ts'

interface ConfigFlags {
  /** The value of `--config`. */
  readonly file: string | undefined
  readonly flags: FlagValues
}

/** Adds `--config` and a flag for every setting, in groups. */
export function addSettingOptions(command: Command): Command {
  for (const option of OPTIONS) command.addOption(option)
  return command
}

/** Returns only the settings given on the command line, so that other configuration sources apply to the rest. */
export function configFlags(command: Command): ConfigFlags {
  const given = command.opts<Record<string, string | boolean | string[] | undefined>>()
  const flags = Object.fromEntries(
    OPTIONS.map((option) => [option.long?.slice(2) ?? '', given[option.attributeName()]]),
  )
  const { config, ...rest } = flags
  return { file: typeof config === 'string' ? config : undefined, flags: rest }
}

const OPTIONS: readonly Option[] = [
  new Option('-c, --config <file>', 'YAML configuration file').helpGroup('General:'),
  ...SETTING_PATHS.flatMap((path) => {
    const setting = settingAt(path)
    return setting.flag === undefined ? [] : [settingOption(setting.flag, setting)]
  }),
  new Option(
    '--p2p-port <port>',
    'Port of the libp2p listener; replaces the port of --listen-address',
  ).helpGroup('Network:'),
  new Option(
    '--adv-addr <host>',
    'Name or address at which other nodes and clients reach this machine; sets --http-adv-address and --raft-adv-address (default: 127.0.0.1)',
  ).helpGroup('Network:'),
]

export function settingOption(flag: string, setting: SettingDefinition): Option {
  const value =
    setting.kind === 'boolean' ? ` [${setting.value ?? 'true|false'}]` : ` <${setting.value ?? 'value'}>`
  const notes = [shownDefault(setting), setting.env?.length ? `env: ${setting.env.join(', ')}` : ''].filter(
    Boolean,
  )
  const description = notes.length > 0 ? `${setting.help} (${notes.join('; ')})` : setting.help
  return new Option(`--${flag}${value}`, description).helpGroup(`${setting.group}:`)
}

function shownDefault({ fallback }: SettingDefinition): string {
  const isNothing = Array.isArray(fallback) && fallback.length === 0
  if (fallback === undefined || fallback === '' || fallback === false || isNothing) return ''
  return `default: ${Array.isArray(fallback) ? fallback.join(', ') : String(fallback)}`
}
