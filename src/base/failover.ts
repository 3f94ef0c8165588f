/**
 * The failover policy of all HTTP clients. Each client supplies its own transport and error messages. Two rules hold:
 *
 * - A write that may have been applied is only retried if it has a request ID, by which nodes deduplicate it.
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
  /**
   * The kind of request. A keyed write carries the same idempotency key (request ID) in every attempt, so it is safe to
   * retry.
   */
  readonly kind: 'read' | 'keyed-write' | 'unkeyed-write'
  /**
   * Sends the request to one node. `isInDoubt` is true if an earlier attempt may have applied the write. Errors other
   * than {@link AttemptFailure} are rethrown without a retry.
   */
  readonly attempt: (node: Node, isInDoubt: boolean) => Promise<Result>
  /** Creates the error to throw when retrying stops. `all` lists every failed attempt, ending with `last`. */
  readonly giveUp: (last: AttemptFailure, isInDoubt: boolean, all: readonly FailedAttempt<Node>[]) => unknown
  /** How many rounds to make through the nodes, and the pause between rounds. @default one round */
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

  /** The node that requests try first. */
  get current(): Node {
    return this.#nodes[this.#at] as Node // the list is never empty
  }

  get nodes(): readonly Node[] {
    return this.#nodes
  }

  /** Replaces the node list, and makes its first node the current one. */
  set nodes(nodes: readonly Node[]) {
    this.#nodes = nodes
    this.#at = 0
  }

  /** Tries one node after the other, starting with the current one. */
  async send<Result>({ kind, attempt, giveUp, rounds }: FailoverRequest<Node, Result>): Promise<Result> {
    const all: FailedAttempt<Node>[] = []
    let isInDoubt = false
    for (let round = 1; ; round++) {
      // Each request tracks its own position in the node list, so that a concurrent failover cannot make it skip a
      // node.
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

/** Returns 128 random bits as hex. Avoids `crypto.randomUUID`, which browsers provide only in secure contexts. */
export function randomRequestId(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16))
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')
}
