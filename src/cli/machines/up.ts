/** One run of `debros cluster up`: examine, plan, ask, act, and report. */
import { hasErrorCode } from '../../base/index.ts'
import { parseAppSite } from '../../node/config/index.ts'
import { confirm } from '../confirm.ts'
import { CLUSTER_FILE } from '../connect/tunnel.ts'
import { deployKeyFile } from '../deploy/saved-by-up.ts'
import { type Io, paint } from '../io.ts'
import { formatTable } from '../terminal/table.ts'
import { bucketCredentials, isSameDestination } from './backup-url.ts'
import type { ClusterFile, ClusterSpec, Host } from './cluster-file.ts'
import { upRefused } from './errors.ts'
import type { Executables } from './executables.ts'
import type { Fleet } from './fleet.ts'
import { PORTS } from './layout.ts'
import type { Machine } from './machine.ts'
import { backsUp, changesIn, nodeFilesOf, OWN_ADDRESS, settingsIn, type Wanted } from './node-files.ts'
import {
  clusterOf,
  type Difference,
  type Found,
  type FoundCluster,
  isRecordedCluster,
  type MemberHost,
  type Plan,
  type PlanStep,
  plan,
  type Request,
} from './plan.ts'
import { brokenLinks, dnsWarnings, obstaclesOf } from './preflight.ts'
import { SavedSecrets } from './saved-secrets.ts'
import { Steps } from './steps.ts'
import { checkUpgrade } from './upgrade-check.ts'

interface UpInit extends Pick<Request, 'intent' | 'remove'> {
  readonly io: Io
  readonly file: ClusterFile
  readonly hosts: readonly Host[]
  /** The names under which SSH reaches the hosts, which may be their only public addresses. */
  readonly sshHosts: readonly string[]
  readonly fleet: Fleet
  readonly executables: Executables
  readonly secrets: SavedSecrets
  /** Whether a new secret would be lost with this computer. */
  readonly losesSecret: boolean
  readonly upgrade: boolean
  readonly takeOver: boolean
  readonly keepsData: boolean
  readonly yes: boolean
  readonly dryRun: boolean
  readonly timeoutMs: number
}

export class Up {
  readonly #init: UpInit
  readonly #spec: ClusterSpec
  readonly #apps: readonly string[]
  #hasLock = false

  constructor(init: UpInit) {
    this.#init = init
    this.#spec = init.file.spec
    this.#apps = [...new Set(this.#spec.apps.flatMap((app) => parseAppSite(app)?.namespace ?? []))]
  }

  /** Resolves with whether the machines match the file. */
  async run(): Promise<boolean> {
    const { io, hosts, fleet, dryRun, upgrade } = this.#init
    await fleet.connect(hosts)
    this.#hasLock = dryRun || (await fleet.lock(hosts))
    let pass = await this.#pass({ isFirst: true })
    if (dryRun) return pass.problems.length === 0
    // A joiner gets the members' version first, and a restored cluster starts without backups.
    const isTakenOver = await this.#takeOver(pass.steps)
    if (isTakenOver || (upgrade && pass.hasJoined)) pass = await this.#pass({ isFirst: false })
    await this.#report(pass.steps)
    if (this.#init.intent === 'restore') await pass.steps.recordRestore({ isReported: true })
    for (const problem of pass.problems) io.error(`Not done: ${problem}`)
    return pass.problems.length === 0
  }

  async #pass({ isFirst }: { readonly isFirst: boolean }) {
    const { io, file, hosts, fleet, intent, executables, secrets, upgrade, timeoutMs, dryRun } = this.#init
    const { recorded, backup } = file.spec
    const found = await fleet.examine(hosts)
    const request = { intent, recordedId: recorded.cluster, remove: isFirst ? this.#init.remove : [] }
    if (isFirst) io.out(`${formatTable(['NAME', 'SSH', 'PEER ADDRESS', 'STATE'], found.map(describeHost))}\n`)
    const cluster = clusterOf(found, request)
    let wanted: Wanted | undefined
    const want = (): Wanted => (wanted ??= this.#wanted(cluster))
    const planned = plan(found, request, (member) => this.#differenceOf(want(), member))
    if (isFirst && upgrade && cluster !== undefined) await this.#checkUpgrade(found, cluster)
    const leaving = await this.#leaving(cluster, request.remove)
    await this.#check(found, planned.steps, cluster)
    const restores =
      cluster === undefined && intent === 'restore'
        ? { from: backup ?? '', replaces: recorded.cluster }
        : undefined
    const steps = new Steps({
      ...{ fleet, cluster, executables, secrets, leaving, restores, timeoutMs, wanted: want() },
      ...{
        apps: this.#apps,
        upgrades: upgrade,
        keepsData: this.#init.keepsData,
        say: (text) => io.out(text),
      },
      onBootstrapped: (id) => this.#record({ ...recorded, cluster: id }),
    })
    if (isFirst) await this.#propose(planned, cluster)
    if (dryRun) for (const problem of planned.problems) io.error(`Would not be done: ${problem}`)
    else {
      // Without the old id, a run that is killed before it has recorded the new one can continue.
      if (planned.steps.length > 0)
        this.#record(cluster === undefined && !restores ? { hosts: recorded.hosts } : recorded)
      for (const step of planned.steps) await steps.run(step)
    }
    return {
      steps,
      problems: planned.problems,
      hasJoined: cluster !== undefined && planned.steps.some((step) => step.do === 'join'),
    }
  }

  async #checkUpgrade(found: readonly Found[], cluster: FoundCluster): Promise<void> {
    const { fleet, remove } = this.#init
    const asked = cluster.hosts.map(
      async ({ host }) => [host.name, await fleet.machine(host).installed()] as const,
    )
    checkUpgrade(found, cluster, new Map(await Promise.all(asked)), remove)
  }

  #wanted(cluster: FoundCluster | undefined): Wanted {
    const { hosts, io } = this.#init
    const members = cluster?.hosts ?? []
    const installed = members.map(({ facts: { files } }) => ({
      variables: files['node.env'],
      google: files['google.json'],
    }))
    return {
      ...this.#spec,
      hosts,
      credentials: bucketCredentials(this.#spec.backup, installed, io.env),
      ownVariables: new Map(members.map(({ host, facts }) => [host.name, facts.files['node.env']])),
      restore: cluster?.restore,
    }
  }

  #differenceOf(wanted: Wanted, { host, facts }: MemberHost): Difference {
    const { upgrade, executables } = this.#init
    const files = nodeFilesOf(wanted, host)
    const isOlder = upgrade && executables.require(facts.arch).sha256 !== facts.executable
    const restart = [...(isOlder ? ['the executable'] : []), ...changesIn(facts.files, files)]
    return { restart, files: facts.files['node.yaml'] !== files['node.yaml'] }
  }

  /** The reachable machines of the members to remove. A destination may by now lead to another machine. */
  async #leaving(cluster: FoundCluster | undefined, names: readonly string[]): Promise<Host[]> {
    const { hosts } = this.#spec.recorded
    const unknown = names.find((name) => !(name in hosts) && !cluster?.members.some(({ id }) => id === name))
    if (unknown !== undefined) throw upRefused(`there is no member named ${unknown}.`)
    const found = await this.#examineRecorded(names)
    return found.flatMap((one) =>
      one.kind === 'member' &&
      one.facts.record?.name === one.host.name &&
      [cluster?.id, ...(cluster?.hosts[0].node.ancestors ?? [])].includes(one.node.clusterId)
        ? one.host
        : [],
    )
  }

  /** Examines those recorded hosts that the file no longer lists. */
  async #examineRecorded(names: readonly string[]): Promise<Found[]> {
    const { fleet, hosts } = this.#init
    const others = Object.entries(this.#spec.recorded.hosts)
      .filter(([name, ssh]) => names.includes(name) && !hosts.some((host) => host.ssh === ssh))
      .map(([name, ssh]) => ({ name, ssh, address: '' }))
    await fleet.connect(others)
    return await fleet.examine(others)
  }

  /** Throws if the steps cannot succeed. */
  async #check(
    found: readonly Found[],
    steps: readonly PlanStep[],
    cluster: FoundCluster | undefined,
  ): Promise<void> {
    const { fleet, executables, hosts } = this.#init
    if (steps.length > 0 && !this.#hasLock)
      throw upRefused('changes need SSH access to most hosts, so that no other run can interfere.')
    if (cluster === undefined) await this.#checkFirst()
    const empty = found.filter((one) => one.kind === 'empty')
    const reachable = hosts.filter((host) => fleet.isReachable(host))
    const isNew = (host: Host): boolean =>
      empty.some((one) => one.host === host) ||
      cluster?.hosts.some(
        (one) => one.host === host && settingsIn(one.facts.files)[OWN_ADDRESS] !== host.address,
      ) === true
    const checks = reachable.map(async (host) => {
      const machine = fleet.machine(host)
      const facts = empty.find((one) => one.host === host)?.facts
      const others = reachable.filter((other) => other !== host && (isNew(host) || isNew(other)))
      return [
        ...(facts ? await obstaclesOf(machine, facts, this.#apps.length > 0) : []),
        ...(others.length > 0 ? await brokenLinks(machine, others) : []),
      ]
    })
    const obstacles = (await Promise.all(checks)).flat()
    if (obstacles.length > 0) throw upRefused(`the machines are not ready:\n  ${obstacles.join('\n  ')}`)
    for (const { facts } of empty)
      if (!cluster?.hosts.some((one) => one.facts.arch === facts.arch)) executables.require(facts.arch)
  }

  /** Throws unless a cluster may be started. */
  async #checkFirst(): Promise<void> {
    const { intent, secrets, losesSecret } = this.#init
    const { recorded, backup } = this.#spec
    const others = await this.#examineRecorded(Object.keys(recorded.hosts))
    const old = others.find(
      (one) =>
        one.kind === 'unreadable' || (one.kind === 'member' && isRecordedCluster(one, recorded.cluster)),
    )
    if (old !== undefined)
      throw upRefused(
        `${old.host.ssh} still has this file's cluster, which may have newer data than any backup. Put it back into "hosts". ` +
          'For a drill or a second cluster, use another --file.',
      )
    if (intent === 'new' && recorded.cluster !== undefined && backup !== undefined)
      throw upRefused(
        `the file is that of the cluster ${recorded.cluster}, which has backups. To bring it back: debros cluster up --restore\n` +
          'To start without its data, delete "recorded" from the file, and name another folder as "backup".',
      )
    if (intent === 'new' && losesSecret)
      throw upRefused(
        'in CI, name a lasting place for the cluster secret with --secret-file. Without it, no backup can be restored.',
      )
    if (intent === 'restore' && backup === undefined)
      throw upRefused('--restore needs the backup destination: "backup" in the file, or --backup.')
    if (intent === 'restore' && !secrets.read())
      throw upRefused(`--restore needs the old cluster's secret in ${secrets.path}, or in --secret-file.`)
  }

  async #notes(steps: readonly PlanStep[], cluster: FoundCluster | undefined): Promise<string[]> {
    const { hosts, sshHosts, upgrade } = this.#init
    const commits = new Set(cluster?.hosts.map(({ node }) => node.commit))
    const installs = steps.some((step) => step.do === 'bootstrap' || step.do === 'join')
    const web = this.#apps.length > 0 ? `, and ${PORTS.web.join(' and ')} to everyone` : ''
    const installed = cluster && settingsIn(cluster.hosts[0].facts.files)
    const dropped = [installed?.['gateway.apps'] ?? []]
      .flat()
      .filter((app) => !this.#spec.apps.includes(String(app)))
    return [
      ...dropped.map((app) => `The file lacks the app ${app}, so that will no longer be served.`),
      ...(installed?.['database.auto_backup_file'] && this.#spec.backup === undefined
        ? ['The file has no "backup", so backups will stop.']
        : []),
      ...(commits.size > 1 && !upgrade
        ? ['The members run different versions. To finish the upgrade: debros cluster up --upgrade']
        : []),
      ...(installs
        ? [
            `The firewall is left alone. Open TCP port ${PORTS.peers} between the machines${web}. Client libraries use ${PORTS.clients}.`,
          ]
        : []),
      ...(installs && hosts.length === 2 ? ['Two machines survive no failure. Three survive one.'] : []),
      ...(await dnsWarnings(this.#spec.apps, [...sshHosts, ...hosts.map(({ address }) => address)])),
    ]
  }

  async #propose({ steps, notes, problems }: Plan, cluster: FoundCluster | undefined): Promise<void> {
    const { io, yes, dryRun, takeOver, intent } = this.#init
    const lines = steps.map(describeStep)
    if (
      takeOver &&
      (cluster ? cluster.restore : intent === 'restore') &&
      cluster?.restore?.stage !== 'taken over'
    )
      lines.push('Take over the backup destination, and restart the nodes one at a time with backups on.')
    if (lines.length > 0) io.out(`Plan:\n${lines.map((line, i) => `  ${i + 1}. ${line}`).join('\n')}`)
    else io.out(problems.length > 0 ? 'Nothing can be done now.' : 'Nothing to do.')
    for (const note of [...notes, ...(await this.#notes(steps, cluster))])
      io.out(`${paint(io, 'yellow', 'Note:')} ${note}`)
    if (lines.length > 0 && !yes && !dryRun) await confirm(io, 'Continue?', {})
  }

  /** Asks separately, even with `--yes`, so that a drill cannot overwrite the backups of the real cluster. */
  async #takeOver(steps: Steps): Promise<boolean> {
    const { io, intent, takeOver } = this.#init
    const { restore, backup } = steps.wanted
    if (restore?.stage !== 'finished' || (!takeOver && intent !== 'restore')) return false
    if (!isSameDestination(restore.from, backup)) return true
    const question = `Take over ${backup}? Do this only if the old cluster is gone for good, because it could no longer back up there.`
    try {
      if (!takeOver) await confirm(io, question, {})
    } catch (error) {
      if (hasErrorCode(error, 'NOT_CONFIRMED')) return false
      throw error
    }
    await steps.recordRestore({ stage: 'taken over' })
    return true
  }

  async #report(steps: Steps): Promise<void> {
    const { io, hosts, file, remove } = this.#init
    const { machine, node, running } = await steps.serving()
    const listed = {
      ...this.#spec.recorded.hosts,
      ...Object.fromEntries(hosts.map(({ name, ssh }) => [name, ssh])),
    }
    const members = Object.entries(listed).filter(
      ([name]) => !remove.includes(name) && node.members.some(({ id }) => id === name),
    )
    this.#record({ cluster: node.clusterId, commit: node.commit, hosts: Object.fromEntries(members) })
    const { wanted } = steps
    const saved = await this.#saveSecrets(machine, wanted)
    if (backsUp(wanted)) await steps.proveUpload()
    const findings = (await machine.debros('doctor')).output
    io.out(`\n${(await machine.debros('cluster', 'nodes')).output}\n${findings}\n`)
    if (findings.includes('--adv-addr'))
      io.out(`Instead of --adv-addr, set the host's "address" in ${file.path}.`)
    if (backsUp(wanted)) io.out(`Backups go to ${wanted.backup}, and the bucket has the latest writes.`)
    else if (wanted.backup === undefined)
      io.out('There are no backups. Add "backup: s3://BUCKET/FOLDER" to the file.')
    else
      io.out(
        'Backups are off, because the destination belongs to the old cluster. Unless this is a drill: debros cluster up --take-over',
      )
    if (!running.isFinalized)
      io.out(
        'When all nodes run well, finalize the upgrade. It then cannot be undone: debros cluster exec -- cluster finalize',
      )
    const site = parseAppSite(this.#spec.apps[0] ?? '')
    if (this.#init.intent !== 'new' || site === undefined) return
    const keyFile = saved.keyFileOf(site.namespace)
    const isFound = file.path === CLUSTER_FILE && keyFile === deployKeyFile(site.namespace)
    io.out(`Next: debros deploy${isFound ? '' : ` --url ${site.url} --key-file ${keyFile}`}`)
  }

  async #saveSecrets(machine: Machine, { restore }: Wanted): Promise<SavedSecrets> {
    const { io, file, intent } = this.#init
    // A drill is given the real cluster's file, which may since have a newer secret.
    const isDrill = restore !== undefined && restore.stage !== 'taken over'
    const secrets = isDrill ? new SavedSecrets(file.path, undefined) : this.#init.secrets
    const before = secrets.read()
    const aside = secrets.save(await machine.readSecret())
    for (const app of this.#apps) {
      // A new app is not hosted until all nodes have restarted.
      const generation = await machine
        .ask<number>('get a deploy key', ['generation', app])
        .catch(() => undefined)
      if (generation !== undefined) secrets.saveDeployKey(app, generation)
    }
    if (aside !== undefined) io.out(`The earlier secret is now in ${aside}.`)
    const advice = `The cluster secret is in ${secrets.path}. Keep a copy elsewhere: without it, no backup can be restored.`
    if (intent === 'new' || (before !== secrets.read() && !isDrill)) io.out(paint(io, 'bold', advice))
    return secrets
  }

  #record(recorded: ClusterSpec['recorded']): void {
    this.#init.file.set('recorded', recorded)
    this.#init.file.save()
  }
}

function describeHost(found: Found): string[] {
  const { name, ssh, address } = found.host
  if (found.kind !== 'member')
    return [name, ssh, address, found.kind === 'foreign' ? 'installed otherwise' : found.kind]
  const { running, commit } = found.node
  const state = !running
    ? 'stopped'
    : !running.isCaughtUp
      ? 'not ready'
      : running.isLeader
        ? 'leader'
        : 'follower'
  return [name, ssh, address, `${state}, commit ${commit}`]
}

function describeStep(step: PlanStep): string {
  const names = (hosts: readonly Host[]): string => hosts.map(({ name }) => name).join(', ')
  switch (step.do) {
    case 'bootstrap':
      return `Install ${step.host.name}, and start a new cluster on it.`
    case 'start':
      return `Start ${names(step.hosts)}${step.changed.length > 0 ? `, with new files on ${names(step.changed)}` : ''}.`
    case 'set aside':
      return `Stop ${step.host.name}, and move its data aside. It is from before the recovery, and may have writes that the cluster lacks.`
    case 'join':
      return `Install ${step.host.name} with the members' version, and join it.`
    case 'remove':
      return `Disable the service of ${step.name}, and remove it from the cluster.`
    case 'restore':
      return 'Restore the backup unless that is done, without replacing any data, and activate the apps.'
    case 'update files':
      return `Update the join addresses of ${step.host.name}, without a restart.`
    case 'restart': {
      const downtime = step.hasDowntime
        ? ' With fewer than three machines, the cluster is unavailable during each restart.'
        : ''
      return `Restart ${names(step.hosts)} one at a time, the leader last.${downtime}${step.changes.map((one) => `\n       ${one}`).join('')}`
    }
  }
}
