/** `debros key`: manages API keys, which give other machines access to a namespace. */

import { closeSync, openSync, unlinkSync, writeFileSync } from 'node:fs'
import { type Command, InvalidArgumentError } from 'commander'
import { RIGHTS } from '../../api/access/index.ts'
import { DebrosError, errorMessage, formatDuration } from '../../base/index.ts'
import type { ApiKey, IssuedKey, KeyInit, Patterns, Right } from '../../client/index.ts'
import type { CommandContext } from '../command-context.ts'
import { confirm } from '../confirm.ts'
import { type CommandCall, onCluster } from '../connect/client-command.ts'
import { suggestedCommand } from '../connect/suggested-command.ts'
import { prettyJson } from '../io.ts'
import { durationOption, timeoutMs } from '../option-values.ts'
import { visible } from '../terminal/display.ts'
import { formatTable } from '../terminal/table.ts'
import { checkUnclaimed } from './command-grant.ts'

const DAY_MS = 86_400_000

const HELP = `
A key is shown only once, when it is issued: the cluster stores only its hash.

Examples:
  $ debros key issue --name web --out web.key
  $ debros key issue --rights read --keys 'public/*' --expires 720h
  $ debros storage get public/motd --key-file web.key --peers 10.0.0.1:4001
`

const SIGNING_EFFECTS = `In ALL namespaces, the cluster's access tokens, refresh tokens, login challenges and wallets' API keys
stop working, also on open connections. Wallets must sign in again.
Issued API keys, grants, owners and tokens of login providers stay valid: review "debros key list" and "debros grant".
Older backups hold the old keys: run this again after restoring one into a new cluster.`

interface IssueOptions {
  readonly name?: string
  readonly rights?: readonly Right[]
  readonly keys?: readonly string[]
  readonly topics?: readonly string[]
  readonly tables?: readonly string[]
  readonly expires?: number
  readonly out?: string
}

interface RotateOptions {
  readonly overlap: number
  readonly out?: string
}

export function addKeyCommand(context: CommandContext): void {
  const key = context.program
    .command('key')
    .summary('issue and revoke API keys')
    .description('Manages API keys, which give applications on other machines access to a namespace.')
    .addHelpText('after', HELP)
  const add = (usage: string, description: string): Command => key.command(usage).description(description)
  const out = (command: Command): Command =>
    command.option('--out <file>', 'write the API key to a new file (mode 0600) instead of printing it')

  const issue = add('issue', 'Issues an API key for the namespace.')
    .option('--name <name>', 'a name for the key')
    .option(
      '--rights <rights>',
      `any of ${RIGHTS.join(', ')}, separated by commas (default: all but rows and admin)`,
      commaList,
    )
    .option('--keys <patterns>', 'restrict access to these key-value keys, such as user/*', commaList)
    .option('--topics <patterns>', 'restrict access to these topics', commaList)
    .option('--tables <patterns>', 'with --keys or --topics: * also allows the SQL database', commaList)
    .option('--expires <duration>', 'validity period (default: until revoked)', timeoutMs)
  onCluster(out(issue), context, async (call: CommandCall<IssueOptions>) => {
    await checkUnclaimed(call)
    await issueAndPrint(call, () => call.client.keys().issue(keyInit(call.options)))
  })

  const list = add('list', 'Lists the API keys of the namespace, newest first.')
  onCluster(list, context, async ({ client, json, io }: CommandCall<object>) => {
    const keys = await client.keys().list()
    io.out(json ? prettyJson(keys.map(keyToJson)) : formatKeys(keys))
  })

  const revoke = add('revoke <id>', 'Revokes an API key. Its connections are closed within a second.')
  onCluster(revoke, context, async ({ client, json, io }: CommandCall<object>, id: string) => {
    const ended = await client.keys().revoke(id)
    io.out(json ? prettyJson(keyToJson(ended)) : `Revoked key: ${ended.id}`)
  })

  const rotate = add(
    'rotate <id>',
    'Issues a new API key with the same rights, and lets the old key expire.',
  ).addOption(durationOption('--overlap <duration>', 'how long the old key stays valid', DAY_MS))
  onCluster(out(rotate), context, async (call: CommandCall<RotateOptions>, id: string) =>
    issueAndPrint(call, () => call.client.keys().rotate(id, { overlapMs: call.options.overlap })),
  )

  const signing = add('rotate-signing', "Replaces the token signing keys and the wallets' root secret.")
  signing.option('--yes', 'skip the confirmation').addHelpText('after', `\n${SIGNING_EFFECTS}`)
  onCluster(signing, context, rotateSigning)
}

async function rotateSigning({ client, options, json, io }: CommandCall<{ yes?: boolean }>): Promise<void> {
  if (options.yes !== true) await confirm(io, `${SIGNING_EFFECTS}\nReplace the signing keys?`, {})
  const logins = client.logins()
  await logins.rotateSigningKeys()
  io.out(json ? prettyJson({ replaced: true }) : `Replaced the signing keys.\n${SIGNING_EFFECTS}`)
}

function commaList(text: string): readonly string[] {
  const parts = text.split(',').flatMap((part) => part.trim() || [])
  if (parts.length === 0) throw new InvalidArgumentError('Give at least one.')
  return parts
}

/** Converts command-line options to the settings of a new API key. Validating the rights is left to the node. */
function keyInit({ name, rights, keys, topics, tables, expires }: IssueOptions): KeyInit {
  const patterns: Patterns = { ...(keys && { keys }), ...(topics && { topics }), ...(tables && { tables }) }
  return {
    name,
    ...(rights && { rights }),
    ...(Object.keys(patterns).length > 0 && { patterns }),
    ...(expires !== undefined && { lifetimeMs: expires }),
  }
}

/**
 * Creates an API key with `make` and prints it. Only the key goes to standard output, so that scripts can capture it.
 * Any output file is opened first, so that a bad path fails before a key is created.
 */
async function issueAndPrint(
  { options, json, io }: CommandCall<{ readonly out?: string }>,
  make: () => Promise<IssuedKey>,
): Promise<void> {
  const { out } = options
  const file = out === undefined ? undefined : createKeyFile(out)
  let key: IssuedKey | undefined
  try {
    key = await make()
    if (file !== undefined) writeFileSync(file, `${key.text}\n`)
  } catch (cause) {
    if (out !== undefined) unlinkSync(out)
    if (key === undefined) throw cause
    const why = `cannot write ${out}: ${errorMessage(cause)}\nThe key is lost; revoke it: ${suggestedCommand(`key revoke ${key.id}`)}`
    throw new DebrosError('FILE_NOT_WRITTEN', why, { cause })
  } finally {
    if (file !== undefined) closeSync(file)
  }
  const shown = out === undefined ? { key: key.text } : { file: out }
  if (json) io.out(prettyJson({ ...shown, ...keyToJson(key) }))
  else io.out(out === undefined ? key.text : `Wrote key ${key.id} to ${out}`)
}

/** Creates a private file for an API key. Never reuses an existing file, which other users might be able to read. */
function createKeyFile(path: string): number {
  try {
    return openSync(path, 'wx', 0o600)
  } catch (cause) {
    const why = `cannot create ${path}: ${errorMessage(cause)}\nNo key was issued.`
    throw new DebrosError('FILE_NOT_WRITTEN', why, { cause })
  }
}

function keyToJson({ id, namespace, name, rights, patterns, ...times }: ApiKey): object {
  const time = (ms: number | undefined): string | null =>
    ms === undefined ? null : new Date(ms).toISOString()
  return {
    id,
    namespace,
    name,
    rights,
    patterns: patterns ?? null,
    created_at: time(times.createdMs),
    expires_at: time(times.expiresMs),
    revoked_at: time(times.revokedMs),
    last_used_at: time(times.lastUsedMs),
  }
}

function formatKeys(keys: readonly ApiKey[]): string {
  if (keys.length === 0) return 'No keys'
  const now = Date.now()
  const rows = keys.map((key) => [
    key.id,
    visible(key.name),
    stateOf(key, now),
    key.rights.join(','),
    key.patterns === undefined
      ? 'everything'
      : visible(
          Object.entries(key.patterns)
            .map(([kind, list]) => `${kind} ${list.join(',')}`)
            .join('; '),
        ),
    key.lastUsedMs === undefined ? 'never' : new Date(key.lastUsedMs).toISOString(),
  ])
  return formatTable(['ID', 'NAME', 'STATE', 'RIGHTS', 'FOR', 'LAST USED'], rows)
}

function stateOf({ revokedMs, expiresMs }: ApiKey, now: number): string {
  if (revokedMs !== undefined) return 'revoked'
  if (expiresMs === undefined) return 'valid'
  return expiresMs <= now
    ? 'expired'
    : `valid for ${formatDuration(Math.ceil((expiresMs - now) / 60_000) * 60_000)}`
}
