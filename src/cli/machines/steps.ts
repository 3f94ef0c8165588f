/** Carries out a plan. Each step checks again what it relies on, because the machines may have changed since. */
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { errorMessage, formatDuration } from '../../base/index.ts'
import { formatSecrets, parseSecrets } from '../../base/system/index.ts'
import { formatLocalTime } from '../backup/restore-point.ts'
import { withTemporaryDirectory } from '../backup/temporary-directory.ts'
import type { Host } from './cluster-file.ts'
import { stepFailed } from './errors.ts'
import type { Executables } from './executables.ts'
import type { Fleet } from './fleet.ts'
import { EXECUTABLE, type RestoreRecord } from './layout.ts'
import type { Machine } from './machine.ts'
import {
  backsUp,
  bucketIn,
  nodeFilesOf,
  OWN_ADDRESS,
  peerAddressOf,
  settingsIn,
  type Wanted,
} from './node-files.ts'
import type { PlanStep } from './plan.ts'
import type { ArchiveReport, NodeReport, RunningReport } from './reports.ts'
import type { SavedSecrets } from './saved-secrets.ts'
import type { FoundCluster } from './situation.ts'

const POLL_MS = 300
/** A node that has ended this often will not get better by waiting. */
const CRASHES_MAX = 2
const UPLOAD_WAIT_MS = 60_000

interface StepsInit {
  readonly fleet: Fleet
  readonly wanted: Wanted
  readonly cluster: FoundCluster | undefined
  /** The namespaces of the apps. */
  readonly apps: readonly string[]
  readonly executables: Executables
  /** Whether restarted nodes get the local executable. */
  readonly upgrades: boolean
  /** Whether restarted nodes keep their files, whatever `wanted` says. */
  readonly keepsFiles: boolean
  /** Whether the operator has restored the data by hand. */
  readonly keepsData: boolean
  readonly secrets: SavedSecrets
  /** Set if a new cluster restores the backup. */
  readonly restores: Pick<RestoreRecord, 'from' | 'at' | 'replaces'> | undefined
  /** The machines of the members to remove, if they are known and reachable. */
  readonly leaving: readonly Host[]
  readonly timeoutMs: number
  readonly say: (text: string) => void
  /** Rejects unless the operator agrees. */
  readonly confirm: (question: string) => Promise<void>
  readonly onBootstrapped: (clusterId: string) => void
}

export class Steps {
  readonly #init: StepsInit
  #wanted: Wanted
  /** The hosts that have the cluster's data. */
  readonly #hosts: Host[]
  /** The members that get another peer address. */
  readonly #moved = new Set<string>()

  constructor(init: StepsInit) {
    this.#init = init
    this.#wanted = init.wanted
    this.#hosts = init.cluster?.hosts.map(({ host }) => host) ?? []
  }

  async run(step: PlanStep): Promise<void> {
    const { fleet, say } = this.#init
    switch (step.do) {
      case 'bootstrap':
        return await this.#bootstrap(step.host)
      case 'start':
        return await this.#start(step.hosts, step.changed)
      case 'set aside':
      case 'abandon':
        if (step.do === 'set aside') await this.serving()
        return say(
          `${step.host.name}: its old data is in ${await fleet.machine(step.host).setAside()}. Delete it when you no longer need it.`,
        )
      case 'join':
        return await this.#join(step.host)
      case 'remove':
        return await this.#remove(step.name)
      case 'give up':
        return await this.#giveUp(step.timelines)
      case 'restore':
        return await this.#restore()
      case 'update files':
        await fleet.machine(step.host).stage(nodeFilesOf(this.#wanted, step.host), undefined)
        return await fleet.machine(step.host).install()
      case 'restart':
        return await this.#restartAll(step.hosts, step.hasDowntime)
    }
  }

  /** A node that has caught up, preferably the leader. */
  async serving(): Promise<{ machine: Machine; node: NodeReport; running: RunningReport }> {
    return await this.#until('no node is known to be ready', async (obstacles) => {
      const all = await this.#inspectAll(obstacles)
      return all.find(({ running }) => running.isLeader) ?? all[0]
    })
  }

  /** The nodes that have caught up. It tells `obstacles` why the others do not count. */
  async #inspectAll(
    obstacles: string[] = [],
  ): Promise<{ machine: Machine; node: NodeReport; running: RunningReport }[]> {
    const asked = this.#hosts.map(async (host) => {
      const machine = this.#init.fleet.machine(host)
      return { machine, node: await machine.inspect(this.#init.apps).catch(errorMessage) }
    })
    return (await Promise.all(asked)).flatMap(({ machine, node }) => {
      if (typeof node !== 'string' && node.running?.isCaughtUp)
        return { machine, node, running: node.running }
      obstacles.push(`${machine.host.name}: ${typeof node === 'string' ? node : whyNotServing(node)}`)
      return []
    })
  }

  async #bootstrap(host: Host): Promise<void> {
    const { fleet, executables, secrets, restores, say } = this.#init
    const machine = fleet.machine(host)
    const secret = restores ? withoutNext(secrets.read() ?? '') : randomBytes(32).toString('hex')
    const { arch } = await machine.examine()
    // Backups must be off from the first start. The owner is not known yet, and not needed for that.
    if (restores) this.#wanted = { ...this.#wanted, restore: { ...restores, stage: 'begun', owner: '' } }
    await this.#install(machine, executables.require(arch).path, secret)
    if (!restores) {
      const aside = secrets.save(secret)
      if (aside !== undefined) say(`The earlier secret is now in ${aside}.`)
    } else {
      say(`${host.name}: checking that the secret opens the backup`)
      const args = ['check-archive', ...(restores.at === undefined ? [] : [restores.at])]
      const { clusters, newestIndex, newestTimeMs, point } = await machine.ask<ArchiveReport>(
        'read the backup',
        args,
      )
      const timeMs = point?.timeMs ?? (point?.index === newestIndex ? newestTimeMs : undefined)
      const time = timeMs === undefined ? '' : `${formatLocalTime(timeMs)}, `
      say(
        `This brings back the state of ${time}log entry ${point?.index ?? newestIndex}. For another, use --at.`,
      )
      await this.#init.confirm('Restore it?')
      this.#wanted = {
        ...this.#wanted,
        restore: { ...restores, stage: 'begun', owner: clusters.at(-1) ?? '' },
      }
      await machine.writeRecord({ name: host.name, restore: this.#wanted.restore })
    }
    say(`${host.name}: starting the cluster`)
    this.#init.onBootstrapped(await machine.ask<string>('prepare a new cluster', ['found', host.name]))
    this.#hosts.push(host)
    await this.#start([host], [])
  }

  /** Installs everything on a machine without data, and leaves its node stopped. */
  async #install(
    machine: Machine,
    executable: string | undefined,
    secret: string,
    commit?: string,
  ): Promise<void> {
    const { host } = machine
    this.#init.say(`${host.name}: installing`)
    await machine.writeRecord({ name: host.name, restore: this.#wanted.restore })
    await machine.finishSettingAside()
    const staged = await machine.stage(nodeFilesOf(this.#wanted, host), executable)
    if (commit !== undefined && staged !== commit)
      throw stepFailed(
        `the members run commit ${commit}, but the executable for ${host.name} is of ${staged}. Name one of that commit with --executable.`,
      )
    if (this.#hosts.length === 0 && backsUp(this.#wanted)) await this.#tryBucket(machine)
    await machine.install()
    await machine.service('stop')
    await machine.writeSecret(secret)
  }

  async #join(host: Host): Promise<void> {
    const { fleet, executables, say } = this.#init
    const machine = fleet.machine(host)
    const { arch, executable: installed } = await machine.examine()
    const { machine: member, node } = await this.serving()
    const secret = await member.readSecret()
    // The members' own bytes if possible, so that a repair is never an upgrade.
    const others = [member, ...this.#hosts.map((one) => fleet.machine(one))]
    let source: { machine: Machine; sha256: string } | undefined
    for (const other of others) {
      const facts = source === undefined ? await other.examine() : undefined
      if (facts?.arch === arch) source = { machine: other, sha256: facts.executable }
    }
    const local = executables.find(arch)
    if (source === undefined)
      await this.#install(machine, executables.require(arch).path, secret, node.commit)
    else if (source.sha256 === installed) await this.#install(machine, undefined, secret)
    else if (source.sha256 === local?.sha256) await this.#install(machine, local.path, secret)
    else {
      const [{ ssh, host: from }, { sha256 }] = [source.machine, source]
      say(`${host.name}: copying the executable of ${from.name}`)
      await withTemporaryDirectory(async (directory) => {
        await ssh.download(EXECUTABLE, join(directory, 'debros'), sha256)
        await this.#install(machine, join(directory, 'debros'), secret)
      })
    }
    say(`${host.name}: joining`)
    await machine.service('enable', '--now')
    await this.#untilCaughtUp(machine)
    this.#hosts.push(host)
  }

  async #start(hosts: readonly Host[], changed: readonly Host[]): Promise<void> {
    const machines = hosts.map((host) => this.#init.fleet.machine(host))
    const switching = machines.filter(({ host }) => changed.includes(host))
    for (const machine of switching) await this.#stage(machine)
    await this.#orRollBack(switching, async () => {
      for (const machine of machines)
        await (switching.includes(machine) ? machine.switch() : machine.service('enable', '--now'))
      for (const machine of machines) await this.#untilCaughtUp(machine)
    })
  }

  async #stage(machine: Machine): Promise<void> {
    const { executables, upgrades } = this.#init
    const { host } = machine
    const { arch, executable, files: before } = await machine.examine()
    const local = upgrades ? executables.require(arch) : undefined
    const files = this.#init.keepsFiles ? before : nodeFilesOf(this.#wanted, host)
    await machine.stage(files, local?.sha256 === executable ? undefined : local?.path)
    if (bucketIn(files) !== '' && bucketIn(files) !== bucketIn(before)) await this.#tryBucket(machine)
    if (settingsIn(before)[OWN_ADDRESS] !== settingsIn(files)[OWN_ADDRESS]) this.#moved.add(host.name)
  }

  /** Before the staged files are installed, so that a mistake does not end working backups. */
  async #tryBucket(machine: Machine): Promise<void> {
    const { restore, backup } = this.#wanted
    const { clusterId, ancestors = [] } = (this.#hosts.length > 0 && this.#init.cluster?.hosts[0].node) || {}
    const owner = await machine.tryStagedBucket()
    if (
      owner === null ||
      [clusterId, ...ancestors, restore?.stage === 'taken over' && restore.owner].includes(owner)
    )
      return
    throw stepFailed(
      `${backup} has the backups of another cluster. Use another folder, or --restore on empty machines to bring that one back.`,
    )
  }

  async #orRollBack(machines: readonly Machine[], change: () => Promise<void>): Promise<void> {
    try {
      await change()
    } catch (error) {
      const outcomes = machines.map((machine) =>
        machine.rollBack().then(
          () => `${machine.host.name} has its earlier executable and settings again.`,
          (cause: unknown) => `${machine.host.name} still has the new files: ${errorMessage(cause)}`,
        ),
      )
      throw stepFailed([errorMessage(error), ...(await Promise.all(outcomes))].join('\n'))
    }
    for (const machine of machines) await machine.settle()
  }

  async #restartAll(hosts: readonly Host[], hasDowntime: boolean): Promise<void> {
    const left = hosts.map((host) => this.#init.fleet.machine(host))
    while (left.length > 0) {
      const { machine: leader } = await this.serving()
      const [machine] = left.splice(
        Math.max(
          0,
          left.findIndex((one) => one !== leader),
        ),
        1,
      ) as [Machine] // not empty
      const { name } = machine.host
      await this.#stage(machine)
      const before = await this.#untilSpare(name, hasDowntime)
      this.#init.say(`${name}: restarting`)
      const apps = before.find((one) => one.machine === machine)?.running.readyApps ?? []
      await this.#orRollBack([machine], async () => {
        await machine.switch()
        await this.#untilCaughtUp(machine, apps)
      })
    }
  }

  /** Waits until the voters other than this one are a majority that has caught up, and is connected. */
  #untilSpare(name: string, hasDowntime: boolean) {
    return this.#until(`without ${name}, the other nodes may lack a majority`, async (obstacles) => {
      const all = await this.#inspectAll(obstacles)
      const leader = all.find(({ running }) => running.isLeader)
      const voters = leader?.node.members.filter(({ votes }) => votes).map(({ id }) => id) ?? []
      const others = all.filter(({ machine: { host } }) => host.name !== name && voters.includes(host.name))
      const isSpare = 2 * others.length > voters.length && leader?.running.canStop.includes(name)
      return isSpare || (hasDowntime && leader && others.length === voters.length - 1) ? all : undefined
    })
  }

  /** Waits until the node votes, and serves these apps. */
  async #untilCaughtUp(machine: Machine, apps: readonly string[] = []): Promise<void> {
    const { name } = machine.host
    const restarts = await machine.restarts()
    try {
      await this.#until(
        `${name} is not ready${apps.length > 0 ? ', or does not serve its apps' : ''}${this.#moved.has(name) ? ', or is not at its new address' : ''}`,
        async (obstacles) => {
          const node = await machine.inspect(apps)
          const { running, members } = node
          if (!running?.isCaughtUp) obstacles.push(`${name}: ${whyNotServing(node)}`)
          const own = members.find(({ id }) => id === name)
          if (running?.isCaughtUp && own?.votes === false)
            obstacles.push(`${name} has no vote; if it was demoted, run ".promote ${name}" in the shell`)
          // The cluster takes a new address only if it leads to this node.
          const isFound = !this.#moved.has(name) || own?.address === peerAddressOf(machine.host)
          if (running?.isCaughtUp && own?.votes && isFound && running.readyApps.length === apps.length)
            return true
          if ((await machine.restarts()) - restarts >= CRASHES_MAX)
            throw stepFailed(`${name} ends at every start`)
          return undefined
        },
      )
    } catch (error) {
      throw stepFailed(
        `${errorMessage(error)}\nIts log ends with:\n${await machine.lastLog().catch(errorMessage)}`,
      )
    }
  }

  async #remove(name: string): Promise<void> {
    const { fleet, leaving, say } = this.#init
    const host = leaving.find((one) => one.name === name)
    const own = host && fleet.machine(host)
    const { node } = await this.serving()
    await own?.service('disable')
    // A node that restarts would rejoin. But one of two voters must run until its removal is committed.
    if (node.members.some(({ id }) => id === name)) {
      const voters = node.members.filter(({ votes }) => votes).length
      if (2 * (await this.#inspectAll()).length > voters) await own?.service('stop')
      const { machine } = await this.serving() // the leader may just have stopped
      const { code, output } = await machine.debros('cluster', 'remove', name)
      if (code !== 0) throw stepFailed(`could not remove ${name}:\n${output}`)
    }
    await own?.service('stop')
    say(
      own
        ? `${name}: removed. Its service is disabled, and its data and the cluster secret are still on ${own.host.ssh}.`
        : `${name}: removed, but its machine could not be reached. If it starts again, it can rejoin, until you rotate the cluster secret (docs/operating/leaks.md).`,
    )
  }

  async #restore(): Promise<void> {
    const { apps, keepsData, say } = this.#init
    const { restore } = this.#wanted
    if (restore === undefined) return
    const { machine } = await this.serving()
    if (restore.stage === 'begun' && !keepsData) {
      say('Restoring the data')
      await machine.restore({ name: machine.host.name, restore: { ...restore, stage: 'restored' } })
    }
    await this.recordRestore({ stage: 'restored' })
    for (const app of apps) {
      const isActive = await machine.ask<boolean>(`activate ${app}`, ['activate', app])
      say(isActive ? `${app} is live again.` : `The backup has no deployment of ${app}.`)
    }
    await this.recordRestore({ stage: 'finished' })
  }

  async recordRestore(change: Partial<RestoreRecord>): Promise<void> {
    const restore = this.#wanted.restore && { ...this.#wanted.restore, ...change }
    this.#wanted = { ...this.#wanted, restore }
    for (const host of this.#hosts)
      await this.#init.fleet.machine(host).writeRecord({ name: host.name, restore })
  }

  get wanted(): Wanted {
    return this.#wanted
  }

  /** Waits until the bucket's catalog has the whole log so far, which takes an update of it once nodes have joined. */
  async proveUpload(): Promise<void> {
    const [, lastIndex] = (await this.serving()).node.position
    let problem = ''
    const isUploaded = async (): Promise<true | undefined> => {
      const { machine, node, running } = await this.serving()
      const archive = await machine.ask<ArchiveReport>('read the bucket', ['archive']).catch(errorMessage)
      problem = running.backupProblem ?? (typeof archive === 'string' ? archive : '')
      if (problem !== '' || typeof archive === 'string' || running.isArchiveUntried) return undefined
      // The leader may be a machine that the file lacks.
      if (!running.isLeader && node.members.length <= this.#hosts.length) return undefined
      return (archive.clusters.at(-1) === node.clusterId && archive.newestIndex >= lastIndex) || undefined
    }
    await this.#until(
      'the cluster runs, but its backup is missing or behind',
      isUploaded,
      UPLOAD_WAIT_MS,
    ).catch((error: unknown) => {
      throw stepFailed(
        `${errorMessage(error)}: ${problem}\nCheck "backup" and its credentials, and run this command again.`,
      )
    })
  }

  /** The timelines with writes that the cluster has lost. Call it after `proveUpload`. */
  async stranded(): Promise<readonly number[]> {
    return (await this.serving()).running.stranded ?? []
  }

  /** Without `timelines`, it gives up the one that the nodes strand as they start. */
  async #giveUp(timelines: readonly number[] | undefined): Promise<void> {
    if (timelines === undefined && backsUp(this.#wanted)) await this.proveUpload()
    const ids = timelines ?? (await this.stranded()).slice(-1)
    const { machine } = await this.serving()
    for (const id of ids) {
      await machine.ask('give up a timeline', ['give-up', `${id}`])
      this.#init.say(`Gave up timeline ${id}.`)
    }
    const isDone = async (): Promise<true | undefined> =>
      (await this.stranded()).every((id) => !ids.includes(id)) || undefined
    await this.#until('the leader still keeps a stranded timeline', isDone, UPLOAD_WAIT_MS)
  }

  /** `look` may list what stands in the way. The error has the last list. */
  async #until<T>(
    failure: string,
    look: (obstacles: string[]) => Promise<T | undefined>,
    waitMs = Infinity,
  ): Promise<T> {
    const timeoutMs = Math.min(waitMs, this.#init.timeoutMs)
    const untilMs = performance.now() + timeoutMs
    for (;;) {
      const obstacles: string[] = []
      const found = await look(obstacles)
      if (found !== undefined) return found
      if (performance.now() > untilMs)
        throw stepFailed([`after ${formatDuration(timeoutMs)}, ${failure}`, ...obstacles].join('\n  '))
      await sleep(POLL_MS)
    }
  }
}

function whyNotServing({ problem, running }: NodeReport): string {
  if (problem !== undefined) return problem
  if (running?.whyNotReady) return `its node is not ready: ${running.whyNotReady}`
  return running === undefined
    ? 'its node is stopped, or still starting'
    : 'its node has no leader, or has not caught up'
}

/** A rotation may have been under way. Its secret still opens backups, but as `next:` it would block deployments. */
function withoutNext(text: string): string {
  const { current, next, previous } = parseSecrets(text)
  return formatSecrets({ current, next: undefined, previous: next ? [next, ...previous] : previous })
}
