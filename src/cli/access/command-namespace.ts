/** `debros namespace`: usage, limits and deletion of namespaces. */
import { Option } from 'commander'
import {
  ERASE_TIMEOUT_MS,
  formatLimit,
  LIMIT_NAMES,
  LIMITS,
  type LimitName,
  parseLimit,
} from '../../api/namespaces/index.ts'
import { formatDuration, hasErrorCode } from '../../base/index.ts'
import type { NamespaceInfo, NamespaceLimits } from '../../client/index.ts'
import type { CommandContext } from '../command-context.ts'
import { confirm } from '../confirm.ts'
import { type CommandCall, onCluster } from '../connect/client-command.ts'
import { suggestedCommand } from '../connect/suggested-command.ts'
import { EXIT_NO, EXIT_OK } from '../exit-codes.ts'
import { prettyJson } from '../io.ts'
import { visible } from '../terminal/display.ts'
import { formatBytes } from '../terminal/progress.ts'
import { formatTable } from '../terminal/table.ts'

type Call = CommandCall<Readonly<Record<string, unknown>>>
type Action = (call: Call, name: string) => Promise<number> | Promise<void>

const HELP = `
Usage is the sum over the nodes that respond, since each started. The name _wallets stands for all namespaces that
wallets have claimed, and '*' for the defaults of all namespaces.
Limits that you do not name stay unchanged. "none" removes one, and "default" resets it.

Examples:
  $ debros namespace list
  $ debros namespace limit shop --storage 1GB --write-time 100ms --caller-daily-writes none
  $ debros namespace limit '*' --write-time 1s
  $ debros namespace limit _wallets --storage 20GiB
  $ debros namespace delete shop-test
  $ debros namespace erase shop    after you have deleted a user's rows
`

const DELETES = 'Deletes the database, keys, topics, API keys and grants, and leaves a tombstone.'
const ERASES = 'Removes deleted data for good. Drops the earlier restore points of ALL namespaces.'
const PLACEHOLDERS = { ms: 'duration', bytes: 'size', perSecond: 'number' } as const
const COLUMNS = ['NAME', 'STORED', 'REQUESTS', 'WRITE TIME', 'READ TIME', 'WRITTEN', 'REJECTED', 'OWNER']

export function addNamespaceCommand(context: CommandContext): void {
  const parent = context.program.command('namespace').summary('list, limit and delete namespaces')
  parent.description('Administers namespaces: the tenants of a cluster.').addHelpText('afterAll', HELP)
  const add = (usage: string, description: string, act: Action) =>
    onCluster(parent.command(usage).description(description), context, act, { isClusterWide: true })
  add('list', 'Lists the namespaces that you administer, with their usage.', list)
  add('show <name>', 'Shows the usage and limits of a namespace.', show)
  const limiting = add('limit <name>', 'Changes limits, and prints those in force.', limit)
  for (const name of LIMIT_NAMES) limiting.addOption(limitOption(name))
  add('delete <name>', DELETES, remove).option('--yes', 'skip the confirmation')
  const erasing = add('erase <name>', ERASES, erase).option('--yes', 'skip the confirmation')
  erasing.option('--empty', 'erase a namespace that has disappeared with its last key')
  erasing.options.find(({ long }) => long === '--timeout')?.default(ERASE_TIMEOUT_MS, '10m')
  erasing.setOptionValueWithSource('timeout', ERASE_TIMEOUT_MS, 'default')
}

function limitOption(name: LimitName): Option {
  const { flag, unit, description } = LIMITS[name]
  return new Option(`--${flag} <${PLACEHOLDERS[unit]}>`, description).helpGroup('Limits:')
}

async function list({ client, json, io }: Call): Promise<void> {
  const all = await client.namespaces().list()
  io.out(json ? prettyJson(all) : formatTable(COLUMNS, all.map(rowOf)))
}

async function show({ client, json, io }: Call, name: string): Promise<void> {
  const info = await client.namespaces().show(name)
  io.out(json ? prettyJson(info) : `${formatTable(COLUMNS, [rowOf(info)])}\n\n${formatLimits(info.limits)}`)
}

async function limit({ client, options, json, io }: Call, name: string): Promise<void> {
  const changes = LIMIT_NAMES.flatMap((one) => {
    const text = options[limitOption(one).attributeName()]
    return typeof text === 'string' ? [[one, parseLimit(one, text)] as const] : []
  })
  await noteIfUnknown({ client, io }, name)
  const limits = await client.namespaces().limit(name, Object.fromEntries(changes))
  io.out(json ? prettyJson(limits) : formatLimits(limits))
}

/**
 * Prints a note if the namespace is unknown, because the name may be a typo. It is not an error: limits can be set
 * before the first write.
 */
async function noteIfUnknown({ client, io }: Pick<Call, 'client' | 'io'>, name: string): Promise<void> {
  try {
    await client.namespaces().show(name)
  } catch (error) {
    if (!hasErrorCode(error, 'NAMESPACE_NOT_FOUND')) throw error
    io.error(
      `Note: ${name} is empty or does not exist. Check the name with "${suggestedCommand('namespace list')}".`,
    )
  }
}

async function remove({ client, options, json, io }: Call, name: string): Promise<void> {
  if (options.yes !== true) await confirm(io, DELETES, { name })
  await client.namespaces().delete(name)
  const done = `Deleted ${name}. Restore points keep its data until "${suggestedCommand(`namespace erase ${name}`)}", which drops those of all namespaces.`
  io.out(json ? prettyJson({ deleted: name }) : done)
}

async function erase({ client, options, json, io }: Call, name: string): Promise<number> {
  if (options.yes !== true) await confirm(io, ERASES, { name })
  const erased = await client
    .namespaces()
    .erase(name, { timeoutMs: client.config().timeoutMs, empty: options.empty === true })
  const rows = erased.remaining.map(({ location, reason }) => [visible(location), visible(reason)])
  const done = `Erased what was deleted in ${name}, and dropped the earlier restore points of all namespaces`
  const table = formatTable(['MAY STILL CONTAIN THE DATA', 'WHY'], rows)
  const text = rows.length === 0 ? `${done}.` : `${done}, EXCEPT in these places:\n\n${table}`
  io.out(json ? prettyJson(erased) : text)
  return rows.length === 0 ? EXIT_OK : EXIT_NO
}

function rowOf({ name, owner = '-', deletedMs, storedBytes, usage }: NamespaceInfo): string[] {
  return [
    deletedMs === undefined ? name : `${name} (deleted)`,
    formatBytes(storedBytes.sql + storedBytes.keys + storedBytes.topics),
    String(usage.requests),
    ...[usage.writeTimeMs, usage.readTimeMs].map((ms) => formatDuration(Math.round(ms))),
    formatBytes(usage.writtenBytes),
    String(usage.rejections),
    visible(owner),
  ]
}

function formatLimits(limits: NamespaceLimits): string {
  const rows = LIMIT_NAMES.map((name) => [`--${LIMITS[name].flag}`, formatLimit(name, limits[name] ?? null)])
  return formatTable(['LIMIT', 'VALUE'], rows)
}
