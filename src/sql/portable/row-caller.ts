import { DebrosError } from '../../base/index.ts'

/** A restricted caller: one whose requests are subject to row-level security (`debros_rules`). */
export interface RowCaller {
  /**
   * The result of `caller()`: a wallet address, an end user's name, or an API key id. Undefined for an anonymous
   * visitor.
   */
  readonly id: string | undefined
  /** The values that `claim(name)` returns in SQL, where true and false become 1 and 0. @default {} */
  readonly claims?: Readonly<Record<string, string | number | boolean>>
}

/**
 * Rejects the `caller` option, which change feeds do not support. Ignoring it would show every row to an application
 * that asked for one user's rows.
 */
export function rejectCaller(options: object): void {
  if (!('caller' in options) || options.caller === undefined) return
  throw new DebrosError(
    'REQUEST_INVALID',
    "feeds do not take the option caller: connect with that user's credential",
  )
}

/** The message `SqlCaller` of `proto/command.proto`. */
interface WireCaller {
  readonly id: string
  readonly claims: string
}

/**
 * The `claims` value that marks an anonymous visitor. An empty id cannot serve as the marker, because older log entries
 * may already have empty ids.
 */
const NOBODY = 'null'

/** The grantee that stands for callers who have not logged in. */
export const VISITOR = 'anonymous'

/** Extracts the namespace from a visitor's public API key, `anonymous:NAMESPACE`. Returns undefined for any other key. */
export function visitedNamespace(key: string): string | undefined {
  return key.startsWith(`${VISITOR}:`) ? key.slice(VISITOR.length + 1) : undefined
}

export function rowCallerToWire({ id, claims = {} }: RowCaller): WireCaller {
  if (id === undefined) return { id: '', claims: NOBODY }
  return { id, claims: Object.keys(claims).length === 0 ? '' : JSON.stringify(claims) }
}

export function rowCallerFromWire({ id, claims }: WireCaller): RowCaller {
  if (claims === NOBODY) return { id: undefined }
  return claims === '' ? { id } : { id, claims: JSON.parse(claims) } // serialized by the encoder above
}
