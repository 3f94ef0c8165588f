/**
 * Maps errors to HTTP statuses. Clients retry a 503 on another node, so that status is only for requests that certainly
 * were not applied and may succeed later. A failed write that was or may have been applied gets a 200 with a top-level
 * `error`, so that clients which only check the status do not retry it.
 */

import { DebrosError, OUTCOME_HEADER } from '../../base/index.ts'
import { errorReply, type HttpReply } from '../http/index.ts'
import type { Handler } from './context.ts'
import { encodeFailure } from './json/encode-document.ts'

/**
 * Determines how a request's failure is reported:
 * - `read`: nothing can have changed.
 * - `write`: the response is a JSON document, which can carry the error.
 * - `order`: an operation such as an import or a membership change. Callers only check the status, so an unknown
 * outcome is a 500.
 */
type RequestKind = 'read' | 'write' | 'order'

interface Mapping {
  /**
   * The HTTP status. With 200, the body is JSON with a top-level `error`; otherwise it is plain text.
   * @default depends on `retryable`
   */
  readonly status?: number
  /** Replaces the error's own message, because clients match on rqlite's texts. */
  readonly text?: string
  /** The replacement message to use when the request's outcome is unknown. */
  readonly unknownText?: string
}

const NO_LEADER: Mapping = { status: 503, text: 'leader not found' }
/** This node cannot serve the request now, but another node may. */
const ELSEWHERE: Mapping = { status: 503 }
const TOO_LARGE: Mapping = { status: 413 }
const MALFORMED: Mapping = { status: 400 }

const MAPPINGS: Readonly<Record<string, Mapping>> = {
  RAFT_NO_LEADER: NO_LEADER,
  RAFT_NOT_LEADER: NO_LEADER,
  RAFT_PROPOSAL_DROPPED: NO_LEADER,
  RAFT_LEADERSHIP_LOST: { ...NO_LEADER, unknownText: 'leadership lost while committing log' },
  RAFT_TRANSFERRING: { status: 503, text: 'leadership transfer in progress' },
  RAFT_BUSY: ELSEWHERE,
  RAFT_STOPPED: ELSEWHERE,
  QUEUE_FULL: { status: 503, text: 'timed out enqueuing operation' },
  QUEUE_STOPPED: ELSEWHERE,
  CALL_TIMEOUT: ELSEWHERE,
  CALL_ABORTED: ELSEWHERE,
  PEER_UNREACHABLE: ELSEWHERE,
  PEER_CALL_LOST: ELSEWHERE,
  PEER_CALL_TIMEOUT: ELSEWHERE,
  RPC_FORBIDDEN: ELSEWHERE,
  RPC_METHOD_UNKNOWN: ELSEWHERE,
  NODE_NOT_STARTED: ELSEWHERE,
  NODE_STOPPED: ELSEWHERE,
  SQL_NOT_RUNNING: ELSEWHERE,
  SQL_ENGINE_FAILED: ELSEWHERE,
  SQL_DATABASE_DAMAGED: ELSEWHERE,
  BOOT_REFUSED: ELSEWHERE,
  // Rejected statements, with rqlite's messages. They are reported like any other failed statement.
  SQL_STALE_READ: { status: 200, text: 'stale read' },
  SQL_TIMEOUT: { status: 200, text: 'context deadline exceeded' },
  SQL_DISALLOWED_PRAGMA: { status: 200, text: 'disallowed pragma' },
  SQL_REFUSED: { status: 200 },
  SQL_TOO_LARGE: TOO_LARGE,
  RAFT_ENTRY_TOO_LARGE: TOO_LARGE,
  RPC_REQUEST_TOO_LARGE: TOO_LARGE,
  LOAD_TOO_LARGE: TOO_LARGE,
  NOT_AUTHORIZED: { status: 401 },
  NAMESPACE_INVALID: MALFORMED,
  BACKUP_INVALID: MALFORMED,
  BACKUP_FILE_INVALID: MALFORMED,
  BACKUP_KEY_MISSING: MALFORMED,
  ARCHIVE_MOMENT_MISSING: { status: 404 },
  NAMESPACE_NOT_FOUND: { status: 404 },
  NAMESPACE_DELETED: { status: 410 },
  BRANCH_REFUSED: { status: 409 },
  RESTORE_REFUSED: { status: 409 },
  SECRET_CHANGE_REFUSED: { status: 409 },
  CLUSTER_SECRET_WRONG: { status: 409 },
  SKIP_REFUSED: { status: 409 },
  SQL_IMAGE_INVALID: MALFORMED,
  LOAD_INVALID: MALFORMED,
  REQUEST_INVALID: MALFORMED,
  // rqlite's clients expect a 500 here, although some of these errors are temporary.
  RAFT_TRANSFER_FAILED: { status: 500 },
}

/** Converts an error to a response, and rethrows unexpected errors. `prefix` is prepended to the message of a 500. */
export function failureReply(error: unknown, kind: RequestKind, prefix = ''): HttpReply {
  if (!(error instanceof DebrosError)) throw error
  const mapping = MAPPINGS[error.code] ?? {}
  const isSettled = kind === 'read' || error.outcome === 'not-applied'
  const text = (isSettled ? mapping.text : mapping.unknownText) ?? error.message
  // rqlite's API uses the statuses 200 and 500 for both rejections and unknown outcomes.
  const outcome = { [OUTCOME_HEADER]: isSettled ? 'not-applied' : error.outcome }
  if (!isSettled) {
    return kind === 'write' ? documentFailure(text, outcome) : errorReply(500, prefix + text, outcome)
  }
  if (error.code === 'DISK_FULL') return errorReply(507, text, outcome)
  if (error.code === 'LIMIT_EXCEEDED') {
    return error.retryable ? errorReply(429, text, { 'retry-after': '1' }) : errorReply(422, text)
  }
  const status = mapping.status ?? (error.retryable ? 503 : 500)
  if (status === 200) return documentFailure(text, outcome)
  return status === 500 ? errorReply(500, prefix + text, outcome) : errorReply(status, text)
}

/** Turns the errors of a handler into responses. Not for the hot path, because it adds a promise. */
export function failing(kind: RequestKind, handle: Handler): Handler {
  return async (context) => {
    try {
      return await handle(context)
    } catch (error) {
      return failureReply(error, kind)
    }
  }
}

/** Builds a 200 response whose JSON body has no results and a top-level `error`. */
function documentFailure(message: string, headers: Readonly<Record<string, string>>): HttpReply {
  return { status: 200, type: 'json', body: encodeFailure(message), headers }
}
