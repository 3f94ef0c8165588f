/**
 * Writes docs/reference/config.md from the table of settings in src/node/config/settings.ts.
 *
 *   node scripts/config-reference.ts           writes the file
 *   node scripts/config-reference.ts --check   writes nothing; fails if it is out of date
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { RELOADED } from '../src/cli/node/reload.ts'
import { SETTING_PATHS, type SettingPath, settingAt } from '../src/node/config/index.ts'

const file = fileURLToPath(new URL('../docs/reference/config.md', import.meta.url))

const INTRODUCTION = `<!-- Generated from src/node/config/settings.ts by scripts/config-reference.ts; do not edit. -->

# Configuration

Order of precedence: flags, environment variables, the \`--config\` file, defaults. The file is YAML: \`node.id\` is \`id\` in the section \`node\`.

\`\`\`sh
debros config init - > my.yaml   # write an annotated file
debros config validate my.yaml   # check a file, and the files that it names
debros config print              # show the effective settings
\`\`\`

- **Names.** \`debros node --help\` lists all flags with their variables, such as \`--raft-heartbeat\` and \`DEBROS_RAFT_HEARTBEAT\`. The tables list variables only for settings without a flag; the first non-blank variable wins. Keys with an asterisk also work at the file's top level: \`data_dir\`.
- **Shorthands.** \`--p2p-port PORT\` sets the port of \`--listen-address\`, and \`--adv-addr HOST\` the host of both advertised addresses.
- **Values.** Durations have units, up to hours: \`300ms\`, \`1.5s\`, \`1h30m\`. Sizes are bytes; \`k\`, \`m\` and \`g\` are powers of 1024. Separate list items with commas, or repeat the flag. Paths may contain \`~\` and \`$VARIABLES\`. \`yes\`, \`on\` and \`1\` mean \`true\`.
`

const RELOADING = `## Changing settings while a node runs

On \`kill -HUP\`, a node reloads its \`--config\` file. (In a terminal, the signal stops the node.) These settings apply immediately: ${listed(RELOADED)}. Other changes are logged and need a restart. An invalid file is ignored. Certificates are reloaded when their files change.
`

interface Column {
  readonly head: string
  cell(path: SettingPath): string
}

/** With an asterisk if the key also works without its section. */
const KEY: Column = {
  head: 'Key',
  cell: (path) => {
    const [, name = ''] = path.split('.')
    const aliases = settingAt(path).aliases ?? []
    const others = aliases.filter((alias) => alias !== name)
    return `${listed([path, ...others])}${aliases.includes(name) ? ' \\*' : ''}`
  },
}

/** Empty if nothing is set by default. The description then explains the effect. */
const DEFAULT: Column = {
  head: 'Default',
  cell: (path) => {
    const { fallback } = settingAt(path)
    const text = Array.isArray(fallback) ? fallback.join(', ') : String(fallback ?? '')
    return text === '' ? '' : code(text)
  },
}

const MEANING: Column = { head: 'Meaning', cell: (path) => `${settingAt(path).help}.` }

/** Those of settings with a flag are in the help of the flag. */
const VARIABLE: Column = {
  head: 'Variable',
  cell: (path) => {
    const { flag, env = [] } = settingAt(path)
    return flag === undefined ? listed(env) : ''
  },
}

function render(): string {
  const active = SETTING_PATHS.filter((path) => settingAt(path).unsupported === undefined)
  const groups = Map.groupBy(active, (path) => settingAt(path).group)
  const sections = [...groups].map(
    ([group, paths]) => `## ${group}\n\n${table(paths, [KEY, MEANING, DEFAULT, VARIABLE])}`,
  )
  return [
    INTRODUCTION,
    RELOADING,
    ...sections,
    foreign(SETTING_PATHS.filter((path) => settingAt(path).unsupported !== undefined)),
  ].join('\n')
}

/** Settings that other programs have, and nodes do not. */
function foreign(paths: readonly SettingPath[]): string {
  const variables = paths.flatMap((path) => settingAt(path).env ?? [])
  return `## Settings of other programs

For compatibility, nodes accept but ignore ${listed(paths)}, and the variables ${listed(variables)}. An unsupported value logs a warning that suggests an alternative.
`
}

function table(paths: readonly SettingPath[], columns: readonly Column[]): string {
  const rows = paths.map((path) => columns.map(({ cell }) => cell(path)))
  return [columns.map(({ head }) => head), columns.map(() => '---'), ...rows]
    .map((cells) =>
      `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |\n`.replace(/[ |]+\n/, ' |\n'),
    )
    .join('')
}

function listed(names: readonly string[]): string {
  return names.map(code).join(', ')
}

function code(text: string): string {
  return `\`${text}\``
}

const wanted = render()
if (!process.argv.includes('--check')) writeFileSync(file, wanted)
else if (readFileSync(file, 'utf8') !== wanted) {
  console.error('out of date: docs/reference/config.md\nrun: node scripts/config-reference.ts')
  process.exitCode = 1
}
