/** Sets and removes the marks of libSQL clients, see `sql/batches/pragma-marks.ts`. */
import { hash } from 'node:crypto'
import { ownerName } from '../../api/access/index.ts'
import { DETERMINISM_LEVEL, DebrosError } from '../../base/index.ts'
import { type CallLimits, freshRequestId } from '../../cluster/index.ts'
import { CARRIED, markRequest, setsPragma } from '../../sql/index.ts'
import type { SessionState, SqlBatch } from '../../sql/portable/index.ts'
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

  /** Updates the marks after a batch, given its final state. Returns whether one of its PRAGMAs concerned them. */
  async follow(
    caller: BatchCaller,
    { steps, state: { settings } }: SqlBatch,
    limits: CallLimits,
  ): Promise<boolean> {
    const { database, sql } = this.#components
    const { client, namespace } = caller
    if (client === undefined) return false
    const sent = CARRIED.filter(
      ({ pragma, setting }) => !(setting in settings) && steps.some((step) => setsPragma(step, pragma)),
    )
    for (const { pragma, value, setting } of sent) {
      const isMarked = settings[pragma] === value
      if (!isMarked) {
        // Many drivers turn keys on for each connection, which must not cost a write.
        await database.readIndex(namespace, limits)
        if (!sql.pragmaMarks.has(client, setting, 0)) continue
      }
      const request = { ...markRequest(client, setting, isMarked), mode: 'request' } as const
      const [result] = await database.runBatch(request, caller, freshRequestId(), limits)
      if (result?.kind === 'error') throw new DebrosError('LIMIT_EXCEEDED', result.message)
    }
    return sent.length > 0
  }
}

/** Lets the caller's marks apply to a batch. */
export function followingMarks(state: SessionState, { client }: BatchCaller): SessionState {
  if (client === undefined) return state
  return { ...state, settings: { ...state.settings, keeps_children: 0, legacy_renames: 0 } }
}

/** Callers neither see nor choose these settings. */
export function withoutMarks(state: SessionState): SessionState {
  const { keeps_children: _, legacy_renames: __, ...settings } = state.settings
  return { ...state, settings }
}
