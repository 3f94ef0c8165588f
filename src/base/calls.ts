/**
 * Typed calls from one thread to objects in another, over any transport that keeps messages in order. Arguments and results
 * are cloned, so they must be plain data. Also runs in browsers.
 */
import { DebrosError, errorMessage, failedPartOf, type Outcome, withFailedPart } from './errors.ts'
import type { SqlErrorDetails } from './sql-errors.ts'
import { TransitMap } from './transit-collections.ts'

/** A method that another thread can call. `signal` is undefined if the caller passed none. */
type Method = (args: never, signal: AbortSignal | undefined) => unknown

/** An object that another thread can call. Its `close` method runs when the calling thread releases the object or exits. */
export type Callable<Type> = { readonly [Name in keyof Type]: Method }

export type ArgsOf<Of> = Of extends (...all: infer All) => unknown ? All[0] : never
export type ResultOf<Of> = Of extends (...all: never) => infer Result ? Awaited<Result> : never
type Opened<Of> = ResultOf<Of> extends Callable<ResultOf<Of>> ? Remote<ResultOf<Of>> : never

/** A handle to an object in another thread. Errors keep their code, but not their class. */
export interface Remote<Type extends Callable<Type>> {
  /**
   * Calls a method of the remote object. `transfer` is a buffer in `args` to move to the other thread instead of
   * cloning it.
   */
  call<Name extends keyof Type & string>(
    method: Name,
    args: ArgsOf<Type[Name]>,
    signal?: AbortSignal,
    transfer?: ArrayBuffer,
  ): Promise<ResultOf<Type[Name]>>
  /**
   * Like `call`, but returns a handle to the result, which stays in the other thread. `signal` remains in effect until
   * the handle is closed.
   */
  open<Name extends keyof Type & string>(
    method: Name,
    args: ArgsOf<Type[Name]>,
    signal?: AbortSignal,
  ): Promise<Opened<Type[Name]>>
  /** Like `call`, without a response. */
  tell<Name extends keyof Type & string>(method: Name, args: ArgsOf<Type[Name]>): void
  close(): void
}

export interface CallRequest {
  /**
   * How the server handles the result. `call` returns it, `open` keeps it as a remote object under the request's `id`,
   * and `tell` sends no response.
   */
  readonly kind: 'call' | 'open' | 'tell'
  readonly id: number
  /** The id of the target object. 0 is the server's root object. */
  readonly on: number
  readonly method: string
  readonly args: unknown
  readonly hasSignal: boolean
}

export type CallMessage =
  | CallRequest
  /** Aborts the signal that was passed to the `call` or `open` with this id. */
  | { readonly kind: 'abort'; readonly id: number; readonly reason: CallError }
  | { readonly kind: 'close'; readonly id: number }

export interface CallAnswer {
  readonly id: number
  readonly result?: unknown
  readonly error?: CallError
}

/** An error as plain data, because cloning loses its class. Has a code if it was a `DebrosError`. */
export interface CallError {
  readonly message: string
  readonly code?: string
  readonly retryable?: boolean
  readonly outcome?: Outcome
  readonly details?: SqlErrorDetails | undefined
  readonly part?: number
}

export function toCallError(error: unknown): CallError {
  if (!(error instanceof DebrosError)) return { message: errorMessage(error) }
  const { message, code, retryable, outcome, details } = error
  const part = failedPartOf(error)
  return { message, code, retryable, outcome, ...(details && { details }), ...(part && { part }) }
}

export function fromCallError({ message, code, part, ...options }: CallError): Error {
  return code === undefined
    ? new Error(message)
    : withFailedPart(new DebrosError(code, message, options), part)
}

type Post = (message: CallMessage, ...transfer: ArrayBuffer[]) => void

/** The calling side of cross-thread calls. Pass the responses of the {@link CallServer} to `receive`. */
export class CallClient {
  readonly #post: Post
  readonly #pending = new TransitMap<number, Omit<PromiseWithResolvers<unknown>, 'promise'>>()
  #lastId = 0
  #closedWith: Error | undefined

  constructor(post: Post) {
    this.#post = post
  }

  /** Returns a handle to the root object that the {@link CallServer} was created with. */
  root<Type extends Callable<Type>>(): Remote<Type> {
    return this.#remote(0, () => {})
  }

  /** Settles the pending call that a response belongs to. Calls settle in the order in which their responses arrive. */
  receive({ id, result, error }: CallAnswer): void {
    const pending = this.#pending.get(id)
    this.#pending.delete(id)
    if (error === undefined) pending?.resolve(result)
    else pending?.reject(fromCallError(error))
  }

  /** Call this when the server has gone. Pending and later calls reject with the first reason given. */
  close(reason: Error): void {
    this.#closedWith ??= reason
    for (const { reject } of this.#pending.values()) reject(this.#closedWith)
    this.#pending.clear()
  }

  #remote<Type extends Callable<Type>>(on: number, onClose: () => void): Remote<Type> {
    const request = (kind: CallRequest['kind'], method: string, args: unknown, signal?: AbortSignal) => {
      return { kind, id: ++this.#lastId, on, method, args, hasSignal: signal !== undefined }
    }
    const remote = {
      call: (method: string, args: unknown, signal?: AbortSignal, transfer?: ArrayBuffer) =>
        this.#send(request('call', method, args, signal), signal, transfer),
      open: (method: string, args: unknown, signal?: AbortSignal) =>
        this.#send(request('open', method, args, signal), signal),
      tell: (method: string, args: unknown) => this.#post(request('tell', method, args)),
      close: () => {
        onClose()
        this.#post({ kind: 'close', id: on })
      },
    }
    return remote as Remote<Type> // the server's object has this type
  }

  #send(request: CallRequest, signal: AbortSignal | undefined, transfer?: ArrayBuffer): Promise<unknown> {
    if (this.#closedWith !== undefined) return Promise.reject(this.#closedWith)
    if (transfer === undefined) this.#post(request)
    else this.#post(request, transfer)
    const { kind, id } = request
    const pending = Promise.withResolvers<unknown>()
    if (kind === 'call' && signal === undefined) {
      this.#pending.set(id, pending) // the hot path needs no closures
      return pending.promise
    }
    const abort = (): void => this.#post({ kind: 'abort', id, reason: toCallError(signal?.reason) })
    const unlisten = (): void => signal?.removeEventListener('abort', abort)
    if (signal?.aborted === true) abort()
    else signal?.addEventListener('abort', abort)
    this.#pending.set(id, {
      resolve: (result) => {
        if (kind === 'call') unlisten()
        pending.resolve(kind === 'call' ? result : this.#remote(id, unlisten))
      },
      reject: (error) => {
        unlisten()
        pending.reject(error)
      },
    })
    return pending.promise
  }
}

type Served = Readonly<Record<string, ((args?: unknown, signal?: AbortSignal) => unknown) | undefined>>

/** Serves the calls of one {@link CallClient}. Responses are posted in the order in which the methods finish. */
export class CallServer {
  readonly #post: (response: CallAnswer) => void
  readonly #unexpected: ((message: string) => DebrosError) | undefined
  readonly #objects = new Map<number, Served>()
  /** The abort controllers of in-flight calls and open objects, by id. */
  readonly #controllers = new TransitMap<number, AbortController>()
  #isClosed = false

  /** `root` is the {@link Callable} object to serve. `unexpected` converts errors that have no code to a `DebrosError`. */
  constructor(
    root: object,
    post: (response: CallAnswer) => void,
    unexpected?: (message: string) => DebrosError,
  ) {
    this.#objects.set(0, root as Served)
    this.#post = post
    this.#unexpected = unexpected
  }

  receive(message: CallMessage): void {
    if (message.kind === 'abort') this.#controllers.get(message.id)?.abort(fromCallError(message.reason))
    else if (message.kind === 'close') this.#release(message.id)
    else void this.serve(message)
  }

  /**
   * Runs a request and posts its response. For a synchronous method, the response is posted before this returns.
   * Otherwise, returns a promise that resolves once the response is posted.
   */
  serve(request: CallRequest): Promise<void> | undefined {
    const { id, on, method, args, hasSignal } = request
    const controller = hasSignal ? new AbortController() : undefined
    if (controller !== undefined) this.#controllers.set(id, controller)
    try {
      const object = this.#objects.get(on)
      if (object?.[method] === undefined) throw new Error(`${method} was called on an object that is closed`)
      const result = object[method](args, controller?.signal)
      if (result instanceof Promise) {
        return result.then(
          (value) => this.#succeed(request, value),
          (error) => this.#fail(request, error),
        )
      }
      this.#succeed(request, result)
    } catch (error) {
      this.#fail(request, error)
    }
    return undefined
  }

  /** Aborts all in-flight calls and open objects. Call this when the client has gone. */
  close(reason = new DebrosError('CALL_ABORTED', 'the thread of the caller has ended')): void {
    this.#isClosed = true
    for (const controller of [...this.#controllers.values()]) controller.abort(reason)
    for (const id of [...this.#objects.keys()]) this.#release(id)
  }

  #succeed(request: CallRequest, result: unknown): void {
    const { kind, id } = request
    if (kind === 'open') this.#objects.set(id, result as Served)
    try {
      this.#respond(request, kind === 'open' ? { id } : { id, result })
    } catch (error) {
      this.#fail(request, error) // the result cannot be cloned
    }
  }

  #fail(request: CallRequest, thrown: unknown): void {
    const error =
      thrown instanceof DebrosError ? thrown : (this.#unexpected?.(errorMessage(thrown)) ?? thrown)
    this.#respond(request, { id: request.id, error: toCallError(error) })
  }

  #respond({ kind, id }: CallRequest, response: CallAnswer): void {
    if (this.#isClosed || !this.#objects.has(id)) this.#release(id)
    if (kind !== 'tell' && !this.#isClosed) this.#post(response)
  }

  #release(id: number): void {
    const object = this.#objects.get(id)
    this.#objects.delete(id)
    this.#controllers.delete(id)
    void object?.close?.()
  }
}
