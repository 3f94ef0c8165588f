/** `debros config`: writes, prints and validates the configuration of a node. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Command } from 'commander'
import { DebrosError, errorMessage, hasErrorCode } from '../../base/index.ts'
import {
  type ConfigEntry,
  ConfigError,
  type FlagValues,
  readConfig,
  settingAt,
} from '../../node/config/index.ts'
import type { CommandContext } from '../command-context.ts'
import { EXIT_FAILURE } from '../exit-codes.ts'
import { type Io, prettyJson } from '../io.ts'
import { addSettingOptions, configFlags } from '../setting-options.ts'
import { formatTable } from '../terminal/table.ts'

export function addConfigCommand({ program, io, finish }: CommandContext): void {
  const command = program
    .command('config')
    .summary('show and check the configuration of a node')
    .description('Shows and checks the configuration of a node.')
  addInit(command, io)
  addPrint(command, io)
  addValidate(command, io, finish)
}

function addInit(parent: Command, io: Io): void {
  const command = parent
    .command('init')
    .summary('write an annotated configuration file')
    .description('Writes a file that describes every setting. Settings given as flags are filled in.')
    .argument('[file]', 'the file to write, or - for standard output', 'debros.yaml')
    .option('--force', 'overwrite an existing file')
  addSettingOptions(command).action((file: string, { force = false }: { force?: boolean }) => {
    const { file: basis, flags } = configFlags(command)
    if (basis !== undefined) {
      throw new DebrosError('CONFIG_INVALID', '--config is for existing files; pass the new file without it')
    }
    // Leave out this shell's environment variables, because the node may run with different ones.
    const text = configFileText(readConfig({ flags }).entries, flags)
    if (file === '-') return io.out(text)
    try {
      mkdirSync(dirname(file), { recursive: true })
      // The file may contain secrets.
      writeFileSync(file, text, { mode: 0o600, flag: force ? 'w' : 'wx' })
    } catch (cause) {
      const why = hasErrorCode(cause, 'EEXIST') ? 'it exists; --force replaces it' : errorMessage(cause)
      throw new DebrosError('FILE_NOT_WRITTEN', `cannot write ${file}: ${why}`, { cause })
    }
    io.out(`Wrote ${file}. Start the node with: debros node --config ${file}`)
  })
}

function addPrint(parent: Command, io: Io): void {
  const command = parent
    .command('print')
    .summary('show the effective settings and their sources')
    .description(
      'Shows the effective value and source of every setting, for a node started with the same flags.',
    )
    .option('--json', 'print JSON, including unsupported settings')
  addSettingOptions(command).action((options: { json?: boolean }) => {
    const { file, flags } = configFlags(command)
    const { entries, warnings } = readConfig({ file, flags, env: io.env })
    if (options.json) return io.out(prettyJson({ settings: entries, warnings }))
    io.out(settingsTable(entries))
    for (const warning of warnings) io.error(`warning: ${warning}`)
  })
}

function settingsTable(entries: readonly ConfigEntry[]): string {
  const shownEntries = entries.filter(
    ({ path, source }) => !(settingAt(path).unsupported && source === 'default'),
  )
  return formatTable(
    ['SETTING', 'VALUE', 'FROM'],
    shownEntries.map(({ path, value, source, origin }) => [path, shown(value), origin ?? source]),
  )
}

function shown(value: ConfigEntry['value']): string {
  if (Array.isArray(value)) return value.join(', ')
  return value === undefined ? '' : String(value)
}

function addValidate(parent: Command, io: Io, finish: (code: number) => void): void {
  parent
    .command('validate')
    .summary('check a configuration file')
    .description('Validates a file as "debros node --config" would on this machine, and lists all problems.')
    .argument('<file>', 'YAML file')
    .action(async (file: string) => {
      try {
        const { config, warnings } = readConfig({ file, env: io.env })
        const warn = (warning: string): void => io.error(`warning: ${warning}`)
        warnings.forEach(warn)
        // Imported lazily, so that help and usage errors do not wait for the server modules to load.
        const { checkFiles } = await import('./check-files.ts')
        const problems = await checkFiles(config, io.env, warn)
        if (problems.length === 0) return io.out(`${file}: valid`)
        io.error(['debros: invalid config:', ...problems].join('\n  '))
        finish(EXIT_FAILURE)
      } catch (error) {
        if (!(error instanceof ConfigError)) throw error
        // An invalid file is this command's result, not a usage error.
        io.error(`debros: ${error.message}`)
        finish(EXIT_FAILURE)
      }
    })
}

const HEAD = `# Settings of a debros node. Start it with: debros node --config FILE
# Lines that begin with "#" show defaults. Remove the "#" to change one.
# Check the file with: debros config validate FILE
`

const WIDTH = 100

/** The file for `debros config init`: every setting with its description, commented out unless it was given. */
function configFileText(entries: readonly ConfigEntry[], flags: FlagValues): string {
  const offered = entries.filter(({ path }) => settingAt(path).unsupported === undefined)
  const sections = Map.groupBy(offered, ({ path }) => path.slice(0, path.indexOf('.')))
  const text = [...sections].map(([section, settings]) => {
    return `${section}:\n${settings.map((entry) => settingText(entry, flags)).join('\n')}`
  })
  return [HEAD, ...text].join('\n')
}

function settingText({ path, value, source }: ConfigEntry, flags: FlagValues): string {
  const { help, flag, fallback, secret } = settingAt(path)
  const name = path.slice(path.indexOf('.') + 1)
  const comment = wrapped(`${help}.`).map((line) => `  # ${line}\n`)
  if (source !== 'flag') return `${comment.join('')}  # ${name}: ${yamlValue(fallback)}\n`
  // Take secrets from the flag itself, because `value` is masked for display.
  const given = secret && flag !== undefined ? flags[flag] : value
  return `${comment.join('')}  ${name}: ${yamlValue(given)}\n`
}

/** Formats a value for YAML, using JSON syntax (which is valid YAML) without unnecessary quotes. */
function yamlValue(value: unknown): string {
  if (value === undefined || value === '') return ''
  if (Array.isArray(value)) return `[${value.map(yamlValue).join(', ')}]`
  const isPlain = typeof value === 'string' && /^[\w./][\w./:@-]*$/.test(value) && !value.endsWith(':')
  return isPlain ? value : JSON.stringify(value)
}

function wrapped(text: string): string[] {
  const lines = ['']
  for (const word of text.split(' ')) {
    const line = lines.at(-1) ?? ''
    if (line !== '' && line.length + word.length >= WIDTH) lines.push(word)
    else lines[lines.length - 1] = line === '' ? word : `${line} ${word}`
  }
  return lines
}
