/**
 * In a thread that has connections: parses, checks and encodes small writes, and encodes their results, if the caller was
 * allowed to write before. The main thread only gets the bytes for the log.
 */
import { TransitMap } from '../../base/index.ts'
import type { FrontContext, HttpReply, HttpRequest } from '../../http/index.ts'
import type { SqlStatement } from '../../sql/index.ts'
import { documentReply } from '../handlers/handle-database.ts'
import { type Target, Targets } from '../target.ts'
import { AllowedCallers, plainTarget, statementsIn } from './plain-request.ts'
import type { WriteAnswer, WriteQuestion } from './write-messages.ts'

const PATH = '/db/execute'
/** Requests with other parameters go to the main thread. */
const PARAMETERS = new Set(['transaction', 'pretty', 'timings', 'associative', 'blob_array', 'raft_index'])

export interface WriteApplicationInit {
  /** `encodePlainWrite`. */
  readonly encodeWrite: (statements: readonly SqlStatement[], transaction: boolean) => Uint8Array | undefined
  /** Whether passwords are checked. */
  readonly authEnabled: boolean
}

export class WriteApplication {
  readonly #context: FrontContext
  readonly #init: WriteApplicationInit
  readonly #targets = new Targets()
  readonly #callers = new AllowedCallers()
  readonly #asked = new TransitMap<number, (answer: WriteAnswer) => void>()
  #lastId = 0

  constructor(context: FrontContext, init: WriteApplicationInit) {
    this.#context = context
    this.#init = init
  }

  /** Undefined if it is certainly not such a write. */
  answer(request: HttpRequest): Promise<HttpReply> | undefined {
    const { url, method, headers } = request
    if (!url.startsWith(PATH) || method !== 'POST' || headers['idempotency-key'] !== undefined)
      return undefined
    const target = plainTarget(request, this.#targets)
    if (target?.path !== PATH || !target.parameters.hasOnly(PARAMETERS)) return undefined
    return this.#execute(request, target)
  }

  receive(answer: WriteAnswer): void {
    const settle = this.#asked.get(answer.id)
    this.#asked.delete(answer.id)
    settle?.(answer)
  }

  async #execute(request: HttpRequest, target: Target): Promise<HttpReply> {
    const { main } = this.#context
    if (!this.#callers.has(request)) {
      const reply = await main.answer(request)
      if (reply.status === 200) this.#callers.add(request)
      return reply
    }
    const body = await request.body.read()
    return (await this.#write(request, target, body)) ?? (await main.pass(request, body))
  }

  /** Undefined if nothing was done. */
  async #write(
    request: HttpRequest,
    { parameters }: Target,
    body: Uint8Array,
  ): Promise<HttpReply | undefined> {
    const { counters, post } = this.#context
    const statements = statementsIn(body)
    const content = statements && this.#init.encodeWrite(statements, parameters.has('transaction'))
    if (content === undefined) return undefined
    request.route = PATH
    const id = ++this.#lastId
    const answered = new Promise<WriteAnswer>((resolve) => this.#asked.set(id, resolve))
    post({ kind: 'write', id, content, authorization: request.headers.authorization } satisfies WriteQuestion)
    const { response, failure } = await answered
    if (response === undefined && failure === undefined) return undefined
    if (this.#init.authEnabled) counters.add('http', 'auth_ok')
    counters.add('http', 'executions')
    counters.add('http', 'encoded_writes')
    return response
      ? documentReply({ parameters, receivedAt: request.receivedAt }, 'execute', response)
      : failure
  }
}
