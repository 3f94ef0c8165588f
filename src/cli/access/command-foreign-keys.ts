/** `debros foreign-keys`: checks the foreign keys of a namespace, and turns their enforcement on or off. */

import type { NetworkClient } from '../../client/index.ts'
import { describeViolation, type KeyViolation, keyViolations } from '../../sql/portable/index.ts'
import type { CommandContext } from '../command-context.ts'
import { type CommandCall, onCluster } from '../connect/client-command.ts'
import { EXIT_NO, EXIT_OK } from '../exit-codes.ts'
import { prettyJson } from '../io.ts'
import { visible } from '../terminal/display.ts'
import { formatTable } from '../terminal/table.ts'

type Call = CommandCall<{ readonly force?: boolean }>

const HELP = `
A new namespace, except default, enforces them from its first write. The setting is stored in the namespace's database, and is the default for every protocol and caller. Exit code 3 means that there are violations.

Examples:
  $ debros foreign-keys check --namespace shop
  $ debros foreign-keys on --namespace shop
  $ debros query "PRAGMA foreign_key_check" --namespace shop    list the violating rows
`

function queryOf(client: NetworkClient): Parameters<typeof keyViolations>[0] {
  return async (statements) => (await client.services().database.query(statements)).results
}

export function addForeignKeysCommand(context: CommandContext): void {
  const parent = context.program.command('foreign-keys').summary('check and enforce foreign keys')
  parent.description('Checks and enforces the foreign keys of a namespace.').addHelpText('afterAll', HELP)
  const add = (name: string, description: string, act: (call: Call) => Promise<number>) =>
    onCluster(parent.command(name).description(description), context, act)
  add('check', 'Reports violations, and whether foreign keys are enforced. Read-only.', check)
  add('on', 'Reports violations, and enforces foreign keys if there are none.', turnOn).option(
    '--force',
    'enforce them for new writes despite violations',
  )
  add('off', 'Leaves enforcement to each client and to database.foreign_keys.', turnOff)
}

async function check(call: Call): Promise<number> {
  const violations = await keyViolations(queryOf(call.client))
  await report(call, violations)
  return violations.length === 0 ? EXIT_OK : EXIT_NO
}

async function turnOn(call: Call): Promise<number> {
  const violations = call.options.force ? [] : await keyViolations(queryOf(call.client))
  if (violations.length > 0) {
    await report(call, violations)
    call.io.error(
      'debros: nothing was changed. Fix these rows (PRAGMA foreign_key_check lists them), or use --force',
    )
    return EXIT_NO
  }
  await call.client.database().query('PRAGMA debros_foreign_keys = ON')
  // Check again, because violating rows may have been written between the first check and turning enforcement on.
  const code = await check(call)
  return call.options.force ? EXIT_OK : code
}

async function turnOff(call: Call): Promise<number> {
  await call.client.database().query('PRAGMA debros_foreign_keys = OFF')
  await report(call)
  return EXIT_OK
}

async function report({ client, io, json }: Call, violations?: readonly KeyViolation[]): Promise<void> {
  const { namespace } = client.config()
  const enforced = (await client.database().query('PRAGMA foreign_keys')).values[0]?.[0] === 1
  if (json) return io.out(prettyJson({ namespace, enforced, violations }))
  if (violations !== undefined)
    io.out(
      violations.length === 0 ? 'No violations.' : formatTable(['TABLE', 'PROBLEM'], violations.map(rowOf)),
    )
  io.out(
    `Foreign keys are ${enforced ? 'enforced' : 'not enforced by default'} in the namespace ${namespace}.`,
  )
}

function rowOf(violation: KeyViolation): string[] {
  return [visible(violation.table), visible(describeViolation(violation))]
}
