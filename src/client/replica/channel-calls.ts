/** Bidirectional RPC over one channel. Calls have no timeout. */
import {
  type ArgsOf,
  type CallAnswer,
  CallClient,
  type CallError,
  CallServer,
  DebrosError,
  errorMessage,
  type ResultOf,
  toCallError,
} from '../../base/index.ts'
import type { Channel } from './channel.ts'

/** The wire messages. Tabs and workers of different releases exchange them, so any change must bump {@link PROTOCOL}. */
type Message =
  | { readonly type: 'call'; readonly id: number; readonly method: string; readonly argument: unknown }
  | { readonly type: 'abort'; readonly id: number }
  | { readonly type: 'answer'; readonly id: number; readonly value: unknown }
  | { readonly type: 'failure'; readonly id: number; readonly error: CallError }

export interface ChannelCallOptions {
  readonly signal?: AbortSignal | undefined
  /** Whether a Node process may exit while the call is in flight. @default false */
  readonly isBackground?: boolean
}

const LONG_MS = 2 ** 30

/** Call handlers by method name. Arguments are not validated, because the other side speaks the same protocol version. */
export type CallHandlers = Readonly<Record<string, (argument: never, signal: AbortSignal) => unknown>>

/** One end of an RPC channel. `Other` is the type of the other end's handlers. */
export class ChannelCalls<Other> {
  readonly #channel: Channel
  readonly #client = new CallClient((call) => {
    const { id } = call
    this.#send(
      call.kind === 'call'
        ? { type: 'call', id, method: call.method, argument: call.args }
        : { type: 'abort', id },
    )
  })
  readonly #other = this.#client.root<Record<string, (argument: unknown) => unknown>>()
  readonly #server: CallServer
  readonly #serving = new Set<Promise<void>>()
  readonly #closed = new AbortController()
  /** Aborted when the channel has closed. */
  readonly closed: AbortSignal = this.#closed.signal

  /** `handlers` creates this end's call handlers, and receives the {@link closed} signal. */
  constructor(channel: Channel, handlers: (closed: AbortSignal) => CallHandlers) {
    this.#channel = channel
    const respond = ({ id, result, error }: CallAnswer): void =>
      this.#send(error === undefined ? { type: 'answer', id, value: result } : { type: 'failure', id, error })
    this.#server = new CallServer(handlers(this.closed), respond, internalError)
    channel.listen(
      (message) => this.#receive(message as Message),
      () => this.#end(),
    )
  }

  /**
   * Calls a method at the other end of the channel. Rejects with that method's error, with `REPLICA_THREAD_ENDED`, or
   * immediately when the signal aborts.
   */
  async call<Name extends keyof Other & string>(
    method: Name,
    argument: ArgsOf<Other[Name]>,
    { signal, isBackground = false }: ChannelCallOptions = {},
  ): Promise<ResultOf<Other[Name]>> {
    if (this.closed.aborted) throw threadEnded()
    signal?.throwIfAborted()
    const { promise, resolve, reject } = Promise.withResolvers<unknown>()
    this.#other.call(method, argument, signal).then(resolve, reject)
    const abort = (): void => reject(signal?.reason)
    signal?.addEventListener('abort', abort)
    // The replica's timers are unref'd, so keep the process alive while a caller awaits the response.
    const keepAlive = setInterval(() => {}, LONG_MS)
    if (isBackground) (keepAlive as { unref?: () => void }).unref?.()
    try {
      return (await promise) as ResultOf<Other[Name]>
    } finally {
      signal?.removeEventListener('abort', abort)
      clearInterval(keepAlive)
    }
  }

  /** Whether a call failed only because the other thread has ended. If so, waits until the channel has closed, too. */
  async hasEnded(error: unknown): Promise<boolean> {
    if (this.closed.aborted) return true
    if (!(error instanceof DebrosError && error.code === 'REPLICA_THREAD_ENDED')) return false
    await new Promise((resolve) => this.closed.addEventListener('abort', resolve, { once: true }))
    return true
  }

  /** Drains incoming calls, then closes the channel. */
  async finish(): Promise<void> {
    await Promise.all(this.#serving)
    this.close()
  }

  close(): void {
    this.#channel.close()
    this.#end()
  }

  #send(message: Message): void {
    if (!this.closed.aborted) this.#channel.send(message)
  }

  #end(): void {
    if (this.closed.aborted) return
    this.#closed.abort(threadEnded())
    this.#client.close(threadEnded())
    this.#server.close(threadEnded())
  }

  #receive(message: Message): void {
    const { id } = message
    if (message.type === 'answer') this.#client.receive({ id, result: message.value })
    else if (message.type === 'failure') this.#client.receive(message)
    else if (message.type === 'abort') {
      const reason = toCallError(new DebrosError('CALL_ABORTED', 'the call was aborted'))
      this.#server.receive({ kind: 'abort', id, reason })
    } else {
      const { method, argument: args } = message
      const serving = this.#server.serve({ kind: 'call', id, on: 0, method, args, hasSignal: true })
      if (serving !== undefined) this.#serving.add(serving)
      void serving?.then(() => this.#serving.delete(serving))
    }
  }
}

/** The error for calls in flight when the replica's thread exits. They can be retried on the thread that takes over. */
export function threadEnded(): DebrosError {
  const message = 'the thread of the local replica has exited'
  return new DebrosError('REPLICA_THREAD_ENDED', message, { retryable: true, outcome: 'unknown' })
}

function internalError(message: string): DebrosError {
  return new DebrosError('REPLICA_INTERNAL', message, { outcome: 'unknown' })
}

/** Any error as plain data with a code. */
export function plainError(error: unknown): CallError & Required<Omit<CallError, 'details' | 'part'>> {
  const { code, message, retryable, outcome, details } =
    error instanceof DebrosError ? error : internalError(errorMessage(error))
  return { code, message, retryable, outcome, ...(details && { details }) }
}
