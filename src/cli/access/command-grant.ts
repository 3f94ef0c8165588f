/** `debros grant`: the rights of wallets and end users in a namespace. */
import { RIGHTS } from '../../api/access/index.ts'
import { DebrosError, hasErrorCode } from '../../base/index.ts'
import type { Right } from '../../client/index.ts'
import type { CommandContext } from '../command-context.ts'
import { type CommandCall, onCluster } from '../connect/client-command.ts'
import { prettyJson } from '../io.ts'
import { visible } from '../terminal/display.ts'
import { formatTable } from '../terminal/table.ts'

const NOTHING = 'none'

const HELP = `
Rights: ${RIGHTS.join(', ')}; "${NOTHING}" revokes all rights.

Examples:
  $ debros grant                                   list all grants
  $ debros grant 'acme:*' rows                     all users of the sign-in provider "acme"
  $ debros grant acme:f3a0 read write              one user; overrides the grant above
  $ debros grant '*' rows                          all wallets and users, under row-level security
  $ debros grant anonymous rows                    anonymous users, with the API key anonymous:NAMESPACE
  $ debros grant '*' read subscribe                every wallet
  $ debros grant 0x52908400098527886E0F7030069857D2E4169EE7 ${NOTHING}
`

export function addGrantCommand(context: CommandContext): void {
  const command = context.program
    .command('grant [who] [rights...]')
    .summary('grant wallets and end users access to a namespace')
    .description('Shows or sets the rights of wallets and end users in the namespace.')
    .addHelpText('after', HELP)
  onCluster(command, context, async (call: CommandCall<object>, who?: string, rights: string[] = []) => {
    if (who === undefined) return await list(call)
    if (rights.length === 0) {
      throw new DebrosError('GRANT_INVALID', `which rights? Any of ${RIGHTS.join(', ')}, or "${NOTHING}"`)
    }
    // The cast is unchecked, because the node validates the names of rights.
    const given = rights.flatMap((right) => right.split(',')).filter((right) => right !== NOTHING) as Right[]
    if (given.length > 0) await checkUnclaimed(call, who)
    await call.client.logins().grant(who, given)
    const shown = given.length === 0 ? 'nothing' : given.join(', ')
    call.io.out(call.json ? JSON.stringify({ who, rights: given }) : `${visible(who)} may: ${shown}`)
  })
}

async function list({ client, json, io }: CommandCall<object>): Promise<void> {
  const grants = [...(await client.logins().grants())]
  const rows = grants.map(([who, rights]) => [visible(who), rights.join(',') || NOTHING])
  if (json) io.out(prettyJson(grants.map(([who, rights]) => ({ who, rights }))))
  else io.out(rows.length === 0 ? 'This namespace has no grants.' : formatTable(['WHO', 'RIGHTS'], rows))
}

/**
 * Throws `NAMESPACE_CLAIMED` if a stranger's wallet owns the namespace, and so could read what `grantee` stores there. A grant
 * to that wallet itself passes, because it is how an operator confirms the owner.
 */
export async function checkUnclaimed({ client }: CommandCall<object>, grantee?: string): Promise<void> {
  try {
    await client.logins().reserve()
  } catch (error) {
    if (!hasErrorCode(error, 'NAMESPACE_CLAIMED') || grantee === undefined) throw error
    const { owner = '' } = await client.namespaces().show(client.config().namespace)
    if (owner.replace(/^wallet:/, '').toLowerCase() !== grantee.toLowerCase()) throw error
  }
}
