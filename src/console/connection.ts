/**
 * Makes calls to the node. If it dies, the page fails over to the next member. An interrupted call is retried with the
 * same id, so a write is applied once.
 */

import { AttemptFailure, Failover, randomRequestId } from '../base/index.ts'
import type { Failure, Session } from '../server/console/index.ts'
import { MemberWindows } from './member-windows.ts'

/** Timeout after which a node is considered dead. For `slow` calls, it applies to the probes instead. */
const QUICK_MS = 8_000
const PROBE_PAUSE_MS = 2_000
/** A stream that is silent for this long is considered dead. Healthy streams send data at least every five seconds. */
const SILENT_MS = 12_000
const ROUNDS = { count: 12, pauseMs: 400 }
const LEADERLESS_RETRIES = 5
/** The pause between refreshes of the members. It starts short, because a new node may not be ready yet, and doubles. */
const REFRESH_MS = { first: 500, most: 30_000 }
const SILENT = 'CALL_TIMEOUT'
/** The code of errors that come from the HTTP layer rather than from a service. */
const UNREADABLE = 'REQUEST_INVALID'
/** Calls that change no data, so their outcome is never unknown, even if a response is lost. */
const READS = new Set(
  'access app app-logs archive backup challenge changes dry-run export health key-get keys log-in query refresh requests restore-point rules session subscribe topics'.split(
    ' ',
  ),
)

export interface Member {
  readonly id: string
  readonly url: string
}

export class CallFailed extends Error {
  override name = 'CallFailed'
  readonly code: string
  readonly outcome: Failure['outcome']

  constructor({ error, code, outcome }: Omit<Failure, 'retryable'>) {
    super(error)
    this.code = code
    this.outcome = outcome
  }
}

/** Whether a write may have taken effect, although its call failed. */
export function mayBeApplied(error: unknown): boolean {
  return error instanceof CallFailed && error.outcome !== 'not-applied'
}

interface CallOptions {
  readonly signal?: AbortSignal | undefined
  /** Lets the call take any time, as long as its node responds to probes. @default false */
  readonly slow?: boolean
  /** Disables retries, for calls that are not idempotent. @default false */
  readonly once?: boolean
}

type Fields = Readonly<Record<string, string>>

class NodeLost extends Error {}

export class Connection {
  /** The credential for the `Authorization` header, or undefined if nobody is logged in. */
  credential: string | undefined
  /** The refresh token of a wallet login, whose access token expires after a few minutes. */
  refresh: string | undefined
  /** Called when the credential has changed. */
  onRenewed: () => void = () => {}
  namespace = ''
  /** Chooses the member to call, starting with the one that served the page. */
  readonly failover = new Failover<Member>([{ id: '', url: servedFrom(location) }])
  readonly #windows = new MemberWindows(this.member.url)
  #renewing: Promise<void> | undefined
  #refreshTimer: ReturnType<typeof setTimeout> | undefined

  get member(): Member {
    return this.failover.current
  }

  /** Takes the list of members from a session that the current member has described. */
  async learn({ node, nodes }: Session): Promise<void> {
    const { member } = this
    const others = nodes.filter((one) => one.id !== node && one.url !== member.url)
    this.failover.nodes = [member.id === node ? member : { id: node, url: member.url }, ...others]
    await this.#windows.allow(others.map(({ url }) => url))
    // A member accepts the page's origin only if it knows the address of the node that served the page, which it can
    // learn only while that node is alive. Each call makes it refresh its addresses, which it loses on restart.
    await Promise.allSettled(others.map((one) => this.callAt(one, 'session')))
  }

  /** Learns of members that have joined or left, after a pause and then periodically. */
  watchMembers(pauseMs = REFRESH_MS.first): void {
    clearTimeout(this.#refreshTimer)
    this.#refreshTimer = setTimeout(async () => {
      this.watchMembers(Math.min(2 * pauseMs, REFRESH_MS.most))
      const { member } = this
      const session = await this.callAt<Session>(member, 'session').catch(() => undefined)
      if (session !== undefined && member === this.member) await this.learn(session)
    }, pauseMs)
  }

  stopWatchingMembers(): void {
    clearTimeout(this.#refreshTimer)
  }

  /** All members, starting with the one currently in use. */
  get members(): readonly Member[] {
    const { member } = this
    return [member, ...this.failover.nodes.filter((one) => one !== member)]
  }

  /** Calls the given member, without failover. */
  async callAt<Answer>(
    member: Member,
    name: string,
    body: object = {},
    signal?: AbortSignal,
  ): Promise<Answer> {
    const limit = joined(signal, AbortSignal.timeout(QUICK_MS))
    const response = await this.#post(member, name, JSON.stringify(body), this.#newCall(), limit)
    return (await response.json()) as Answer
  }

  /** Uploads a file and reports the progress, which `fetch` cannot do. Not retried at another node. */
  async upload(
    name: string,
    content: Blob,
    progress: (bytes: number) => void,
    signal: AbortSignal,
  ): Promise<unknown> {
    // Make a cheap call first, which triggers a failover if the current node does not respond.
    await this.call('session', {}, { signal })
    return await new Promise((resolve, reject) => {
      const request = new (this.#windows.for(this.member.url).XMLHttpRequest)()
      request.open('POST', `${this.member.url}/console/api/${name}`)
      for (const [header, value] of Object.entries(
        this.#headers(this.#newCall(), 'application/octet-stream'),
      ))
        request.setRequestHeader(header, value)
      request.upload.onprogress = ({ loaded }) => progress(loaded)
      request.onload = () => {
        if (request.status === 200) resolve(JSON.parse(request.responseText))
        else reject(new CallFailed(failureIn(request.responseText, request.status)))
      }
      request.onerror = () =>
        reject(new CallFailed({ error: 'the connection was lost', code: SILENT, outcome: 'unknown' }))
      signal.addEventListener('abort', () => {
        request.abort()
        reject(signal.reason)
      })
      request.send(content)
    })
  }

  async call<Answer>(name: string, body: object = {}, options: CallOptions = {}): Promise<Answer> {
    const text = await this.#send(name, JSON.stringify(body), options, (response) => response.text())
    try {
      return JSON.parse(text) as Answer
    } catch (error) {
      if (READS.has(name)) throw error
      throw new CallFailed({ error: 'the connection was lost', code: SILENT, outcome: 'unknown' })
    }
  }

  /** Returns a streaming response. There is no failover mid-stream: the reader is responsible for resuming. */
  async open(name: string, body: object | Blob = {}, signal?: AbortSignal): Promise<Response> {
    const sent = body instanceof Blob ? body : JSON.stringify(body)
    return await this.#send(name, sent, { signal, slow: true }, async (response) => response)
  }

  /**
   * Yields a stream's items as they arrive. Throws if the node dies. A hidden tab may close its stream to free a
   * connection for other tabs. In that case, this throws `StreamReleased` once the tab is visible again.
   */
  async *subscribe<Item>(name: string, body: object, signal: AbortSignal): AsyncGenerator<Item> {
    const given = new AbortController()
    const end = announceStream(() => given.abort(new StreamReleased()))
    try {
      yield* this.#items<Item>(name, body, AbortSignal.any([signal, given.signal]))
    } catch (error) {
      if (given.signal.aborted) await untilShown(signal)
      throw given.signal.aborted ? given.signal.reason : error
    } finally {
      end()
    }
  }

  async *#items<Item>(name: string, body: object, signal: AbortSignal): AsyncGenerator<Item> {
    const response = await this.open(name, body, signal)
    const reader = (response.body as ReadableStream<Uint8Array>).getReader()
    const decoder = new TextDecoder()
    let rest = ''
    try {
      for (;;) {
        const { done, value } = await within(reader.read(), SILENT_MS)
        if (done) return
        const parts = (rest + decoder.decode(value, { stream: true })).split('\n')
        rest = parts.pop() ?? ''
        for (const part of parts) if (part !== '') yield JSON.parse(part) as Item
      }
    } finally {
      reader.cancel().catch(() => {})
    }
  }

  async #send<Result>(
    name: string,
    body: string | Blob,
    { signal, slow = false, once = false }: CallOptions,
    read: (response: Response) => Promise<Result>,
  ): Promise<Result> {
    const call = this.#newCall()
    let timeouts = 0
    let leaderless = 0
    return await this.failover.send({
      kind: READS.has(name) ? 'read' : once ? 'unkeyed-write' : 'keyed-write',
      rounds: ROUNDS,
      attempt: async (member) => {
        signal?.throwIfAborted()
        const probes = slow ? this.#probe(member) : undefined
        const silence = probes?.silence ?? AbortSignal.timeout(QUICK_MS)
        try {
          return await read(await this.#post(member, name, body, call, joined(signal, silence)))
        } catch (cause) {
          signal?.throwIfAborted()
          const outcome = 'not-applied'
          if (await this.#renewed(cause, name))
            throw new AttemptFailure('', { outcome, retryAt: 'same-node' })
          if (cause instanceof CallFailed) {
            // An election may end soon, or only this node may be cut off.
            const isLeaderless = cause.code === 'RAFT_NO_LEADER' && cause.outcome === outcome
            const mayPass = isLeaderless && ++leaderless <= LEADERLESS_RETRIES
            throw new AttemptFailure('', { outcome, retryAt: mayPass ? 'next-node' : 'nowhere', cause })
          }
          // Timeouts get only one round, because all rounds would take minutes.
          const isLast = once || (silence.aborted && ++timeouts >= this.failover.nodes.length)
          const retryAt = isLast ? 'nowhere' : 'next-node'
          if (cause instanceof NodeLost) throw new AttemptFailure(`: ${cause.message}`, { outcome, retryAt })
          // The outcome is unknown, because browsers do not report whether the request was sent.
          throw new AttemptFailure('', { outcome: 'unknown', retryAt })
        } finally {
          probes?.stop()
        }
      },
      giveUp: ({ message, cause }, isInDoubt) => {
        const outcome = isInDoubt ? 'unknown' : 'not-applied'
        if (!(cause instanceof CallFailed))
          return new CallFailed({ error: `no node responds${message}`, code: SILENT, outcome })
        if (!isInDoubt || cause.outcome !== 'not-applied') return cause
        return new CallFailed({ error: cause.message, code: cause.code, outcome: 'unknown' })
      },
    })
  }

  /** Tells a frozen node, whose connections stay open, from one that is busy with a long call. */
  #probe({ url }: Member): { readonly silence: AbortSignal; readonly stop: () => void } {
    const silent = new AbortController()
    let isStopped = false
    const probe = async (): Promise<void> => {
      // Every version serves this file, without waiting for other nodes.
      const init = { method: 'HEAD', credentials: 'omit', signal: AbortSignal.timeout(QUICK_MS) } as const
      const { fetch } = this.#windows.for(url)
      await fetch(`${url}/console/highlighter.js`, init).catch(() => {})
      if (isStopped) return
      // Only a timeout counts: a node that is shutting down refuses connections, but may still finish the call.
      if (init.signal.aborted) silent.abort()
      else timer = setTimeout(probe, PROBE_PAUSE_MS)
    }
    let timer = setTimeout(probe, PROBE_PAUSE_MS)
    const stop = (): void => {
      isStopped = true
      clearTimeout(timer)
    }
    return { silence: silent.signal, stop }
  }

  /** Refreshes the access token if its expiry caused the error. Returns whether there is a new token. */
  async #renewed(error: unknown, name: string): Promise<boolean> {
    const { refresh, namespace, credential } = this
    const isOver = error instanceof CallFailed && error.code === 'AUTH_INVALID'
    if (!isOver || refresh === undefined || name === 'refresh') return false
    this.#renewing ??= this.call<{ token: string }>('refresh', { refresh, namespace })
      .then(({ token }) => {
        this.credential = `Bearer ${token}`
        this.onRenewed()
      })
      .catch(() => {
        this.refresh = undefined
      })
      .finally(() => {
        this.#renewing = undefined
      })
    await this.#renewing
    return this.credential !== credential
  }

  /** The headers that stay the same in every attempt, even if the user switches to another namespace meanwhile. */
  #newCall(): Fields {
    return { 'idempotency-key': randomRequestId(), 'x-namespace': this.namespace }
  }

  #headers(call: Fields, type: string): Fields {
    return {
      ...call,
      'content-type': type,
      ...(this.credential !== undefined && { authorization: this.credential }),
    }
  }

  async #post(
    member: Member,
    name: string,
    body: string | Blob,
    call: Fields,
    signal?: AbortSignal,
  ): Promise<Response> {
    const response = await this.#windows.for(member.url).fetch(`${member.url}/console/api/${name}`, {
      method: 'POST',
      body,
      credentials: 'omit',
      cache: 'no-store',
      headers: this.#headers(
        call,
        typeof body === 'string' ? 'application/json' : 'application/octet-stream',
      ),
      ...(signal && { signal }),
    })
    if (response.ok) return response
    const failure = failureIn(await response.text(), response.status)
    // A 503 without a console error body means that the node is starting or stopping. It did not run the call, so fail
    // over.
    if (response.status === 503 && failure.code === UNREADABLE) throw new NodeLost(failure.error)
    throw new CallFailed(failure)
  }
}

/** The address of the server, which a proxy may serve under a path prefix. */
export function servedFrom({ origin, pathname }: Pick<Location, 'origin' | 'pathname'>): string {
  return origin + pathname.replace(/\/console\/[^/]*$/, '')
}

function failureIn(text: string, status: number): Failure {
  try {
    return JSON.parse(text) as Failure
  } catch {
    const error = text.trim() || `the node responded with status ${status}`
    // A 5xx other than 503 has an unknown outcome: a proxy may time out on a long call, such as a restore, that the
    // node still completes.
    const outcome = status >= 500 && status !== 503 ? 'unknown' : 'not-applied'
    return { error, code: UNREADABLE, outcome, retryable: status === 503 }
  }
}

function joined(a: AbortSignal | undefined, b: AbortSignal): AbortSignal {
  return a === undefined ? b : AbortSignal.any([a, b])
}

async function within<T>(work: Promise<T>, ms: number): Promise<T> {
  let timer: ReturnType<typeof setTimeout> | undefined
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error('the node stopped responding')), ms)
  })
  try {
    return await Promise.race([work, late])
  } finally {
    clearTimeout(timer)
  }
}

const OTHERS_MAX = 3
const CHANNEL = 'debros console streams'
const TAB = Math.random().toString(36)

interface Notice {
  readonly tab: string
  readonly isOpen: boolean
}

export class StreamReleased extends Error {
  override message = 'other tabs needed the connection'
}

/**
 * Browsers allow six connections per server across all tabs, and every stream occupies one. So a background tab
 * releases its stream once enough other tabs have opened streams, and resumes when it is shown again.
 *
 * Call this when a stream opens, and call the returned function when it closes. `giveUp` is called when the stream
 * should be released.
 */
function announceStream(giveUp: () => void): () => void {
  const channel = new BroadcastChannel(CHANNEL)
  /** The other browser tabs that opened a stream later than this tab did, and still have it open. */
  const later = new Set<string>()
  const check = (): void => {
    if (document.hidden && later.size >= OTHERS_MAX) giveUp()
  }
  const say = (isOpen: boolean): void => channel.postMessage({ tab: TAB, isOpen } satisfies Notice)
  const end = (): void => {
    document.removeEventListener('visibilitychange', check)
    removeEventListener('pagehide', end)
    say(false)
    channel.close()
  }
  channel.onmessage = ({ data: { tab, isOpen } }: MessageEvent<Notice>) => {
    if (isOpen) later.add(tab)
    else later.delete(tab)
    check()
  }
  document.addEventListener('visibilitychange', check)
  addEventListener('pagehide', end)
  say(true)
  return end
}

/** Resolves when the tab is shown, or the signal is aborted. */
async function untilShown(signal: AbortSignal): Promise<void> {
  while (document.hidden && !signal.aborted) {
    await new Promise((resolve) => {
      document.addEventListener('visibilitychange', resolve, { once: true, signal })
      signal.addEventListener('abort', resolve, { once: true })
    })
  }
}
