/**
 * A transaction of `@libsql/client` whose plain statements skip Hrana: the node keeps their stream, so they need no baton.
 * At anything else, an error included, a real transaction takes that stream over for good. It is first given the
 * responses that it would have got, so that all errors and conversions remain its own work.
 */
import {
  LINK_FRAME,
  type LinkFrame,
  type LinkHandover,
  type LinkTransactionAction,
} from '../../../base/system/index.ts'
import { type DatabaseLink, responseIn } from './link.ts'

export interface Transaction {
  readonly closed: boolean
  execute(statement: unknown): Promise<object>
  batch(statements: unknown): Promise<object[]>
  executeMultiple(sql: unknown): Promise<void>
  commit(): Promise<void>
  rollback(): Promise<void>
  close(): void
}

export type Mode = 'write' | 'deferred' | 'read'
export type Send = (request: Request) => Promise<unknown>

export interface LinkTransactionInit {
  readonly link: DatabaseLink
  /** The client's transactions that have not ended. */
  readonly open: Set<Transaction>
  readonly send: Send
  openReal(mode: Mode, send: Send): Promise<Transaction>
  /** The JSON of a `LinkStatement`, or undefined if only the real client can send the statement. */
  encode(statement: unknown): string | undefined
  resultOf(frame: LinkFrame): object
}

export const NOTHING = { cols: [], rows: [], affected_row_count: 0, last_insert_rowid: null }
const BEGUN = {
  type: 'ok',
  response: { type: 'batch', result: { step_results: [NOTHING], step_errors: [null] } },
}
/** The real transaction takes this text for stored at the node, so it must be one that no app sends. */
const STAND_IN = '-- debros: has run already'
let lastNumber = 0

export class LinkTransaction implements Transaction {
  readonly #init: LinkTransactionInit
  readonly #mode: Mode
  readonly #number = ++lastNumber
  /** Whether the node has the stream. */
  #isAtNode = false
  #isClosed = false
  #real: Transaction | undefined
  /** Answers the real transaction's next request in place of the node. */
  #answer: Send | undefined
  #last: Promise<unknown> | undefined

  constructor(init: LinkTransactionInit, mode: Mode) {
    this.#init = init
    this.#mode = mode
    init.open.add(this)
  }

  get closed(): boolean {
    return this.#isClosed || this.#real?.closed === true
  }

  execute(statement: unknown): Promise<object> {
    const text = this.#real ? undefined : this.#init.encode(statement)
    return this.#inOrder(async () => {
      const hadBegun = this.#isAtNode
      const called = text === undefined ? undefined : this.#call(hadBegun ? 'run' : this.#mode, text)
      if (called === undefined) return await (await this.#takeOver()).execute(statement)
      this.#isAtNode = true
      const frame = await called.catch(() => undefined)
      if (frame?.[0] === LINK_FRAME.urgentRows) return this.#init.resultOf(frame)
      return await (await this.#resume(hadBegun, called)).execute(STAND_IN)
    })
  }

  batch(statements: unknown): Promise<object[]> {
    return this.#inOrder(async () => (await this.#takeOver()).batch(statements))
  }

  executeMultiple(sql: unknown): Promise<void> {
    return this.#inOrder(async () => (await this.#takeOver()).executeMultiple(sql))
  }

  commit(): Promise<void> {
    return this.#end('commit')
  }

  rollback(): Promise<void> {
    return this.#end('rollback')
  }

  close(): void {
    this.#isClosed = true
    this.#init.open.delete(this)
    this.#real?.close()
    this.#inOrder(async () => await this.#closeAtNode()).catch(() => {})
  }

  async #closeAtNode(): Promise<void> {
    this.#real?.close()
    if (!this.#isAtNode) return
    this.#isAtNode = false
    await this.#init.link.call(LINK_FRAME.transaction, `[${this.#number},"close"]`, { isUrgent: true })
  }

  #end(action: 'commit' | 'rollback'): Promise<void> {
    return this.#inOrder(async () => {
      try {
        const called = this.#isAtNode ? this.#call(action) : undefined
        if (called === undefined) return await (await this.#takeOver())[action]()
        this.#isAtNode = false
        const frame = await called.catch(() => undefined)
        if (frame?.[0] !== LINK_FRAME.rows) await (await this.#resume(true, called))[action]()
      } finally {
        this.#isClosed = true
        this.#init.open.delete(this)
      }
    })
  }

  /** Calls may overlap, as on a real stream, which also sends one after the other. */
  #inOrder<T>(call: () => Promise<T>): Promise<T> {
    const result = this.#last?.then(call) ?? call()
    const done = (): void => {
      if (this.#last === last) this.#last = undefined
    }
    const last = result.then(done, done)
    this.#last = last
    return result
  }

  /** Returns undefined, and sends nothing, if the real transaction must make the call. */
  #call(action: LinkTransactionAction, statement = 'null'): Promise<LinkFrame> | undefined {
    if (this.#real !== undefined || this.#isClosed) return undefined
    const text = `[${this.#number},"${action}",${statement}]`
    return this.#init.link.call(LINK_FRAME.transaction, text, { isUrgent: this.#isAtNode })
  }

  async #takeOver(): Promise<Transaction> {
    if (this.#real !== undefined) return this.#real
    if (this.#isClosed) await this.#closeAtNode()
    if (!this.#isAtNode) {
      const real = await this.#openReal()
      if (this.#isClosed) real.close()
      return real
    }
    // Without the link, the node has rolled back.
    const called = this.#call('hand over') ?? Promise.reject(new TypeError('fetch failed'))
    const real = await this.#resume(false, called, BEGUN)
    await real.batch([])
    return real
  }

  /** Opens the real transaction, whose next request gets the response to `called`. */
  async #resume(hadBegun: boolean, called: Promise<LinkFrame>, result?: object): Promise<Transaction> {
    const answer: Send = async (request) => {
      const frame = await called
      if (!frame[2].startsWith('200')) return responseIn(frame)
      const handover: LinkHandover = JSON.parse(frame[2].slice(3))
      return await answerOf(request, { ...handover, ...(result && { result }) })
    }
    await called.catch(() => {})
    this.#isAtNode = false
    const real = await this.#openReal()
    if (hadBegun) {
      this.#answer = (request) => answerOf(request, { baton: 'none', result: BEGUN })
      await real.batch([])
    }
    this.#answer = answer
    return real
  }

  async #openReal(): Promise<Transaction> {
    this.#real = await this.#init.openReal(this.#mode, (request) => {
      const send = this.#answer ?? this.#init.send
      this.#answer = undefined
      return send(request)
    })
    return this.#real
  }
}

/** A successful pipeline, in which the one request that runs SQL has this result. */
async function answerOf(request: Request, { baton, result }: LinkHandover): Promise<unknown> {
  const { requests } = (await request.json()) as { requests: { type: string }[] }
  const results = requests.map(({ type }) =>
    type === 'batch' || type === 'execute' ? result : { type: 'ok', response: { type } },
  )
  return { ok: true, json: async () => ({ baton, base_url: null, results }) }
}
