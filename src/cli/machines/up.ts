/** One run of `debros cluster up`: examine, plan, ask, act, and report. */
import { errorMessage, hasErrorCode, NEWEST_LEVEL } from '../../base/index.ts'
import { parseAppSite } from '../../node/config/index.ts'
import { readBuildInfo } from '../build-info.ts'
import { confirm } from '../confirm.ts'
import { CLUSTER_FILE } from '../connect/tunnel.ts'
import { deployKeyFile } from '../deploy/saved-by-up.ts'
import { type Io, paint } from '../io.ts'
import { bucketCredentials, isSameDestination } from './backup-url.ts'
import type { ClusterFile, ClusterSpec, Host } from './cluster-file.ts'
import { backupPlaceOn, namespacesOf, strandedAdvice } from './comparisons.ts'
import { describeHosts, describeStep } from './descriptions.ts'
import { upRefused } from './errors.ts'
import type { Executables } from './executables.ts'
import { fetchSecrets } from './fetch-secrets.ts'
import type { Fleet } from './fleet.ts'
import { PORTS } from './layout.ts'
import {
  awaitsTakeOver,
  backsUp,
  changesIn,
  nodeFilesOf,
  OWN_ADDRESS,
  settingsIn,
  type Wanted,
} from './node-files.ts'
import { clusterOf, type Difference, type Plan, type PlanStep, plan } from './plan.ts'
import { brokenLinks, dnsWarnings, obstaclesOf } from './preflight.ts'
import type { ArchiveReport } from './reports.ts'
import type { SavedSecrets } from './saved-secrets.ts'
import type { Consent, Found, FoundArchive, FoundCluster, MemberHost, Request } from './situation.ts'
import { Steps } from './steps.ts'
import { checkAlerts, checkMetrics, describeBackups } from './summary.ts'
import { checkDirection, checkUpgrade } from './upgrade-check.ts'
import { givenVariables, METRICS_PASSWORD, OFF, variablesIn } from './variables.ts'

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
  readonly downgrade: boolean
  /** Restart every node with the files that it has. */
  readonly onlyRestarts: boolean
  readonly consent: Consent
  /** See `RestoreRecord`. */
  readonly at: string | undefined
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
    this.#apps = namespacesOf(this.#spec.apps)
  }

  /** Resolves with whether the machines match the file. */
  async run(): Promise<boolean> {
    const { io, hosts, fleet, dryRun, upgrade } = this.#init
    await fleet.connect(hosts)
    this.#hasLock = dryRun || (await fleet.lock(hosts))
    let pass = await this.#pass({ isFirst: true })
    if (dryRun) return pass.problems.length === 0 && !pass.hasSteps
    if (this.#init.onlyRestarts) return true
    // A joiner gets the members' version first, and a restored cluster starts without backups.
    const isTakenOver = await this.#takeOver(pass.steps)
    if (isTakenOver || (upgrade && pass.hasJoined)) pass = await this.#pass({ isFirst: false })
    // First, because they may explain why a check below fails.
    for (const problem of pass.problems) io.error(`Not done: ${problem}`)
    await this.#report(pass.steps)
    // Nodes that this run has started may only now have compared with the bucket.
    const stranded = (await pass.steps.stranded()).map(strandedAdvice)
    for (const problem of stranded) if (!pass.problems.includes(problem)) io.error(`Not done: ${problem}`)
    if (pass.problems.length === 0) await checkMetrics(fleet, pass.steps.wanted)
    if (this.#init.intent === 'restore') await pass.steps.recordRestore({ isReported: true })
    // The restore itself may be a drill. Any later run must not pass for a cluster without backups.
    const hasBackups = this.#init.intent === 'restore' || !awaitsTakeOver(pass.steps.wanted)
    return pass.problems.length + stranded.length === 0 && hasBackups
  }

  async #pass({ isFirst }: { readonly isFirst: boolean }) {
    const { io, file, hosts, fleet, intent, executables, secrets, upgrade, timeoutMs, dryRun } = this.#init
    const { onlyRestarts, consent, at, yes } = this.#init
    const { recorded, backup } = file.spec
    const found = await fleet.examine(hosts)
    if (isFirst) io.out(describeHosts(found))
    const existing = clusterOf(found, { recordedId: recorded.cluster })
    const mayStartAnew = existing === undefined || intent === 'restore'
    const request: Request = {
      ...{ intent, consent, recordedId: recorded.cluster, remove: isFirst ? this.#init.remove : [] },
      wanted: onlyRestarts ? undefined : this.#spec,
      archive: await this.#archiveOf(existing),
      unlisted: mayStartAnew ? await this.#examineRecorded(Object.keys(recorded.hosts)) : [],
    }
    const ipv6Hosts = await this.#ipv6Hosts(found)
    let wanted: Wanted | undefined
    const want = (): Wanted => (wanted ??= this.#wanted(existing, ipv6Hosts))
    const planned = plan(found, request, (member) =>
      onlyRestarts ? { restart: ['as requested'], files: false } : this.#differenceOf(want(), member),
    )
    const cluster = planned.steps.some((step) => step.do === 'bootstrap') ? undefined : existing
    if (onlyRestarts && (planned.problems.length > 0 || planned.steps.some((step) => step.do !== 'restart')))
      throw upRefused(
        [
          ...planned.problems,
          'A restart needs every node to be ready. Repair the cluster first: debros cluster up',
        ].join('\n'),
      )
    if (cluster !== undefined && at !== undefined && at !== cluster.restore?.at)
      throw upRefused(
        `the restore has begun with ${cluster.restore?.at ?? 'the newest state'}. Finish it without --at, or use empty machines.`,
      )
    if (isFirst && upgrade && cluster !== undefined) await this.#checkUpgrade(found, cluster)
    const leaving = await this.#leaving(cluster, request.remove)
    await this.#check(found, planned.steps, cluster)
    const restores =
      cluster === undefined && intent === 'restore'
        ? { from: backup ?? '', at, replaces: recorded.cluster }
        : undefined
    const steps = new Steps({
      ...{ fleet, cluster, executables, secrets, leaving, restores, timeoutMs, wanted: want() },
      ...{
        apps: this.#apps,
        upgrades: upgrade,
        keepsFiles: onlyRestarts,
        keepsData: this.#init.keepsData,
        say: (text) => io.out(text),
        confirm: async (question) => (yes ? undefined : await confirm(io, question, {})),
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
      hasSteps: planned.steps.length > 0 || this.#takesOver(cluster),
      hasJoined: cluster !== undefined && planned.steps.some((step) => step.do === 'join'),
    }
  }

  async #checkUpgrade(found: readonly Found[], cluster: FoundCluster): Promise<void> {
    const { io, fleet, remove, executables, downgrade } = this.#init
    const asked = cluster.hosts.map(
      async ({ host }) => [host.name, await fleet.machine(host).installed()] as const,
    )
    const installed = new Map(await Promise.all(asked))
    checkUpgrade(found, cluster, installed, remove)
    const outdated = cluster.hosts.filter(
      ({ facts }) => executables.require(facts.arch).sha256 !== facts.executable,
    )
    for (const [arch, { host, node }] of new Map(outdated.map((one) => [one.facts.arch, one]))) {
      const { path } = executables.require(arch)
      const offered =
        path === process.execPath
          ? { ...readBuildInfo(), feature_level: NEWEST_LEVEL }
          : await fleet.machine(host).buildOf(path)
      io.out(
        `Installed: ${installed.get(host.name)?.version}, commit ${node.commit}. To install: ${offered.version}, commit ${offered.commit}.`,
      )
      checkDirection(offered, installed, downgrade)
    }
  }

  async #archiveOf(cluster: FoundCluster | undefined): Promise<FoundArchive> {
    if (cluster === undefined || cluster.hosts[0].node.running?.isCaughtUp) return undefined
    let archive: FoundArchive
    for (const { host } of cluster.hosts.filter((one) => backupPlaceOn(one) !== undefined)) {
      archive = await this.#init.fleet
        .machine(host)
        .ask<ArchiveReport>('read the bucket', ['archive'])
        .catch((error: unknown) => ({ why: errorMessage(error) }))
      if ('clusters' in archive) break
    }
    return archive
  }

  /** A member that listens on IPv6 keeps doing so, because a name may fail to resolve for a moment. */
  async #ipv6Hosts(found: readonly Found[]): Promise<string[]> {
    const asked = found.map(async (one) => {
      if (one.kind !== 'member' && one.kind !== 'empty') return []
      const listens = `${settingsIn(one.facts.files)['node.listen_addresses']}`.includes('/ip6/')
      // Cloud images resolve their own name to 127.0.1.1, so ask another machine if there is one.
      const { host } = found.find((other) => other !== one && 'facts' in other) ?? one
      const isIpv6 = listens || (await this.#init.fleet.machine(host).findsOnlyIpv6(one.host.address))
      return isIpv6 ? one.host.name : []
    })
    return (await Promise.all(asked)).flat()
  }

  #wanted(cluster: FoundCluster | undefined, ipv6Hosts: readonly string[]): Wanted {
    const { hosts, io, onlyRestarts } = this.#init
    const members = cluster?.hosts ?? []
    const installed = members.map(({ facts: { files } }) => ({
      variables: files['node.env'],
      google: files['google.json'],
    }))
    const variables = givenVariables(io.env)
    const password =
      variables[METRICS_PASSWORD] ?? variablesIn(installed[0]?.variables ?? '')[METRICS_PASSWORD]
    if (!onlyRestarts && (password ?? OFF) === OFF && hosts.some(({ metrics }) => metrics))
      throw upRefused(
        `"metrics" needs a password for Prometheus. Set ${METRICS_PASSWORD}, and run this command again.`,
      )
    return {
      ...this.#spec,
      ...{ hosts, variables, ipv6Hosts },
      credentials: bucketCredentials(onlyRestarts ? undefined : this.#spec.backup, installed, io.env),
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
    if (cluster === undefined) this.#checkFirst()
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
    for (const { facts } of cluster ? empty : found.filter((one) => 'facts' in one))
      if (!cluster?.hosts.some((one) => one.facts.arch === facts.arch)) executables.require(facts.arch)
  }

  /** Throws unless a cluster may be started. */
  #checkFirst(): void {
    const { intent, secrets, losesSecret } = this.#init
    const { recorded, backup } = this.#spec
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
    return [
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

  #takesOver(cluster: FoundCluster | undefined): boolean {
    const { takeOver, intent } = this.#init
    const isRestored = cluster ? cluster.restore !== undefined : intent === 'restore'
    return takeOver && isRestored && cluster?.restore?.stage !== 'taken over'
  }

  async #propose({ steps, notes, problems }: Plan, cluster: FoundCluster | undefined): Promise<void> {
    const { io, yes, dryRun } = this.#init
    const lines = steps.map(describeStep)
    if (this.#takesOver(cluster))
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
    const { secrets, intent } = this.#init
    const saved = await fetchSecrets(machine, {
      io,
      file,
      secrets,
      apps: this.#apps,
      restore: wanted.restore,
      isNew: intent === 'new',
    })
    if (backsUp(wanted)) await steps.proveUpload()
    const findings = (await machine.debros('doctor')).output
    io.out(`\n${(await machine.debros('cluster', 'nodes')).output}\n${findings}\n`)
    if (findings.includes('--adv-addr'))
      io.out(`Instead of --adv-addr, set the host's "address" in ${file.path}.`)
    io.out(describeBackups(wanted))
    await checkAlerts(machine, wanted, io)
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

  #record(recorded: ClusterSpec['recorded']): void {
    this.#init.file.set('recorded', recorded)
    this.#init.file.save()
  }
}
