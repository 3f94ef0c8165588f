import type { Socket } from 'node:net'
import type { AppHealth, IssuedKey, KeyInit } from '../api/index.ts'
import { type ResolvedProvider, resolveProviders } from '../auth/index.ts'
import { pause } from '../base/system/index.ts'
import { AppLog } from './app-log.ts'
import { APP_START_MS, AppProcess, type AppProcessInit } from './app-process.ts'
import type { AppCertificates } from './certificates/certificates.ts'
import { AppContents } from './contents.ts'
import {
  type CodeTree,
  type Content,
  databaseVariables,
  deployFailed,
  type Manifest,
} from './format/index.ts'
import { healthOf } from './health.ts'
import type { StartApp } from './process/index.ts'
import { processCountOf } from './process-count.ts'
import { RecentResponses, type ResponseCounts } from './recent-responses.ts'
import { AppRecords } from './records.ts'
import { AppRelease } from './release.ts'
import type { PreparedState, RunningApp } from './running-app.ts'
import { BACKGROUND_MS } from './supervisor.ts'
import type { AppSite, AppState, HostingNode } from './types.ts'

const NO_STATE: AppState = { generation: 1, versions: [], secrets: {} }
/** A version that is never switched to is stopped after this time: the first node's start, then the others'. */
const PREPARED_MS = 8 * APP_START_MS
/** A stopping node's wait for background work. Its other steps need the rest of a 60-second grace period. */
export const STOPPING_MS = 15_000
const READY_POLL_MS = 200
const PROCESSES_KEPT = 3
const KEYS_BYTES_MAX = 256 * 1024

interface SpawnInit extends Pick<AppProcessInit, 'code' | 'log' | 'signal' | 'keepsOutput'> {
  readonly manifest: Manifest
  readonly secrets: AppState['secrets']
  readonly role: Pick<StartApp, 'args' | 'servesRequests' | 'hasSchedules' | 'isScript'>
  /** Collects the kinds of requests on the process's database socket. */
  readonly socketUses?: Set<string>
  /** @default the key that the app's processes on this node share */
  readonly apiKey?: string
}

/** What the node's apps share. */
interface AppHost {
  readonly certificates: AppCertificates
  readonly apps: number
  readonly ioWorkers: number
  /** Called when `live` or its running processes have changed. */
  readonly onChange: () => void
}

export class HostedApp implements RunningApp {
  readonly node: HostingNode
  readonly site: AppSite
  readonly records: AppRecords
  readonly contents: AppContents
  readonly certificates: AppCertificates
  readonly log: AppLog
  readonly #host: AppHost
  /** All running releases, including draining ones. */
  readonly #releases = new Set<AppRelease>()
  readonly #responses = new RecentResponses()
  #live: { readonly id: string; readonly release: AppRelease } | undefined
  #prepared: { readonly id: string; readonly release: AppRelease; readonly untilMs: number } | undefined
  #key: IssuedKey | undefined
  #issuing: Promise<IssuedKey> | undefined
  #provider = ''
  #syncing: Promise<unknown> = Promise.resolve()
  #revocations = 0
  #isLoaded = false
  #isStopped = false

  constructor(node: HostingNode, site: AppSite, host: AppHost) {
    this.#host = host
    this.certificates = host.certificates
    this.node = node
    this.site = site
    this.records = new AppRecords(node, site.namespace)
    this.contents = new AppContents(node.deployments, site.namespace, node.dataDirectory)
    this.log = new AppLog(node.selfId)
  }

  get state(): AppState {
    return this.records.get<AppState>('state').value ?? NO_STATE
  }

  get live(): AppRelease | undefined {
    return this.#live?.release
  }

  /** Those that may have requests in flight. */
  get releases(): AppRelease[] {
    return [...new Set([this.live ?? [], ...this.#releases].flat())]
  }

  /** Whether this node has read the app's state since it started. */
  get isLoaded(): boolean {
    return this.#isLoaded
  }

  /** Whether a deployment was restored, and nothing runs, or what runs lacks the secrets of the restored data. */
  get awaitsActivation(): boolean {
    const { version, value: restored } = this.records.get<AppState>('restored')
    const { current, secrets, activatedRestore } = this.state
    if (restored === undefined || activatedRestore === version) return false
    const needed = restored.restoredSecrets ?? restored.secrets
    const generated = this.live?.manifest.generatedSecrets ?? []
    return current === undefined || generated.some((name) => !secrets[name]?.endsWith(needed[name] ?? ''))
  }

  /** How often the server code's API key was revoked. */
  get revocations(): number {
    return this.#revocations
  }

  get hasSecret(): boolean {
    return this.node.secretWatch.hasSecret
  }

  get health(): AppHealth {
    return healthOf(this)
  }

  /** This node's responses of the last five minutes. */
  get recentResponses(): ResponseCounts {
    return this.#responses.counts
  }

  countResponse(status: number): void {
    // Visits before the first deployment must not make it look degraded.
    if (this.state.current !== undefined) this.#responses.add(status)
  }

  get isDeleted(): boolean {
    return this.node.namespaceChanges.deletedMs(this.site.namespace) !== undefined
  }

  /** Issues an API key for the app. Throws if the namespace is deleted, because issuing a key would reopen it. */
  async issueKey(init: KeyInit): Promise<IssuedKey> {
    const { namespace } = this.site
    if (this.isDeleted)
      throw deployFailed(`the namespace ${namespace} was deleted; "debros key issue" reopens it`)
    return await this.node.identity.issue(init, { namespace })
  }

  /** The response to the pending ACME challenge of this host, if it has this token. */
  challengeResponse(host: string, token: string): string | undefined {
    const { value } = this.records.get<string>(`challenge ${host}`)
    return value?.startsWith(`${token}.`) ? value : undefined
  }

  /** The prepared version, which other nodes may already be serving. */
  get upcoming(): AppRelease | undefined {
    return this.#prepared?.release
  }

  /** Resolves once this node has caught up with the cluster, and serves the app's latest committed state. */
  async catchUp(): Promise<void> {
    await this.node.catchUp.applied({ timeoutMs: 10_000 })
    await this.sync()
  }

  /** Brings the running app up to date with the log entries that this node has applied. */
  sync(): Promise<void> {
    const done = this.#syncing.then(async () => {
      await this.#sync()
      this.#isLoaded = true
    })
    this.#syncing = done.catch(() => {}) // the caller gets the error
    return done
  }

  async #sync(): Promise<void> {
    await this.records.refresh()
    const { state } = this
    const content = this.isDeleted || !this.hasSecret ? undefined : currentManifestOf(state)
    if (this.isDeleted) this.#key = undefined
    if (content === undefined) {
      if (this.live !== undefined) this.#host.onChange()
      void this.live?.stop()
      this.contents.dropUnpacked()
      this.#live = undefined
      return
    }
    const isRevoked = this.#key !== undefined && 'ended' in this.node.identity.validity(this.#key.id)
    if (idOf(state) === this.#live?.id && !isRevoked) return
    const manifest = await this.contents.manifest(content)
    if (isRevoked) {
      this.#revocations++
      this.#key = undefined
      this.dropPrepared()
    }
    const prepared = this.#prepared?.id === idOf(state) ? this.#prepared : undefined
    if (prepared !== undefined) this.#prepared = undefined
    // Stop old idle releases, so that rapid deployments, such as one per save in development, do not pile up processes.
    this.#stopIdle([...this.#releases].slice(0, -PROCESSES_KEPT))
    void this.live?.drain()
    this.contents.dropUnpacked()
    this.#live = prepared ?? { id: idOf(state), release: this.#start(manifest, state) }
    this.#host.onChange()
    let provider: ResolvedProvider | undefined
    try {
      provider = this.#providerOf(manifest)
    } finally {
      this.#useProvider(provider) // even if the new provider is invalid, the old one must be removed
    }
    this.node.logger.info({ app: this.site.namespace, version: state.current }, 'serving a deployment')
  }

  /**
   * Starts the version of an uncommitted state alongside the live version. Rejects with the server code's error if it
   * fails to start.
   */
  async prepare(state: PreparedState): Promise<void> {
    await this.catchUp()
    const content = currentManifestOf(state)
    if (content === undefined || idOf(state) === this.#live?.id) return
    const manifest = await this.contents.manifest(content)
    await this.#checkMayRun(manifest)
    this.dropPrepared()
    const release = this.#start(manifest, state)
    this.#prepared = { id: idOf(state), release, untilMs: performance.now() + PREPARED_MS }
    try {
      await release.process()
      if (state.isNewDeployment) await release.check(this.site.url)
      await release.untilStarted()
    } catch (error) {
      if (this.#prepared?.release !== release) throw deployFailed('another deployment has begun')
      this.dropPrepared()
      throw error
    }
  }

  async startScript(init: Omit<SpawnInit, 'role'>): Promise<AppProcess> {
    await this.#checkMayRun(init.manifest)
    return await this.#spawn({ ...init, role: scriptRole(init.code) })
  }

  async #checkMayRun(manifest: Manifest): Promise<void> {
    this.#providerOf(manifest)
    // Code that is deployed with a leaked key could read the secret that is to replace it.
    await this.node.secretWatch.check({ rereads: true })
    if (this.node.secretWatch.isRotating)
      throw deployFailed(
        'this node has a "next:" secret; first run "debros cluster rotate-secret", or remove it',
      )
  }

  dropPrepared({ onlyExpired = false } = {}): void {
    if (onlyExpired && performance.now() < (this.#prepared?.untilMs ?? 0)) return
    void this.#prepared?.release.stop()
    this.#prepared = undefined
  }

  #stopIdle(releases: readonly AppRelease[]): void {
    for (const old of releases)
      if (old !== this.live && old.load.inFlight === 0)
        void old.finishWork(BACKGROUND_MS).then(() => old.stop())
  }

  #start(manifest: Manifest, { secrets }: AppState): AppRelease {
    if (this.#isStopped) throw deployFailed('the node is stopping')
    const { server, scheduler, schedules, worker } = manifest
    const { log } = this
    const processes = processCountOf(manifest, this.#host.apps)
    // Memory is planned for two sets of processes: the live one, and this.
    if (processes > 1) this.#stopIdle([...this.#releases].filter((one) => one !== this.upcoming))
    const spawnerOf = (code: CodeTree | undefined, role: SpawnInit['role']) =>
      code &&
      ((signal: AbortSignal) =>
        this.#spawn({ manifest, secrets, code, role, log, signal, socketUses: release.socketUses }))
    const code = server ? { entry: 'server.mjs', files: { 'server.mjs': server }, links: {} } : manifest.code
    const args = manifest.code && (manifest.code.args ?? [])
    const release: AppRelease = new AppRelease({
      manifest,
      spawn: spawnerOf(code, {
        args,
        servesRequests: true,
        hasSchedules: !scheduler && schedules.length > 0,
      }),
      spawnScheduler: spawnerOf(scheduler ?? code, {
        args: undefined,
        servesRequests: false,
        hasSchedules: true,
      }),
      spawnWorker: worker && spawnerOf(worker, scriptRole(worker)),
      log,
      processes,
      ioWorkers: this.#host.ioWorkers,
      onChange: this.#host.onChange,
    })
    this.#releases.add(release)
    void release.ended.then(() => this.#releases.delete(release))
    return release
  }

  async #spawn(init: SpawnInit): Promise<AppProcess> {
    const { manifest, secrets, code, role, log, signal, socketUses, keepsOutput } = init
    const { site, node, contents } = this
    const { memoryMiB, databaseSocket = true, childProcesses = false } = manifest
    // Its API key needs a quorum.
    while (!node.cluster.ready && (await pause(READY_POLL_MS, signal)));
    signal.throwIfAborted()
    const [url, apiKey] = [node.localGatewayUrl, init.apiKey ?? (await this.#apiKey())]
    const variables = url ? databaseVariables({ url, apiKey, namespace: site.namespace }, secrets) : {}
    const hasLibsql = Object.keys(code.files).some((path) => path.includes('@libsql/client/'))
    const hasSocket = databaseSocket && node.serveAppSocket !== undefined
    const database = url ? { url, hasSocket, hasLibsql } : undefined
    const peers = node.multiaddrs.filter((address) => !/\/wss?\b/.test(address))
    const start = {
      ...site,
      ...role,
      peers,
      secrets,
      memoryMiB,
      port: code.port,
      apiKey,
      variables,
      database,
    }
    const onSocket = (socket: Socket) => node.serveAppSocket?.(socket, (kind) => socketUses?.add(kind))
    return await AppProcess.start({
      start,
      code,
      childProcesses,
      contents,
      log,
      onSocket,
      signal,
      keepsOutput,
      ioWorkers: this.#host.ioWorkers,
    })
  }

  async #apiKey(): Promise<string> {
    if (this.#key === undefined) {
      this.#issuing ??= this.#replaceKey().finally(() => {
        this.#issuing = undefined
      })
      this.#key = await this.#issuing
    }
    return this.#key.text
  }

  /**
   * Issues a new API key for the app, and revokes the key from the node's previous run. The old key cannot be reused,
   * because it was never stored.
   */
  async #replaceKey(): Promise<IssuedKey> {
    const name = keyNameOf(this.node.selfId)
    await this.#revokeKeys((other) => other === name)
    return await this.issueKey({ name })
  }

  /** Revokes the API keys of server code on nodes that were removed, or lost before a restore. */
  async revokeDepartedKeys(): Promise<void> {
    const isMembers = (name: string): boolean =>
      this.node.consensus.config.members.some(({ id }) => keyNameOf(id) === name)
    if (!this.isDeleted) await this.#revokeKeys((name) => name.startsWith(keyNameOf('')) && !isMembers(name))
  }

  async #revokeKeys(matches: (name: string) => boolean): Promise<void> {
    const { identity } = this.node
    const options = { namespace: this.site.namespace }
    for (const key of await identity.list(options))
      if (matches(key.name) && 'key' in identity.validity(key.id)) await identity.revoke(key.id, options)
  }

  /** Resolves the manifest's login provider, if any. Throws if the provider is invalid. */
  #providerOf({ login }: Manifest): ResolvedProvider | undefined {
    if (login === undefined) return undefined
    const { namespace, url } = this.site
    const own = login.issuer === undefined && { issuer: url, audience: url }
    const keys = String(login.jwks_uri).startsWith('/') && { jwks_uri: url + login.jwks_uri }
    const [provider] = resolveProviders(
      JSON.stringify([{ name: namespace.toLowerCase(), ...own, ...login, ...keys, namespace }]),
    )
    if (provider && !this.node.endUsers.mayDeploy(provider))
      throw deployFailed(
        `another login provider is called "${provider.name}"; set "login.name" in debros.json`,
      )
    return provider
  }

  #useProvider(provider: ResolvedProvider | undefined): void {
    const text = JSON.stringify(provider) ?? ''
    if (text === this.#provider) return
    this.#provider = text
    const isOwn = provider?.jwks_uri?.startsWith(`${this.site.url}/`)
    this.node.endUsers.deploy(
      this.site.namespace,
      provider,
      isOwn ? (...call) => this.#fetchKeys(...call) : undefined,
    )
    this.node.identity.providerChanged(this.site.namespace)
  }

  /**
   * Fetches the login provider's signing keys over the app's private socket, so that signing in depends neither on DNS
   * nor on another node.
   */
  async #fetchKeys(url: string, signal: AbortSignal): Promise<Record<string, unknown>> {
    const process = await this.live?.process()
    if (process === undefined) throw new Error('the app has no server code')
    const response = await process.get(url, signal)
    const decoder = new TextDecoder()
    let text = ''
    for await (const part of response.body) {
      text += decoder.decode(part, { stream: true })
      if (text.length > KEYS_BYTES_MAX) throw new Error(`the response of ${url} exceeds 256 KiB`)
    }
    if (response.statusCode === 200) return Object(JSON.parse(text))
    throw new Error(`${url} responded with status ${response.statusCode}`)
  }

  /** Waits for `waitUntil` work. Call it after the last request, while the node still serves its clients. */
  async finishWork(): Promise<void> {
    const finished = await Promise.all([...this.#releases].map((release) => release.finishWork(STOPPING_MS)))
    if (finished.includes(false))
      this.node.logger.warn(
        { app: this.site.namespace },
        "stopping before the app's background work has finished",
      )
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.contents.dropUnpacked()
    await Promise.all([...this.#releases].map((release) => release.stop()))
  }
}

export function currentManifestOf({ versions, current }: AppState): Content | undefined {
  return versions.find(({ number }) => number === current)?.manifest
}

/** Identifies a state's version, manifest and secrets. States with the same id share a process. */
function idOf(state: AppState): string {
  return JSON.stringify([state.current, currentManifestOf(state), state.secrets])
}

function scriptRole({ args = [] }: CodeTree): SpawnInit['role'] {
  return { args, servesRequests: false, hasSchedules: false, isScript: true }
}

function keyNameOf(nodeId: string): string {
  return `server code on ${nodeId.slice(-80)}`
}
