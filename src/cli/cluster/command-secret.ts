/** `debros cluster rotate-secret` and `reset-secret`. */
import type { Command } from 'commander'
import type { SecretChange, SecretChanged } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import { askAnyNode } from '../connect/any-node.ts'
import { type ApiOptions, withApi } from '../connect/api-options.ts'
import { suggestedCommand } from '../connect/suggested-command.ts'
import { connectionInit } from '../http/connection.ts'
import { type Io, prettyJson } from '../io.ts'
import { openClusterClient } from './cluster-report.ts'

const TIMEOUT_MS = 90_000

const ROTATE_HELP = `
Finalize any upgrade first.
Then give every node the same new secret, as a line "next:NEW" after the current
one. Nodes read their file again; a variable needs a rolling restart. Afterwards
the old secret, its deploy keys and the default users' passwords stop working.
See docs/operating/leaks.md.

Example:
  $ printf '\\nnext:%s\\n' "$NEW" >> data/cluster.secret    # on every machine
  $ debros cluster rotate-secret
`
const RESET_HELP = `
Give all nodes the same secret first. Without --discard, the command only lists
what it would have to delete. Databases and key-value data are not affected.

Example:
  $ debros cluster reset-secret
`

interface SecretOptions extends ApiOptions {
  readonly json?: boolean
  readonly discard?: boolean
}

export function addSecretCommands(parent: Command, io: Io): void {
  withApi(parent.command('rotate-secret'))
    .summary('replace the cluster secret without downtime')
    .description("Encrypts the apps' records under the new secret, and retires the old one.")
    .option('--json', 'print JSON only')
    .addHelpText('after', ROTATE_HELP)
    .action((options: SecretOptions) => change({ kind: 'rotate' }, options, io))
  withApi(parent.command('reset-secret'))
    .summary('continue after a cluster secret was lost')
    .description(
      "Makes the nodes' secret the cluster's, and discards the apps' records that cannot be decrypted.",
    )
    .option('--discard', 'delete those records for good')
    .option('--json', 'print JSON only')
    .addHelpText('after', RESET_HELP)
    .action((options: SecretOptions) =>
      change({ kind: 'reset', discard: options.discard === true }, options, io),
    )
}

async function change(request: SecretChange, options: SecretOptions, io: Io): Promise<void> {
  const init = { timeoutMs: TIMEOUT_MS, ...connectionInit(options, io.env) }
  const { answer } = await askAnyNode(options.api, async (url) =>
    (await openClusterClient({ url, ...init })).changeSecret(request),
  )
  io.out(options.json ? prettyJson(answer) : describe(request, answer))
  if (answer.pending.length === 0) return
  const message = `the change is committed, but not confirmed by ${answer.pending.join(', ')}, which may still accept the old secret, or have not stored the new one. Check "${suggestedCommand('doctor')}"`
  throw new DebrosError('CLUSTER_REQUEST_FAILED', message, { outcome: 'unknown' })
}

function describe({ kind }: SecretChange, { resealed, discarded, stale }: SecretChanged): string {
  return [
    `${kind === 'rotate' ? 'Rotated' : 'Reset'} the cluster secret. Records resealed: ${resealed}.`,
    ...discarded.map((record) => `Discarded ${record}`),
    ...(stale.length > 0 ? [`Replace the old secret in the file or variable of ${stale.join(', ')}.`] : []),
    "Save a data directory's cluster.secret off the nodes: it opens the backups.",
    'If you host apps, get their keys again with "debros deploy key".',
  ].join('\n')
}
