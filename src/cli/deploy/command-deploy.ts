/** `debros deploy` and `debros logs`. */

import { dirname, join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Command, Option } from 'commander'
import { CLUSTER_SECRET_FILE_NAME } from '../../api/access/index.ts'
import { checkNamespace, DebrosError, decodeText, errorMessage, hasErrorCode } from '../../base/index.ts'
import { chooseSecret, parseSecrets } from '../../base/system/index.ts'
import { type AppOverview, deployFailed, deployKeyOf, type Switched } from '../../deploy/format/index.ts'
import type { CommandContext } from '../command-context.ts'
import { findLocalPeer, readNodeFile } from '../connect/local-nodes.ts'
import { allowHttpOption } from '../connect/plain-http.ts'
import { suggestedCommand } from '../connect/suggested-command.ts'
import { EXIT_NO, EXIT_UNKNOWN } from '../exit-codes.ts'
import { type Io, prettyJson, processStreams } from '../io.ts'
import { withMigrationOptions } from '../migrate/command-migrate.ts'
import { durationOption, namespaceNamed, readGivenText, wholeNumber } from '../option-values.ts'
import { visible } from '../terminal/display.ts'
import { formatTable } from '../terminal/table.ts'
import { DeployClient, type DeployTarget } from './deploy-client.ts'
import { secretsIn } from './env-file.ts'

const FOLLOW_MS = 500
const count = wholeNumber(1, 999_999_999)

const HELP = `
Run it in a folder with a debros.json, after building the app.

Examples:
  $ debros deploy key board               on a node's machine
  $ DEBROS_DEPLOY_KEY=dk_1_... debros deploy --url example.org
  $ debros deploy secret set SMTP_URL < smtp-url.txt
  $ debros deploy secret import .env.production
  $ debros deploy --namespace staging --url staging.example.org
  $ debros deploy run scripts/backfill.js -- --since 2026-01-01
  $ debros deploy rollback
`

type Options = DeployTarget & { readonly json?: boolean; readonly follow?: boolean }

function withTarget(command: Command): Command {
  return command
    .option('--url <url>', 'URL of the app (env: DEBROS_URL; default: "url" in debros.json)')
    .option(
      '--namespace <name>',
      'another app than that in debros.json, such as staging; needs its URL and key',
      namespaceNamed,
    )
    .option('--key-file <file>', 'file containing the deploy key (env: DEBROS_DEPLOY_KEY)')
    .addOption(allowHttpOption())
    .addOption(
      new Option('--dev', "use the project's development cluster").conflicts(['url', 'keyFile', 'namespace']),
    )
    .addOption(
      durationOption(
        '-t, --timeout <duration>',
        'how long to wait for the cluster, and for each migration',
        90_000,
      ),
    )
    .option('--json', 'as JSON')
}

/** Gives the command an action that calls the app's cluster, and prints the result. */
function onApp<Result>(
  command: Command,
  { io, finish }: CommandContext,
  act: (client: DeployClient, options: Options) => Promise<Result | undefined>,
  describe: (result: Result) => string = String,
): Command {
  return command.action(async () => {
    const options = command.optsWithGlobals<Options>()
    try {
      const result = await act(new DeployClient(options, io), options)
      if (result !== undefined) io.out(options.json ? prettyJson(result) : describe(result))
    } catch (error) {
      if (!(error instanceof DebrosError) || error.outcome !== 'unknown') throw error
      io.error(`debros: ${error.message}`)
      finish(EXIT_UNKNOWN)
    }
  })
}

export function addDeployCommand(context: CommandContext): void {
  const { program, io, finish } = context
  const deploy = withMigrationOptions(withTarget(program.command('deploy')))
    .summary('deploy an app to the cluster')
    .description(
      'Uploads the files and server code, applies the migrations, and switches all nodes to the new version.',
    )
    .addHelpText('after', HELP)
  const run = async (client: DeployClient, options: Options): Promise<Switched | undefined> => {
    const { deployProject } = await import('./deploy.ts')
    const switched = await deployProject(client, options, options.json ? { ...io, out: io.error } : io)
    if (switched === undefined) finish(EXIT_NO)
    return switched
  }
  onApp(deploy, context, run, describeSwitch)
  const list = deploy
    .command('list')
    .description('show the versions, schedules, worker, runs of scripts and names of secrets')
  onApp(list, context, (client) => client.call('list', {}), describeApp)
  const rollback = deploy
    .command('rollback')
    .description('switch back to earlier code and files')
    .argument('[version]', 'default: the previous one', count)
  onApp(
    rollback,
    context,
    (client) => client.call('rollback', { to: rollback.processedArgs[0] }),
    (result) => `${describeSwitch(result)}\nThe schema and the secrets were not rolled back.`,
  )
  const script = deploy
    .command('run')
    .description("run a script once on one node, with the app's environment, and exit as it does")
    .argument('<script>', 'a file of the project, which is uploaded with its imports')
    .argument('[args...]', 'its arguments; put -- before options')
  onApp(script, context, async (client) => {
    const [path, args] = script.processedArgs
    finish(await (await import('./run-script.ts')).runScript(client, path, args, io))
    return undefined
  })
  const activate = deploy
    .command('activate')
    .description('start the deployment that a restore has brought back')
  onApp(activate, context, (client) => client.call('activate', {}), describeSwitch)
  const renew = deploy
    .command('renew')
    .description('order a new TLS certificate now, and wait for it')
    .option('--console', "the console's certificate instead of the app's")
    .addOption(
      new Option('--host <name>', "the certificate of another of the app's host names").conflicts('console'),
    )
  onApp(
    renew,
    context,
    (client) =>
      client.call('renew', { which: renew.opts().host ?? (renew.opts().console ? 'console' : 'site') }),
    ({ host, expiresMs }) => `The new certificate for ${host} expires at ${timeOf(expiresMs)}.`,
  )
  addSecretCommands(
    deploy.command('secret').description('change a secret, and restart the app with it'),
    context,
  )
  addKeyCommands(deploy, context)
}

function addSecretCommands(secret: Command, context: CommandContext): void {
  const changes = [
    ['set', 'set a secret to standard input'],
    ['delete', 'delete a secret'],
    ['rotate', 'add a version to a generated secret'],
  ] as const
  for (const [change, description] of changes) {
    const command = secret.command(change).description(description).argument('<name>', 'such as SMTP_URL')
    const act = async (client: DeployClient) =>
      await client.call('secret', {
        name: command.processedArgs[0],
        change,
        ...(change === 'set' && { value: await readValue(context.io) }),
      })
    onApp(command, context, act, (result) => `Saved. ${describeSwitch(result)}`)
  }
  const imported = secret
    .command('import')
    .description('set the variables of a .env file, with one restart')
    .argument('<file>', 'such as .env.production, or - for standard input')
  onApp(
    imported,
    context,
    (client) => importSecrets(client, imported.processedArgs[0], context.io),
    (result) => `Saved ${result.names.join(', ')}. ${describeSwitch(result)}`,
  )
}

async function importSecrets(client: DeployClient, file: string, io: Io) {
  const { values, skipped } = secretsIn(
    file === '-' ? await readValue(io) : readGivenText(file),
    client.project,
  )
  if (skipped.length > 0)
    io.error(
      `Skipped, because debros sets them: ${skipped.join(', ')}. "${suggestedCommand('deploy secret set')}" overrides one.`,
    )
  const names = Object.keys(values)
  if (names.length === 0) throw deployFailed(`${file} has no variables to import`)
  return { ...(await client.call('secrets', { values })), names }
}

/** Reads a secret from standard input. An argument would be visible to other users and in the shell's history. */
async function readValue(io: Io): Promise<string> {
  const { input } = io.streams ?? processStreams()
  if (input.isTTY) io.error('Enter the value, and then press Ctrl-D.')
  // The newline after a single line comes from `echo` or an editor. In several lines, such as PEM, it is content.
  const value = decodeText(await buffer(input)).replace(/^([^\n]*?)\r?\n$/, '$1')
  if (value === '') throw deployFailed('standard input is empty; pipe the value in')
  return value
}

function addKeyCommands(deploy: Command, context: CommandContext): void {
  const { io } = context
  deploy
    .command('key')
    .description("derive an app's deploy key from the cluster's secret")
    .argument('<app>', 'its namespace, or . for that in debros.json', namespaceNamed)
    .option(
      '--cluster-secret-file <file>',
      'default: DEBROS_CLUSTER_SECRET, or the secret of the node in DATA_DIR or ./data',
    )
    .option('--generation <number>', 'a higher one replaces a leaked key, see "revoke"', count, 1)
    .action(
      (
        app: string,
        { clusterSecretFile, generation }: { clusterSecretFile?: string; generation: number },
      ) => {
        const usual = join(
          dirname(findLocalPeer()?.source ?? join(io.env.DATA_DIR || 'data', 'peer.info')),
          CLUSTER_SECRET_FILE_NAME,
        )
        const text =
          (clusterSecretFile === undefined && io.env.DEBROS_CLUSTER_SECRET) ||
          (clusterSecretFile === undefined ? readLocalSecret(usual) : readGivenText(clusterSecretFile)).trim()
        const given = parseSecrets(text)
        const secret = chooseSecret(given, parseSecrets(readNodeFile(usual))) ?? given.current
        io.out(deployKeyOf(secret, checkNamespace(app), generation))
      },
    )
  const revoke = deploy
    .command('revoke')
    .description('revoke all deploy keys of earlier generations than the one in use')
  onApp(
    revoke,
    context,
    (client) => client.call('revoke', {}),
    ({ generation }) =>
      `Deploy keys before generation ${generation} are revoked. The key that you used stays valid.`,
  )
}

function readLocalSecret(file: string): string {
  try {
    return readGivenText(file)
  } catch (cause) {
    const isAbsent = cause instanceof Error && hasErrorCode(cause.cause, 'ENOENT')
    const problem = isAbsent ? `there is no cluster secret at ${file}` : errorMessage(cause)
    const advice =
      "Set DATA_DIR to a node's data directory, or use --cluster-secret-file or DEBROS_CLUSTER_SECRET"
    throw new DebrosError('CONFIG_INVALID', `${problem}. ${advice}`, { cause })
  }
}

export function addLogsCommand(context: CommandContext): void {
  const command = withTarget(context.program.command('logs'))
    .summary("show a deployed app's output")
    .description("Shows the recent output of the app's server code on all nodes.")
    .option('-f, --follow', 'keep printing new lines')
    .addHelpText('after', '\nExamples:\n  $ debros logs -f --url example.org\n')
  onApp(command, context, async (client, { follow, json }) => {
    let cursors = {}
    for (const sinceMs = Date.now(); ; ) {
      const page = await client.call('logs', { cursors })
      for (const line of page.lines)
        context.io.out(
          json ? JSON.stringify(line) : `${timeOf(line.timeMs)} ${line.node} ${visible(line.text)}`,
        )
      cursors = page.cursors
      if (page.lines.some(({ timeMs }) => timeMs < sinceMs)) continue
      if (!follow) return
      await sleep(FOLLOW_MS)
    }
  })
}

function timeOf(ms: number): string {
  return new Date(ms).toISOString().replace(/\.\d+/, '')
}

function describeSwitch({ url, current, skipped }: Switched): string {
  if (current === undefined) return 'Nothing is deployed yet.'
  const others = `\nNot switched yet, because unreachable, or without this --app or the cluster's secret: ${skipped.join(', ')}`
  return `Version ${current} is live at ${url}${skipped.length > 0 ? others : ''}`
}

const QUERY_PATHS: Readonly<Record<NonNullable<AppOverview['queryPaths']>[number], string>> = {
  hook: '@libsql/client over the socket',
  fetch: 'a bundled or customized libSQL client over the socket, which is slower',
  library: "debros's client over the socket",
  http: 'over TCP, because "databaseSocket" is false',
}

function describeApp({
  current,
  versions,
  secrets,
  schedules,
  worker,
  runs: scripts = [],
  certificateExpiresMs,
  certificates,
  health,
  queryPaths,
  isRestored,
}: AppOverview): string {
  const deployed = versions
    .toReversed()
    .map(({ number, timeMs }) => [`${number}`, timeOf(timeMs), number === current ? 'live' : ''])
  const runs = schedules.map(({ cron, timezone, last }) => [
    `${cron} ${timezone}`,
    last ? timeOf(last.scheduledTime) : 'never',
    last ? visible(last.error?.split('\n')[0] ?? 'ok') : '',
  ])
  return [
    deployed.length > 0
      ? formatTable(['VERSION', 'DEPLOYED', 'STATE'], deployed)
      : 'Nothing is deployed yet.',
    isRestored && `A deployment was restored. Start it with "${suggestedCommand('deploy activate')}".`,
    runs.length > 0 && formatTable(['SCHEDULE', 'LAST RUN', 'RESULT'], runs),
    worker &&
      (worker.isRunning
        ? `The worker runs version ${worker.version} on ${worker.node}.`
        : 'The worker is not running.'),
    scripts.length > 0 &&
      formatTable(
        ['SCRIPT', 'STARTED', 'NODE', 'RESULT'],
        scripts
          .toReversed()
          .map(({ script, timeMs, node, result }) => [
            visible(script),
            timeOf(timeMs),
            node,
            result ?? 'running, or unknown',
          ]),
      ),
    secrets.length > 0 && `Secrets: ${secrets.join(', ')}`,
    certificateExpiresMs && `The certificate expires at ${timeOf(certificateExpiresMs)}.`,
    ...certificates
      .slice(1)
      .map(({ host, expiresMs = 0 }) => `The certificate for ${host} expires at ${timeOf(expiresMs)}.`),
    queryPaths &&
      `Queries: ${queryPaths.map((path) => QUERY_PATHS[path]).join('; ') || 'none over the socket so far'}`,
    [
      `The app is ${health.state}.`,
      ...health.problems.map(({ nodes = [], text }) => visible(`  On ${nodes.join(', ')}, it ${text}`)),
    ].join('\n'),
  ]
    .filter(Boolean)
    .join('\n\n')
}
