/** The recent denied, failed and slow requests and rejected credentials that this node received, by namespace. */
import { isBound, ownerName } from '../../api/access/index.ts'
import type { CallOptions, FailedRequest, RefusedRequest, RowSecurityOptions } from '../../api/index.ts'
import { DEFAULT_NAMESPACE, detailsOf, type SqlFailure } from '../../base/index.ts'
import { failedAssertion, VISITOR } from '../../sql/portable/index.ts'
import { redactReason, redactStatements } from './redact.ts'

/**
 * The maximum number of records of each kind. Kinds are limited separately, so that a burst of slow requests cannot
 * evict the records of denied requests.
 */
const RECORDS_MAX = 50
const NAMESPACES_MAX = 64
const TEXT_CHARS_MAX = 300

export interface ObservedRequest {
  readonly operation: string
  readonly options: CallOptions & RowSecurityOptions
  readonly statements: readonly string[]
  readonly tookMs: number
  /** The error, or undefined if the request was merely slow. */
  readonly failure: (SqlFailure & { readonly code?: string }) | undefined
}

export class FailureLog {
  readonly #node: string
  /** The records by namespace, least recently used first. */
  readonly #records = new Map<string, FailedRequest[]>()
  /** Kept apart, because strangers can cause these in any namespace, and must not evict the others. */
  readonly #signIns = new Map<string, FailedRequest[]>()

  constructor(node: string) {
    this.#node = node
  }

  add({ operation, options, failure, tookMs, statements }: ObservedRequest): void {
    const { principal, namespace: requested = DEFAULT_NAMESPACE } = options
    // File the record under the credential's namespace, if it has one, rather than the requested namespace. Otherwise a
    // tenant could add records to another tenant's log just by naming that tenant's namespace.
    const namespace = bounded(principal && isBound(principal) ? principal.namespace : requested)
    const why = failure && detailsOf(failure).reason
    const isDenied = why === 'denied' || failure?.code === 'NOT_AUTHORIZED'
    const kind = failure === undefined ? 'slow' : isDenied ? 'denied' : 'failed'
    const assertion = failure && failedAssertion(statements[0] ?? '', failure.message)
    const sql = assertion ? '' : structuredClone(redactStatements(statements, why === 'syntax'))
    const reason = failure === undefined ? '' : bounded(assertion ?? redactReason(failure, sql))
    const caller = bounded(callerOf(options))
    // Unauthorized callers can invent any number of namespaces. Let them add one only while the map is under half full,
    // so that they cannot evict real namespaces.
    const isOutsider = failure?.code === 'NOT_AUTHORIZED' && !(principal && isBound(principal))
    if (isOutsider && !this.#records.has(namespace) && this.#records.size >= NAMESPACES_MAX / 2) return
    this.#keep(namespace, { kind, tookMs, caller, operation, sql, reason })
  }

  addRefusal({ operation, namespace = DEFAULT_NAMESPACE, caller, ...failure }: RefusedRequest): void {
    this.#keep(bounded(namespace), {
      kind: caller === undefined ? 'credential' : 'denied',
      tookMs: 0,
      caller: bounded(caller ?? VISITOR),
      operation: bounded(operation),
      sql: '',
      reason: bounded(redactReason(failure, '')),
    })
  }

  #keep(namespace: string, request: Omit<FailedRequest, 'timeMs' | 'count' | 'node'>): void {
    const { kind, caller, operation, sql, reason } = request
    const store = kind === 'credential' ? this.#signIns : this.#records
    const records = store.get(namespace) ?? []
    const sameKind = records.filter((one) => one.kind === kind)
    const same = sameKind.find(
      (one) =>
        one.sql === sql && one.caller === caller && one.reason === reason && one.operation === operation,
    )
    const evicted = same ?? sameKind[RECORDS_MAX - 1]
    const count = (same?.count ?? 0) + 1
    store.delete(namespace)
    store.set(namespace, [
      { ...request, timeMs: Date.now(), count, node: this.#node },
      ...records.filter((one) => one !== evicted),
    ])
    const [oldest = ''] = store.keys()
    if (store.size > NAMESPACES_MAX) store.delete(oldest)
  }

  /** The namespace's requests and then its sign-ins, each newest first. */
  of(namespace: string): readonly FailedRequest[] {
    return [this.#records, this.#signIns].flatMap((store) => store.get(namespace) ?? [])
  }

  forget(namespace: string): void {
    this.#records.delete(namespace)
    this.#signIns.delete(namespace)
  }
}

function callerOf({ principal, caller }: ObservedRequest['options']): string {
  const name = (principal && ownerName(principal)) ?? VISITOR
  return caller ? `${name} as ${caller.id ?? VISITOR}` : name
}

/** Truncates a string. The result is copied, because a V8 slice would keep the whole original in memory. */
function bounded(text: string): string {
  return structuredClone(String(text).slice(0, TEXT_CHARS_MAX))
}
