/** Sets and removes the marks of libSQL clients that have left foreign keys off, see `sql/batches/key-marks.ts`. */
import { hash } from 'node:crypto'
import { ownerName } from '../../api/access/index.ts'
import { DETERMINISM_LEVEL, DebrosError } from '../../base/index.ts'
import { type CallLimits, freshRequestId } from '../../cluster/index.ts'
import { markRequest } from '../../sql/index.ts'
import type { SessionState } from '../../sql/portable/index.ts'
import type { BatchCaller } from './backend.ts'
import type { BackendComponents } from './node-backend.ts'

const CLIENT_CHARS = 16

export class MarkedClients {
  readonly #components: BackendComponents

  constructor(components: BackendComponents) {
    this.#components = components
  }

  /** Adds `client` to a caller that may turn keys off. No `name` reaches the mark of another credential or namespace. */
  identify(caller: BatchCaller, name: string | undefined): BatchCaller {
    const { namespace, principal, mayWrite, restricted } = caller
    if (name === undefined || !mayWrite || restricted !== undefined) return caller
    if (this.#components.featureLevel.inForce < DETERMINISM_LEVEL) return caller
    const client = hash('sha256', JSON.stringify([namespace, ownerName(principal), name]), 'base64url')
    return { ...caller, client: client.slice(0, CLIENT_CHARS) }
  }

  /** Follows the client's PRAGMA. Its errors have an unknown outcome, because the statements around it have run. */
  async set(caller: BatchCaller, isMarked: boolean, limits: CallLimits): Promise<void> {
    const { database, sql } = this.#components
    const { client, namespace } = caller
    if (client === undefined) return
    try {
      if (!isMarked) {
        // Many drivers turn keys on for each connection, which must not cost a write.
        await database.readIndex(namespace, limits)
        if (!sql.keyMarks.has(client, 0)) return
      }
      const request = { ...markRequest(client, isMarked), mode: 'request' } as const
      const [result] = await database.runBatch(request, caller, freshRequestId(), limits)
      if (result?.kind === 'error') throw new DebrosError('LIMIT_EXCEEDED', result.message)
    } catch (cause) {
      if (!(cause instanceof DebrosError)) throw cause
      const message = `the statements have run, but PRAGMA foreign_keys may not apply to later ones: ${cause.message}`
      throw new DebrosError(cause.code, message, { outcome: 'unknown', cause })
    }
  }
}

/** Lets the caller's mark apply to a batch. */
export function followingMark(state: SessionState, { client }: BatchCaller): SessionState {
  return client === undefined ? state : { ...state, settings: { ...state.settings, keeps_children: 0 } }
}

/** Callers neither see nor choose this setting. */
export function withoutMark(state: SessionState): SessionState {
  const { keeps_children: _, ...settings } = state.settings
  return { ...state, settings }
}
