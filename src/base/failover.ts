/**
 * The failover policy of all HTTP clients. They pass in their transport, and word their own errors. Two rules hold:
 *
 * - A write that may have been applied is only sent again if it has a request ID, by which nodes deduplicate it.
 * - Such a write stays in doubt: a later attempt that fails says nothing about the earlier one.
 */

/** Thrown by a transport when an attempt at one node has failed. */
export class AttemptFailure extends Error {
  /** `unknown` if the node may have carried out the request. */
  readonly outcome: 'not-applied' | 'unknown'
  /** Where another attempt could succeed. */
  readonly retryAt: 'next-node' | 'same-node' | 'nowhere'
  /** The HTTP status, if there was a response. */
  readonly status: number | undefined

  constructor(
    message: string,
    {
      outcome,
      retryAt = 'next-node',
      status,
      cause,
    }: Pick<AttemptFailure, 'outcome'> & Partial<AttemptFailure>,
  ) {
    super(message, { cause })
    this.outcome = outcome
    this.retryAt = retryAt
    this.status = status
  }
}

export interface FailedAttempt<Node> {
  readonly node: Node
  readonly failure: AttemptFailure
}

export interface FailoverRequest<Node, Result> {
  /** A keyed write carries the same request ID in every attempt. */
  readonly kind: 'read' | 'keyed-write' | 'unkeyed-write'
  /**
   * The transport. Errors other than {@link AttemptFailure} end the request as they are. `isInDoubt`: an earlier attempt
   * may have applied the write.
   */
  readonly attempt: (node: Node, isInDoubt: boolean) => Promise<Result>
  /** Makes the error for the caller. `all` ends with `last`. */
  readonly giveUp: (last: AttemptFailure, isInDoubt: boolean, all: readonly FailedAttempt<Node>[]) => unknown
  /** How often each node is tried, and the pause between two rounds. @default once */
  readonly rounds?: { readonly count: number; readonly pauseMs: number }
}

export class Failover<Node> {
  /** Called after a failover, with the new current node. */
  onMoved: (node: Node) => void = () => {}
  #nodes: readonly Node[]
  #at = 0

  /** Needs at least one node. */
  constructor(nodes: readonly Node[]) {
    this.#nodes = nodes
  }

  /** The node at which requests start. */
  get current(): Node {
    return this.#nodes[this.#at] as Node // there is at least one
  }

  get nodes(): readonly Node[] {
    return this.#nodes
  }

  /** The first of them becomes the current node. */
  set nodes(nodes: readonly Node[]) {
    this.#nodes = nodes
    this.#at = 0
  }

  /** Tries one node after the other, starting with the current one. */
  async send<Result>({ kind, attempt, giveUp, rounds }: FailoverRequest<Node, Result>): Promise<Result> {
    const all: FailedAttempt<Node>[] = []
    let isInDoubt = false
    for (let round = 1; ; round++) {
      // Each request keeps its own position, so that concurrent ones do not make it skip a node.
      const nodes = this.#nodes
      for (let at = this.#at, left = nodes.length - 1; left >= 0; left--) {
        const node = nodes[at % nodes.length] as Node
        try {
          return await attempt(node, isInDoubt)
        } catch (failure) {
          if (!(failure instanceof AttemptFailure)) throw failure
          all.push({ node, failure })
          isInDoubt ||= kind !== 'read' && failure.outcome === 'unknown'
          if (failure.retryAt === 'next-node') {
            at++
            this.#leave(node)
          }
          const mayRetry = failure.retryAt !== 'nowhere' && !(isInDoubt && kind === 'unkeyed-write')
          if (!mayRetry || (left === 0 && round >= (rounds?.count ?? 1)))
            throw giveUp(failure, isInDoubt, all)
        }
      }
      await new Promise((resolve) => setTimeout(resolve, rounds?.pauseMs))
    }
  }

  #leave(failed: Node): void {
    if (this.current !== failed || this.#nodes.length === 1) return
    this.#at = (this.#at + 1) % this.#nodes.length
    this.onMoved(this.current)
  }
}

/** 128 random bits, hexadecimal. `crypto.randomUUID` only exists on secure pages. */
export function randomRequestId(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16))
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')
}
