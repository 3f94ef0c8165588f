/** `debros rules`: checks row-level security for a caller. */
import type { TableAccess } from '../../auth/index.ts'
import type { CommandContext } from '../command-context.ts'
import { type CommandCall, onCluster } from '../connect/client-command.ts'
import { EXIT_NO } from '../exit-codes.ts'
import { type Io, prettyJson } from '../io.ts'
import { visible } from '../terminal/display.ts'
import { formatTable } from '../terminal/table.ts'

const HELP = `
Rules for tables and views are stored in the table debros_rules. They apply to restricted callers (those with the right "rows"); other callers see every row.

Examples:
  $ debros exec "REPLACE INTO debros_rules (on_table, action, allow) VALUES ('notes', 'read', 'owner = caller()')"
  $ debros rules check                                     validate the rules and list accessible tables
  $ debros rules check 0x52908400098527886E0F7030069857D2E4169EE7
  $ debros rules check acme:f3a0 --claim role=clerk        show this user's access
`

interface CheckOptions {
  readonly claim?: readonly string[]
}

export function addRulesCommand(context: CommandContext): void {
  const rules = context.program
    .command('rules')
    .summary('check row-level security rules')
    .description('Shows the access that row-level security gives restricted callers.')
    .addHelpText('after', HELP)
  const check = rules
    .command('check [caller]')
    .description(
      "Shows a caller's access to each table, and reports invalid rules and missing indexes. Read-only.",
    )
    .option('--claim <name=value...>', "claims from the end user's sign-in")
  onCluster(check, context, async (call: CommandCall<CheckOptions>, id?: string) => {
    // Imported lazily, so that help and usage errors do not wait for the server modules to load.
    const { checkRules, readClaim } = await import('../../auth/index.ts')
    const caller = { id: id ?? '', claims: Object.assign({}, ...(call.options.claim ?? []).map(readClaim)) }
    const checked = await checkRules(call.client.services().database, caller)
    if (call.json) call.io.out(prettyJson(checked))
    else describe(call.io, checked, id)
    return checked.some(({ problems }) => problems.length > 0) ? EXIT_NO : undefined
  })
}

function describe(io: Io, checked: readonly TableAccess[], id: string | undefined): void {
  const open = checked.filter(({ rules }) => Object.keys(rules).length > 0)
  const closed = checked.filter((one) => !open.includes(one)).map(({ table }) => visible(table))
  if (open.length > 0) {
    const head = id === undefined ? ['TABLE', 'RULES ALLOW'] : ['TABLE', 'SEES', 'MAY']
    const lines = open.map(({ table, sees, rows, may }) => {
      const allowed = may.join(', ') || 'nothing'
      return id === undefined
        ? [visible(table), allowed]
        : [visible(table), table === 'debros_topics' ? '-' : `${sees} of ${rows} rows`, allowed]
    })
    io.out(formatTable(head, lines))
  }
  for (const problem of open.flatMap(({ problems }) => problems)) io.error(`debros: ${visible(problem)}`)
  for (const scan of open.flatMap(({ scans = [] }) => scans)) io.error(`debros: warning: ${visible(scan)}`)
  for (const { table, rowidUsedBy } of checked)
    if (rowidUsedBy !== undefined)
      io.error(
        `debros: warning: ${visible(`${rowidUsedBy} uses the rowid of ${table}`)}, which a rebuild renumbers. Use its key, or add an INTEGER PRIMARY KEY`,
      )
  if (closed.length > 0) io.out(`No rules, so restricted callers are denied access: ${closed.join(', ')}`)
  if (checked.length === 0) io.out('There are no tables.')
}
