/**
 * In a thread that has connections: looks up rows itself, if the main thread has answered the same query quickly before,
 * and the caller was allowed to make it. The main thread gets all other requests.
 *
 * It only asks the main thread which version of the databases is as fresh as the read's level requires. Reads that arrive
 * before the answer to an earlier question share the next one.
 */
import type { LookupLevel, SqlResult, SqlStatement } from '../../api/index.ts'
import { DEFAULT_NAMESPACE, TransitMap } from '../../base/index.ts'
import type { FrontContext, HttpReply, HttpRequest } from '../../http/index.ts'
import type { DirectReads, QuickRead } from '../../sql/index.ts'
import { documentReply } from '../handlers/handle-database.ts'
import { plainStatement } from '../statements.ts'
import { type Target, Targets } from '../target.ts'
import type { LookupAnswer, LookupQuestion } from './lookup-messages.ts'
import { AllowedCallers, plainTarget, statementsIn } from './plain-request.ts'

const PATH = '/db/query'
/** Requests with other parameters go to the main thread. */
const PARAMETERS = new Set(['level', 'q', 'pretty', 'timings', 'associative', 'blob_array', 'raft_index'])
const LEVELS: readonly string[] = ['none', 'weak', 'linearizable'] satisfies LookupLevel[]
/** Questions about one level that are open at a time. */
const QUESTIONS_MAX = 2
/** How long reads go to the main thread after it could not name a version. */
const ELSEWHERE_MS = 100
/** How often to ask for what is needed to read. */
const OPEN_MS = 1_000

interface Level {
  /** Reads for the next question. */
  waiting: Waiting[]
  questions: number
  elsewhereUntilMs: number
}

/** Called with false if the main thread has to answer. Otherwise, the version is there during the call. */
type Waiting = (isThere: boolean) => void

type Ask = (namespace: string, statements: readonly SqlStatement[]) => Promise<readonly SqlResult[]>
type OpenReads = (ask: Ask, init: unknown) => Lookups

/** `DirectReads`. The versions come from the main thread. */
export interface Lookups extends Pick<DirectReads, 'answer' | 'answered' | 'knows'> {
  move(version: unknown): void
}

export interface LookupApplicationInit {
  readonly openReads: OpenReads
  /** `host:port` of the node, as its answers name it. */
  readonly servedBy: string
  /** Whether passwords are checked. */
  readonly authEnabled: boolean
}

export class LookupApplication {
  readonly #context: FrontContext
  readonly #init: LookupApplicationInit
  readonly #targets = new Targets()
  readonly #callers = new AllowedCallers()
  readonly #levels = new Map<LookupLevel, Level>()
  readonly #asked = new TransitMap<number, (answer: Exclude<LookupAnswer, { kind: 'open' }>) => void>()
  #reads: Lookups | undefined
  #openedMs = Number.NEGATIVE_INFINITY
  #lastId = 0

  constructor(context: FrontContext, init: LookupApplicationInit) {
    this.#context = context
    this.#init = init
  }

  /** Undefined if it is certainly not a look-up. */
  answer(request: HttpRequest): Promise<HttpReply> | undefined {
    const target = request.url.startsWith(PATH) ? plainTarget(request, this.#targets) : undefined
    if (target?.path !== PATH) return undefined
    const { parameters } = target
    return parameters.hasOnly(PARAMETERS) && LEVELS.includes(parameters.level)
      ? this.#query(request, target)
      : undefined
  }

  receive(answer: LookupAnswer): void {
    if (answer.kind === 'open') {
      this.#reads ??= this.#init.openReads((...read) => this.#ask(...read), answer.init)
      return
    }
    // Every version, and in order, because each continues from the one before.
    if (answer.version !== undefined) this.#reads?.move(answer.version)
    const settle = this.#asked.get(answer.id)
    this.#asked.delete(answer.id)
    settle?.(answer)
  }

  async #query(request: HttpRequest, target: Target): Promise<HttpReply> {
    const { main, counters } = this.#context
    const body = request.method === 'GET' ? undefined : await request.body.read()
    const read = readOf(body, target)
    if (read === undefined) return await main.pass(request, body ?? NOTHING)
    if (this.#callers.has(request) && this.#reads?.knows(read) === true) {
      const level = target.parameters.level as LookupLevel // `answer` has checked it
      const results = await this.#lookUp(level, read)
      if (results !== undefined) {
        request.route = PATH
        if (this.#init.authEnabled) counters.add('http', 'auth_ok')
        counters.add('http', 'queries')
        counters.add('http', 'lookups')
        const response = { results, raftIndex: undefined, servedBy: this.#init.servedBy }
        return documentReply(
          { parameters: target.parameters, receivedAt: request.receivedAt },
          'query',
          response,
        )
      }
    }
    const reply = await main.pass(request, body ?? NOTHING)
    if (reply.took !== undefined) this.#learn(request, read, reply.took)
    return reply
  }

  #learn(request: HttpRequest, read: QuickRead, took: NonNullable<HttpReply['took']>): void {
    this.#callers.add(request)
    this.#reads?.answered(read, took)
    if (this.#reads !== undefined || performance.now() - this.#openedMs < OPEN_MS) return
    this.#openedMs = performance.now()
    this.#post({ kind: 'open' })
  }

  /** Undefined if the main thread has to answer. */
  #lookUp(level: LookupLevel, read: QuickRead): Promise<readonly SqlResult[] | undefined> {
    const { promise, resolve } = Promise.withResolvers<readonly SqlResult[] | undefined>()
    const reads = this.#levels.get(level) ?? { waiting: [], questions: 0, elsewhereUntilMs: 0 }
    this.#levels.set(level, reads)
    if (performance.now() < reads.elsewhereUntilMs) return Promise.resolve(undefined)
    // The first one of a turn takes the others with it.
    if (reads.waiting.length === 0) setImmediate(() => this.#askFor(level, reads))
    reads.waiting.push((isThere) => resolve(isThere ? this.#reads?.answer(read) : undefined))
    return promise
  }

  #askFor(level: LookupLevel, reads: Level): void {
    if (reads.questions >= QUESTIONS_MAX || reads.waiting.length === 0) return
    const { waiting } = reads
    reads.waiting = []
    reads.questions++
    const id = ++this.#lastId
    this.#asked.set(id, ({ version }) => {
      reads.questions--
      if (version === undefined) reads.elsewhereUntilMs = performance.now() + ELSEWHERE_MS
      for (const settle of waiting) settle(version !== undefined)
      this.#askFor(level, reads)
    })
    this.#post({ kind: 'version', id, level })
  }

  #ask(...[namespace, statements]: Parameters<Ask>): ReturnType<Ask> {
    const id = ++this.#lastId
    return new Promise((resolve, reject) => {
      this.#asked.set(id, (answer) => {
        if (answer.kind === 'read' && answer.results !== undefined) resolve(answer.results)
        else reject(new Error('the main thread could not read'))
      })
      this.#post({ kind: 'read', id, namespace, statements })
    })
  }

  #post(question: LookupQuestion): void {
    this.#context.post(question)
  }
}

const NOTHING = new Uint8Array(0)

/** Undefined unless it is a single statement. */
function readOf(body: Uint8Array | undefined, { parameters }: Target): QuickRead | undefined {
  const statements = body === undefined ? statementsOf(parameters.get('q')) : statementsIn(body)
  if (statements?.length !== 1) return undefined
  return { namespace: DEFAULT_NAMESPACE, statements, options: {} }
}

function statementsOf(sql: string | undefined): SqlStatement[] | undefined {
  return sql === undefined ? undefined : [plainStatement(sql)]
}
