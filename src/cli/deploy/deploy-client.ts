/** Calls the deploy API of a gateway. */

import dns from 'node:dns'
import { existsSync, statSync } from 'node:fs'
import type { LookupFunction } from 'node:net'
import { json } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { checkNamespace, DebrosError, errorMessage } from '../../base/index.ts'
import {
  type DeployCalls,
  type DeployProgress,
  deployFailed,
  deployKeyOf,
  PROGRESS_TYPE,
} from '../../deploy/format/index.ts'
import { isNotTls } from '../connect/connection-errors.ts'
import { listeningSockets } from '../connect/listening-sockets.ts'
import { checkEncrypted } from '../connect/plain-http.ts'
import { suggestedCommand, suggestFor } from '../connect/suggested-command.ts'
import { HttpClient } from '../http/client.ts'
import type { Io } from '../io.ts'
import { readGivenText } from '../option-values.ts'
import { formatFlags } from '../shell-quoting.ts'
import { devPortsOf, type Project, readProject } from './project.ts'
import { deployKeyFile, originsInClusterFile } from './saved-by-up.ts'

const DEV_SECRET = 'data/dev/cluster.secret'
const RETRY_MS = 1_000
/** Long enough to start a version on all nodes. A call that reports progress has this long for each report. */
const CALL_MS = 300_000
const READ_MS = 20_000
/** Stands for a server without TLS. Like other client errors, it is not retried. */
const MISDIRECTED = 421
/** Calls that are not idempotent: a retry could roll back twice, or undo somebody else's change. */
const NOT_RETRIED: ReadonlySet<keyof DeployCalls> = new Set([
  'deploy',
  'run',
  'rollback',
  'activate',
  'secret',
  'secrets',
  'renew',
])

const RELEASE_UNKNOWN =
  ' The release script may have done some or all of its work. Only another deploy runs it again.'

const RUN_UNKNOWN = ' The script may have done some or all of its work, and may still run.'

export interface DeployTarget {
  readonly url?: string
  readonly namespace?: string
  readonly keyFile?: string
  readonly dev?: boolean
  readonly allowHttp?: boolean
  readonly timeout: number
}

type OnProgress = (progress: DeployProgress) => void

export class DeployClient {
  readonly project: Project = readProject()
  readonly url: string
  readonly #key: string
  readonly #timeoutMs: number
  readonly #io: Io
  readonly #isDev: boolean
  #http = new HttpClient()
  #failures = 0

  constructor({ url, namespace, keyFile, dev, allowHttp, timeout }: DeployTarget, io: Io) {
    // The URL in debros.json is that of its own app, which may be on another cluster.
    const isOtherApp = namespace !== undefined && namespace !== this.project.namespace
    if (isOtherApp) this.project = { ...this.project, namespace: checkNamespace(namespace), url: undefined }
    const { project } = this
    this.#timeoutMs = timeout
    this.#io = io
    this.#isDev = dev === true
    if (dev) {
      if (!existsSync(DEV_SECRET))
        throw deployFailed('this project has no development cluster yet; run "npm run dev"')
      // Only this project's cluster accepts the deploy key. But another user who has the port must not get it, because it
      // runs code as the developer.
      const { gatewayPort, httpPort, p2pPort } = devPortsOf(project)
      this.url = `http://127.0.0.1:${gatewayPort}`
      suggestFor({
        api: ['--api', `127.0.0.1:${httpPort}`],
        client: ['--peers', `127.0.0.1:${p2pPort}`],
        deploy: ['--dev'],
      })
      this.#key = deployKeyOf(readGivenText(DEV_SECRET).trim(), project.namespace, 1)
      const owners = [statSync(DEV_SECRET).uid, process.geteuid?.() ?? 0]
      this.#http = new HttpClient({
        onlySockets: (port) => owners.flatMap((uid) => listeningSockets(uid, port)),
      })
      return
    }
    const origins = originsInClusterFile(project.namespace)
    const given = url ?? (io.env.DEBROS_URL || project.url || origins[0])
    const parsed = given && URL.parse(given.includes('://') ? given : `https://${given}`)
    if (!parsed)
      throw deployFailed(
        isOtherApp
          ? `give the URL of ${namespace} with --url or DEBROS_URL`
          : 'give the URL of the app with --url, DEBROS_URL or "url" in debros.json, or use --dev',
      )
    if (!allowHttp) checkEncrypted(parsed, 'the deploy key')
    // Browsers and curl take these names for loopback, but many resolvers do not.
    if (parsed.protocol === 'http:' && parsed.hostname.endsWith('.localhost')) parsed.hostname = 'localhost'
    this.url = parsed.origin + parsed.pathname.replace(/\/$/, '')
    const isInClusterFile = origins.includes(parsed.origin)
    const deploy = formatFlags({
      '--url': Boolean(url ?? io.env.DEBROS_URL) && this.url,
      '--namespace': isOtherApp && namespace,
      '--key-file': keyFile,
      '--allow-http': allowHttp,
    })
    suggestFor(
      isInClusterFile
        ? { prefixOf: (how) => `debros cluster ${how} --`, api: [], client: [], deploy }
        : { client: formatFlags({ '--url': this.url, '--allow-http': allowHttp }), deploy },
    )
    const saved = deployKeyFile(project.namespace)
    // The user has not chosen this key, so a mistyped URL must not get it.
    const usesSaved = !io.env.DEBROS_DEPLOY_KEY && isInClusterFile && existsSync(saved)
    const file = keyFile ?? (usesSaved ? saved : undefined)
    this.#key = (file === undefined ? (io.env.DEBROS_DEPLOY_KEY ?? '') : readGivenText(file)).trim()
    if (!/^dk_\w+$/.test(this.#key))
      throw deployFailed(
        `give a deploy key with DEBROS_DEPLOY_KEY or --key-file. On a node's machine, "debros deploy key ${project.namespace}" prints it`,
      )
  }

  /** Calls the deploy API. Retries while the cluster is unavailable, for example before it has its first certificate. */
  async call<Name extends keyof DeployCalls>(
    name: Name,
    request: DeployCalls[Name][0],
    onProgress?: OnProgress,
  ): Promise<DeployCalls[Name][1]> {
    if (NOT_RETRIED.has(name)) await this.call('list', {})
    const untilMs = performance.now() + this.#timeoutMs
    for (let attempt = 1; ; attempt++) {
      const { status, body } = await this.#postToHost(name, request, onProgress)
      if (status === 200) return body
      const message = body.error ?? `${this.url} responded with status ${status}`
      if (status === 404) throw deployFailed(`${this.url} hosts no apps; start its nodes with --app`)
      if (status < 500 && body.outcome !== 'unknown') throw deployFailed(message)
      if (NOT_RETRIED.has(name) && body.outcome !== 'not-applied')
        throw new DebrosError(
          'DEPLOY_FAILED',
          `${message}\nThe outcome is unknown; check "${suggestedCommand('deploy list')}".${name === 'run' ? RUN_UNKNOWN : name === 'deploy' && this.project.release ? RELEASE_UNKNOWN : ''}`,
          { outcome: 'unknown' },
        )
      if (performance.now() > untilMs) throw deployFailed(message)
      if (attempt === 3) this.#io.error(`Retrying: ${message}`)
      this.#useNextAddress()
      await sleep(RETRY_MS)
    }
  }

  /** A node that is cut off or misconfigured still accepts connections, so Node would not try another by itself. */
  #useNextAddress(): void {
    if (!this.#isDev) this.#http = new HttpClient({ lookup: lookupFrom(++this.#failures) })
  }

  /** Passes over nodes without TLS, apps (404) or this app (401). They have done nothing, so any call may repeat. */
  async #postToHost(name: string, request: object, onProgress?: OnProgress) {
    const isRejection = ({ status }: { status: number }): boolean => [401, 404, MISDIRECTED].includes(status)
    let response = await this.#post(name, request, onProgress)
    if (!isRejection(response)) return response
    const addresses = await countAddresses(new URL(this.url).hostname)
    for (let tried = 0; addresses > 1 && tried < addresses && isRejection(response); tried++) {
      this.#useNextAddress()
      const next = await this.#post(name, request, onProgress)
      if (next.status !== 404) response = next // a 401 says more
    }
    return response
  }

  async #post(name: string, request: object, onProgress?: OnProgress) {
    const silence = new AbortController()
    const timeoutMs = name === 'logs' || name === 'list' ? READ_MS : CALL_MS
    using timer = setTimeout(
      () => silence.abort(new Error(`no response in ${timeoutMs / 1_000} seconds`)),
      timeoutMs,
    )
    try {
      const url = new URL(`${this.url}/v1/deploy/${this.project.namespace}/${name}`)
      const { status, headers, body } = await this.#http.send(url, {
        method: 'POST',
        headers: { authorization: `Bearer ${this.#key}`, ...(onProgress && { accept: PROGRESS_TYPE }) },
        body: request instanceof Uint8Array ? request : JSON.stringify(request),
        dialsAlone: true,
        signal: silence.signal,
      })
      if (headers['content-type'] === PROGRESS_TYPE) {
        for await (const { result, ...progress } of progressIn(body)) {
          if (result !== undefined) return { status: result.status, body: Object(result.body) }
          timer.refresh()
          onProgress?.(progress)
        }
        throw new Error('the response ended early')
      }
      const document = json(body)
      return { status, body: Object(await (status === 200 ? document : document.catch(() => ({})))) }
    } catch (error) {
      if (isNotTls(error)) {
        const advice = `If it serves plain HTTP, use --url ${this.url.replace('https:', 'http:')}`
        return { status: MISDIRECTED, body: { error: `${this.url} does not speak TLS. ${advice}` } }
      }
      return {
        status: 503,
        body: { error: `cannot reach ${this.url}: ${errorMessage(Object(error).cause ?? error)}` },
      }
    }
  }
}

async function* progressIn(body: AsyncIterable<Buffer>): AsyncGenerator<DeployProgress> {
  const decoder = new TextDecoder()
  let rest = ''
  for await (const chunk of body) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split('\n')
    rest = lines.pop() ?? ''
    for (const line of lines) yield JSON.parse(line)
  }
}

function countAddresses(host: string): Promise<number> {
  return new Promise((resolve) =>
    dns.lookup(host, { all: true }, (error, found) => resolve(error ? 0 : found.length)),
  )
}

/** Starts with the name's nth address. They are sorted, because resolvers may rotate them too. */
function lookupFrom(n: number): LookupFunction {
  return (host, options, done) =>
    dns.lookup(host, { ...options, all: true }, (error, found = []) => {
      const sorted = found.toSorted((a, b) => a.address.localeCompare(b.address))
      const rotated = [...sorted.splice(n % sorted.length), ...sorted]
      if (options.all) done(error, rotated)
      else done(error, rotated[0]?.address ?? '', rotated[0]?.family)
    })
}
