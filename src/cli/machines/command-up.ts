/** The command line of `debros cluster up`. */
import { isDeepStrictEqual } from 'node:util'
import { type Command, Option } from 'commander'
import { atOption, type GivenRestorePoint } from '../backup/restore-point.ts'
import type { CommandContext } from '../command-context.ts'
import { CLUSTER_FILE } from '../connect/tunnel.ts'
import { EXIT_FAILURE } from '../exit-codes.ts'
import type { Io } from '../io.ts'
import { durationOption } from '../option-values.ts'
import { formatFlags } from '../shell-quoting.ts'
import type { ClusterFile, Host } from './cluster-file.ts'
import { addHostCommands } from './command-host.ts'
import { addLogsCommand } from './command-logs.ts'
import { addOperatingCommands } from './command-operate.ts'
import { addRemoteCommands } from './command-remote.ts'
import { invalidFile } from './errors.ts'
import { type FileOptions, sshOf, withFile } from './file-options.ts'
import type { Consent } from './situation.ts'

const UP_HELP = `
The first run writes cluster.yaml. Later runs make the machines match that file:
they repair, add and reconfigure nodes. A run never deletes data, and is safe to
interrupt. See docs/operating/machines.md.

Examples:
  $ debros cluster up --new root@203.0.113.1 root@203.0.113.2 root@203.0.113.3 \\
      --app shop=example.org --backup s3://my-bucket/shop
  $ debros cluster up                    # after editing the file, or rebuilding a machine
  $ debros cluster up --upgrade
  $ debros cluster up --restore          # after losing every machine
`

interface UpOptions extends FileOptions, Consent {
  readonly new?: boolean
  readonly restore?: boolean
  readonly app?: string[]
  readonly backup?: string
  readonly upgrade?: boolean
  readonly downgrade?: boolean
  readonly at?: GivenRestorePoint
  /** Set by `cluster restart`. */
  readonly onlyRestarts?: boolean
  readonly remove?: string[]
  readonly takeOver?: boolean
  readonly keepData?: boolean
  readonly executable?: string[]
  readonly secretFile?: string
  readonly yes?: boolean
  readonly dryRun?: boolean
  readonly timeout: number
}

const repeated = (value: string, earlier: readonly string[] = []): string[] => [...earlier, value]

export function addMachineCommands(parent: Command, context: CommandContext): void {
  addUpCommand(parent, context)
  addRestartCommand(parent, context)
  addOperatingCommands(parent, context)
  addLogsCommand(parent, context)
  addRemoteCommands(parent, context)
  addHostCommands(parent, context)
}

function addUpCommand(parent: Command, context: CommandContext): void {
  const command = parent
    .command('up')
    .summary('set up, repair or upgrade a cluster of machines over SSH')
    .description('Turns empty Linux machines into a cluster, and keeps them as cluster.yaml describes.')
    .argument('[hosts...]', 'with --new or --restore: the machines, as for ssh')
    .addOption(new Option('--new', 'start a new cluster on empty machines').conflicts('restore'))
    .option('--restore', 'bring back a lost cluster on empty machines, from its backup and secret')
    .addOption(atOption('with --restore: bring back this restore point, instead of the newest'))
    .option(
      '--lost <host>',
      'with --restore: this unreachable machine is gone for good; can be repeated',
      repeated,
    )
    .option('--app <namespace=domain>', 'host this app; can be repeated', repeated)
    .option('--backup <url>', 'back up to s3://BUCKET/FOLDER or gs://BUCKET/FOLDER')
    .option('--upgrade', "install this version's executable, one node at a time")
    .option('--downgrade', 'like --upgrade, but the executable may be older')
    .option(
      '--drop-app <namespace>',
      'stop serving this app, which the file lacks; can be repeated',
      repeated,
    )
    .option('--stop-backups', 'stop the backups, because the file has none')
    .option('--move-backups', 'back up to the destination that the file now names')
    .option('--shorten-retention', 'keep backups for less time, as the file now says')
    .option(
      '--ignore-archive',
      "give up the writes that only the bucket has, and continue from the machines' data",
    )
    .option('--remove <name>', 'remove this member; can be repeated', repeated)
    .option('--keep-data', 'with --restore: the data is already back, so only finish the other steps')
    .option('--take-over', "after --restore: write to the old cluster's backup destination")
    .option('--executable <file>', 'the Linux executable; repeat it for a second architecture', repeated)
    .option('--secret-file <file>', 'where to keep the cluster secret (default: .debros/cluster.secret)')
    .option('-y, --yes', 'do not ask before carrying out the plan')
    .option('--dry-run', 'only print the plan, and fail if it has steps')
    .addOption(durationOption('-t, --timeout <duration>', 'how long a node may take to catch up', 300_000))
    .addHelpText('after', UP_HELP)
  withFile(command).action((destinations: string[], options: UpOptions) => {
    if (options.at !== undefined && !options.restore) command.error('error: --at needs --restore')
    return runUp(destinations, options, context)
  })
}

function addRestartCommand(parent: Command, context: CommandContext): void {
  withFile(parent.command('restart'))
    .summary('restart the nodes of cluster.yaml, one at a time')
    .description(
      'Restarts every node with the settings that it has, the leader last, while the others keep serving.',
    )
    .option('-y, --yes', 'do not ask first')
    .addOption(durationOption('-t, --timeout <duration>', 'how long a node may take to catch up', 300_000))
    .action((options: UpOptions) => runUp([], { ...options, onlyRestarts: true }, context))
}

async function runUp(
  destinations: readonly string[],
  options: UpOptions,
  { io, finish }: CommandContext,
): Promise<void> {
  const own = (text: string): string => withOwnFlags(text, options)
  const output = {
    ...io,
    out: (text: string) => io.out(own(text)),
    error: (text: string) => io.error(own(text)),
  }
  try {
    if (!(await up(destinations, options, output))) finish(EXIT_FAILURE)
  } catch (error) {
    if (error instanceof Error) error.message = own(error.message)
    throw error
  }
}

/** Completes the commands in a message, which would otherwise act on the cluster of the default file. */
function withOwnFlags(text: string, { file, sshConfig, secretFile }: UpOptions): string {
  const shared = formatFlags({ '--file': file !== CLUSTER_FILE && file, '--ssh-config': sshConfig })
  return text.replaceAll(/debros cluster (up|exec|status)\b(?!")/g, (command, name) =>
    [command, ...shared, ...formatFlags({ '--secret-file': name !== 'exec' && secretFile })].join(' '),
  )
}

async function up(destinations: readonly string[], options: UpOptions, io: Io): Promise<boolean> {
  // Imported lazily, so that the other subcommands start quickly.
  const { ClusterFile, Executables, Fleet, SavedSecrets, sshHostOf, Up } = await import('./index.ts')
  const {
    remove = [],
    secretFile,
    downgrade = false,
    takeOver = false,
    yes = false,
    dryRun = false,
    at,
  } = options
  const file = new ClusterFile(options.file)
  const ssh = sshOf(options, io)
  applyArguments(file, destinations, options)
  const { hosts: listed, recorded } = file.spec
  // So that a later run still finds the machine, if this one is interrupted.
  const leaving = listed.filter(({ name }) => remove.includes(name)).map(({ name, ssh }) => [name, ssh])
  if (leaving.length === listed.length) throw invalidFile('a cluster needs at least one host')
  if (leaving.length > 0)
    file.set('recorded', { ...recorded, hosts: { ...recorded.hosts, ...Object.fromEntries(leaving) } })
  for (const name of remove) file.removeHost(name)
  const kept = file.spec.hosts
  const sshHosts = await Promise.all(kept.map((host) => sshHostOf(ssh, host.ssh)))
  const hosts = kept.map((host, i): Host => ({ ...host, address: host.address ?? sshHosts[i] ?? '' }))
  if (new Set(hosts.map(({ address }) => address)).size < hosts.length)
    throw invalidFile(`several hosts have the same peer address; set each one's "address" in ${file.path}`)
  if (!file.exists) file.set('hosts', hosts)
  using fleet = new Fleet(ssh)
  return await new Up({
    ...{
      io,
      file,
      hosts,
      sshHosts,
      fleet,
      remove,
      downgrade,
      takeOver,
      yes,
      dryRun,
      timeoutMs: options.timeout,
    },
    upgrade: downgrade || options.upgrade === true,
    onlyRestarts: options.onlyRestarts === true,
    consent: options,
    // The machines may be in another time zone.
    at: at && ('index' in at ? String(at.index) : new Date(at.atMs).toISOString()),
    keepsData: options.keepData === true,
    intent: options.new ? 'new' : options.restore ? 'restore' : 'match',
    executables: new Executables(options.executable ?? []),
    secrets: new SavedSecrets(file.path, secretFile),
    losesSecret: Boolean(io.env.CI) && secretFile === undefined,
  }).run()
}

/** Arguments begin a file. Once it exists, they may only repeat it, except that a restore may name new machines. */
function applyArguments(file: ClusterFile, destinations: readonly string[], options: UpOptions): void {
  const { app, backup, restore } = options
  const hosts = destinations.map((ssh, i) => ({ name: `node${i + 1}`, ssh }))
  const apps = app?.flatMap((list) => list.split(','))
  if (!file.exists) {
    if (hosts.length === 0 || !(options.new || restore))
      throw invalidFile(
        `there is no ${file.path} here. To start a cluster: debros cluster up --new root@HOST…`,
      )
    file.set('hosts', hosts)
    if (apps !== undefined) file.set('apps', apps)
    if (backup !== undefined) file.set('backup', backup)
    return
  }
  const { spec } = file
  const hasOtherHosts =
    hosts.length > 0 &&
    !isDeepStrictEqual(
      destinations,
      spec.hosts.map(({ ssh }) => ssh),
    )
  if (
    (hasOtherHosts && !restore) ||
    (apps && !isDeepStrictEqual(apps, spec.apps)) ||
    (backup ?? spec.backup) !== spec.backup
  )
    throw invalidFile(
      `${file.path} says something else. Edit it and leave out those arguments, or name another --file`,
    )
  if (!hasOtherHosts) return
  // Every machine that may have the old cluster must be examined, also if two have had one name.
  const old = { ...spec.recorded.hosts }
  for (const { name, ssh } of spec.hosts)
    if (!Object.values(old).includes(ssh))
      old[name in old ? `${name}.${Object.keys(old).length}` : name] = ssh
  file.set('recorded', { ...spec.recorded, hosts: old })
  file.set('hosts', hosts)
}
