import type { Command } from 'commander'
import type { SkipEntryOptions } from '../../api/index.ts'
import { DebrosError, NEWEST_LEVEL } from '../../base/index.ts'
import type { ClusterClientInit } from '../../client/index.ts'
import type { CommandContext } from '../command-context.ts'
import { askAnyNode } from '../connect/any-node.ts'
import { type ApiOptions, withApi } from '../connect/api-options.ts'
import { type ApiConnection, connectionInit } from '../http/connection.ts'
import { type Io, prettyJson } from '../io.ts'
import { durationOption, positiveNumber } from '../option-values.ts'
import {
  awaitView,
  describeQuorum,
  formatMembers,
  leaderOf,
  memberNamed,
  openClusterClient,
  operatedNodeId,
  reachCluster,
  requireMajority,
} from './cluster-report.ts'
import { addSecretCommands } from './command-secret.ts'

interface ClusterOptions extends ApiOptions {
  readonly timeout: number
  readonly json?: boolean
}

/** `addFirst` adds the subcommands that help lists first. */
export function addClusterCommand(
  context: CommandContext,
  addFirst: (parent: Command, context: CommandContext) => void,
): void {
  const { program, io } = context
  const command = program
    .command('cluster')
    .summary('set up machines, and manage membership and leadership')
    .description(
      'Manages cluster membership and leadership. You can use any node: requests are forwarded to the ' +
        'leader when necessary.',
    )
  addFirst(command, context)
  addNodes(command, io)
  addTransfer(command, io)
  addRemove(command, io)
  addFinalize(command, io)
  addSkipEntry(command, io)
  addSecretCommands(command, io)
}

function withOptions(command: Command, defaultTimeoutMs: number): Command {
  return withApi(command)
    .addOption(durationOption('-t, --timeout <duration>', 'time limit', defaultTimeoutMs))
    .option('--json', 'print JSON only')
}

function addNodes(parent: Command, io: Io): void {
  const command = parent
    .command('nodes')
    .summary('list the members and their reachability')
    .description(
      'Lists the members with their role and reachability, and how many more can fail before quorum is lost.',
    )
  withOptions(command, 5_000)
    .addHelpText(
      'after',
      '\nExamples:\n  $ debros cluster nodes\n  $ debros cluster nodes --api http://10.0.0.2:5001 --json\n',
    )
    .action(async ({ api, timeout, json, ...options }: ClusterOptions) => {
      const connection = connectionInit(options, io.env)
      const { members } = await reachCluster(api, { timeoutMs: timeout, ...connection })
      if (json) io.out(prettyJson(members))
      else io.out(`${formatMembers(members, io)}\n\n${describeQuorum(members, io)}`)
    })
}

const TRANSFER_HELP = `
The leader brings the target node up to date and then transfers leadership;
writes pause for a few milliseconds. Without --to, the target is the most
up-to-date voter. Run this command before you shut down the leader's machine.
A graceful stop (SIGTERM) transfers leadership automatically.

Examples:
  $ debros cluster transfer-leader
  $ debros cluster transfer-leader --to node2 --api http://10.0.0.1:5001
`

function addTransfer(parent: Command, io: Io): void {
  const command = parent
    .command('transfer-leader')
    .summary('transfer leadership to another node')
    .description('Transfers leadership to another node, and waits until that node is the leader.')
    .option('--to <id>', 'the new leader (default: the most up-to-date voter)')
  withOptions(command, 30_000)
    .addHelpText('after', TRANSFER_HELP)
    .action(async ({ api, timeout, json, to, ...options }: ClusterOptions & { to?: string }) => {
      const connection = connectionInit(options, io.env)
      const { client, members, url } = await reachCluster(api, { timeoutMs: timeout, ...connection })
      if (to !== undefined) memberNamed(to, members)
      requireMajority(members)
      const previous = leaderOf(members, url)
      let leader = previous.id
      if (leader !== to) {
        const successor = to === undefined ? 'another voter' : `node ${to}`
        if (!json) io.out(`node ${previous.id} is the leader; transferring leadership to ${successor}`)
        await client.transferLeadership(to)
        const view = await awaitView({ url, connection }, members, timeout, (seen) => {
          const now = seen.find((member) => member.leader)
          return now !== undefined && (to === undefined ? now.id !== previous.id : now.id === to)
        })
        leader = leaderOf(view, url).id
      }
      if (json) io.out(prettyJson({ previous: previous.id, leader }))
      else io.out(`node ${leader} is ${previous.id === leader ? 'already' : 'now'} the leader`)
    })
}

const REMOVE_HELP = `
The node does not have to be running. A leader transfers leadership first. You
cannot remove the last voter, or a node whose removal would leave too few
reachable voters. A removed node keeps its data and reports its removal in its
log and in /readyz. Stop the node afterwards: if it restarts with a join
address, it rejoins the cluster.

Examples:
  $ debros cluster remove node3
  $ debros cluster remove node3 --api http://10.0.0.1:5001 --json
`

function addRemove(parent: Command, io: Io): void {
  const command = parent
    .command('remove')
    .summary('remove a node from the cluster')
    .description('Removes a node from the cluster, and waits until the change is committed.')
    .argument('<id>', 'id of the node, as listed by "debros cluster nodes"')
  withOptions(command, 30_000)
    .addHelpText('after', REMOVE_HELP)
    .action(async (id: string, { api, timeout, json, ...options }: ClusterOptions) => {
      const connection = connectionInit(options, io.env)
      const { client, members, url } = await reachCluster(api, { timeoutMs: timeout, ...connection })
      const { leader, reachable } = memberNamed(id, members)
      requireMajority(members)
      if (!json) io.out(`removing node ${id}${leader ? ', the leader: it transfers leadership first' : ''}`)
      const isOwn = (await operatedNodeId(url, connection, timeout)) === id
      await client.removeNode(id)
      if (isOwn) {
        // The removal is committed, but this node hears no more of the cluster, and no other gets its operator's password.
        const others = members.filter((member) => member.id !== id)
        const result = { removed: id, leader: others.find((one) => one.leader)?.id ?? null, members: others }
        return io.out(json ? prettyJson(result) : `node ${id} is no longer a member\n${stillRunning(id)}`)
      }
      const view = await awaitView(
        { url, connection },
        members,
        timeout,
        (seen) => seen.every((member) => member.id !== id) && seen.some((member) => member.leader),
      )
      const now = leaderOf(view, url).id
      if (json) return io.out(prettyJson({ removed: id, leader: now, members: view }))
      io.out(`node ${id} is no longer a member; node ${now} is the leader\n${describeQuorum(view, io)}`)
      if (reachable) io.out(stillRunning(id))
    })
}

function stillRunning(id: string): string {
  return `node ${id} is still running: stop it. If it restarts with a join address, it rejoins the cluster`
}

const FINALIZE_HELP = `
Until an upgrade is finalized, members can be downgraded and new features are
unavailable. Finalize once every member has run the new version for long
enough. A new cluster does not need this command until its first upgrade.

Examples:
  $ debros cluster finalize
  $ debros cluster finalize --api http://10.0.0.1:5001
`

function addFinalize(parent: Command, io: Io): void {
  const command = parent
    .command('finalize')
    .summary('finalize an upgrade')
    .description('Enables the features of the new version. Afterwards, no member can be downgraded.')
  withOptions(command, 30_000)
    .addHelpText('after', FINALIZE_HELP)
    .action(async ({ api, timeout, json, ...options }: ClusterOptions) => {
      const connection = connectionInit(options, io.env)
      const { answer: featureLevel } = await askAnyNode(api, (url) =>
        finalize({ url, timeoutMs: timeout, ...connection }),
      )
      if (json) io.out(JSON.stringify({ finalized: true, featureLevel }))
      else
        io.out(
          `the upgrade is final: all members run the new version, and none can be downgraded (feature level ${featureLevel})`,
        )
    })
}

/**
 * Finalizes an upgrade, and returns the feature level reached. That level must be checked, because a node of the
 * previous version reports success once it reaches the highest level that it knows.
 */
async function finalize(init: ClusterClientInit & ApiConnection): Promise<number> {
  let level = 0
  const client = await openClusterClient({
    ...init,
    fetch: async (...request) => {
      const response = await init.fetch(...request)
      level = Number(response.headers.get('x-debros-feature-level'))
      return response
    },
  })
  await client.finalize()
  if (level >= NEWEST_LEVEL) return level
  throw new DebrosError(
    'CLUSTER_VERSION_MIXED',
    `the upgrade to feature level ${NEWEST_LEVEL} is not final: the node at ${init.url} is at level ${level}. Upgrade every member, and retry`,
    { retryable: true },
  )
}

const SKIP_HELP = `
A node that stops twice at the same log entry names that entry. Start all nodes
again, and run this command once, on any of them. It is rejected if a member has
applied the entry: the others then take that member's state by themselves.
See docs/operating/recovery.md.

Example:
  $ debros cluster skip-entry 1042
`

const AFTER_SPLIT =
  'The nodes now apply each of its writes on its own, and may stop again, many times if the process dies. Keep restarting ' +
  'them. If they wait at the entry again, repeat this command; if it then asks for --whole, that loses all these writes.'

function addSkipEntry(parent: Command, io: Io): void {
  const command = parent
    .command('skip-entry')
    .summary('continue without a log entry that stops every node')
    .description('Continues without a log entry that no member can apply. All other entries are kept.')
    .argument('<index>', 'the index of the entry, from the log of a node', positiveNumber)
    .option('--force', 'even if the entry may have been acknowledged before a restart')
    .option('--whole', 'skip all queued or offline writes in the entry, not only the one that failed')
    .option(
      '--lost <node>',
      'a member that will never start with its data again; can be repeated',
      (id, earlier: readonly string[] = []) => [...earlier, id],
    )
  withOptions(command, 30_000)
    .addHelpText('after', SKIP_HELP)
    .action(
      async (
        index: number,
        { api, timeout, json, force, whole, lost, ...options }: ClusterOptions & SkipEntryOptions,
      ) => {
        const init = { timeoutMs: timeout, ...connectionInit(options, io.env) }
        let result: object = { skipped: index }
        let text = `skipped ${whole ? 'all of' : 'what has failed in'} log entry ${index}; the nodes continue ${whole ? 'after it' : 'with the rest'}`
        const onSplit = (): void => {
          result = { split: index }
          text = `skipped nothing yet, because the failing write of log entry ${index} is unknown. ${AFTER_SPLIT}`
        }
        await askAnyNode(api, async (url) =>
          (await openClusterClient({ url, ...init })).skipEntry(index, { force, whole, lost, onSplit }),
        )
        io.out(json ? JSON.stringify(result) : text)
      },
    )
}
