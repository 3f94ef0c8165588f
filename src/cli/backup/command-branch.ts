/** `debros branch`: copies a database to another namespace. */
import type { CommandContext } from '../command-context.ts'
import { type ApiOptions, withApi } from '../connect/api-options.ts'
import { requestFailed, responseText, succeeded } from '../http/responses.ts'
import { withEndpoint } from './backup-call.ts'

const CONFLICT = 409

const BRANCH_HELP = `
A branch is copy-on-write: it is created almost instantly at any size, and only later changes to either database use
disk space. Key-value data and topics are not copied.

Examples:
  $ debros branch shop shop-test
  $ debros query --namespace shop-test 'SELECT count(*) FROM orders'
  $ debros branch --replace shop shop-test
`

interface BranchOptions extends ApiOptions {
  readonly replace?: boolean
}

export function addBranchCommand({ program, io }: CommandContext): void {
  const command = program
    .command('branch')
    .argument('<from>', 'source namespace')
    .argument('<to>', 'target namespace')
    .summary('create a copy-on-write branch of a database')
    .description(
      'Copies the SQL database of one namespace to another, for example to test a migration on real data.',
    )
    .option('--replace', "replace the target's existing database")
    .addHelpText('after', BRANCH_HELP)
  withApi(command).action(async (from: string, to: string, options: BranchOptions) => {
    await withEndpoint(options, io, async ({ endpoint, signal }) => {
      const query = { from, to, ...(options.replace === true && { replace: '' }) }
      const response = await endpoint.call({ method: 'POST', path: 'branch', query, signal })
      if (response.status === CONFLICT) throw requestFailed((await responseText(response)).trim())
      await succeeded(response)
      response.discard()
      io.out(`${to} is now a copy of ${from}`)
    })
  })
}
