/** Sets and removes the marks of libSQL clients, see `sql/batches/pragma-marks.ts`. */

import { hash } from 'node:crypto'
import { ownerName } from '../../api/access/index.ts'
import type { CallOptions, RequestOptions, TransactionHandle } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import { freshRequestId, limitsOf, namedRequestId } from '../../cluster/index.ts'
import { markRequest, onlyReads, setsPragma } from '../../sql/index.ts'
import type { SessionState, SqlBatch } from '../../sql/portable/index.ts'
import type { BatchCaller } from './backend.ts'
import type { BackendComponents } from './components.ts'

const CLIENT_CHARS = 16

type Options = CallOptions & RequestOptions
type FinishedBatch = SqlBatch & { readonly transaction: TransactionHandle | undefined }

export class MarkedClients {
  readonly #components: BackendComponents
  #last = { text: '', client: '' }

  constructor(components: BackendComponents) {
    this.#components = components
  }

  /** Adds `client` to a caller that may turn keys off. No `name` reaches the mark of another credential or namespace. */
  identify(caller: BatchCaller, name: string | undefined): BatchCaller {
    const { namespace, principal, mayWrite, restricted } = caller
    if (name === undefined || !mayWrite || restricted !== undefined) return caller
    const text = JSON.stringify([namespace, ownerName(principal), name])
    if (this.#last.text !== text)
      this.#last = { text, client: hash('sha256', text, 'base64url').slice(0, CLIENT_CHARS) }
    // A literal that begins with a spread and adds properties takes V8's slow path.
    return Object.assign({}, caller, { client: this.#last.client })
  }

  /**
   * Updates the marks after a batch, given its final state and any transaction that it ran in. Returns whether its
   * `PRAGMA foreign_keys` took effect.
   */
  async follow(caller: BatchCaller, batch: FinishedBatch, options: Options): Promise<boolean> {
    if (caller.client === undefined) return false
    const {
      steps,
      state: { settings },
    } = batch
    const sets = (pragma: string): boolean => steps.some((step) => setsPragma(step, pragma))
    const setsKeys = !('keeps_children' in settings) && sets('foreign_keys')
    if (setsKeys) await this.#set('keeps_children', settings.foreign_keys === 0, caller, options)
    // Once its own stream has used this PRAGMA, it was not lost, and would only break the renames of another migration.
    // Nor is it lost in a transaction, whose statements all take one stream.
    const isLegacy = settings.legacy_alter_table === 1
    const isUsed = isLegacy && (batch.transaction !== undefined || !onlyReads(steps))
    if (isUsed || (!('legacy_renames' in settings) && sets('legacy_alter_table')))
      await this.#set('legacy_renames', isLegacy && !isUsed, caller, options)
    return setsKeys
  }

  async #set(setting: string, isMarked: boolean, caller: BatchCaller, options: Options): Promise<void> {
    const { database, sql } = this.#components
    const { client = '', namespace } = caller
    const limits = limitsOf(options)
    // Many drivers turn keys on for each connection, which must not cost a write. With an idempotency key it does, so
    // that a retry cannot undo a later PRAGMA.
    if (!isMarked && options.requestId === undefined) {
      await database.readIndex(namespace, limits)
      if (!sql.pragmaMarks.of(client).some((mark) => mark.setting === setting)) return
    }
    const request = { ...markRequest(client, setting, isMarked), mode: 'request' } as const
    const id = options.requestId && namedRequestId(options.requestId, namespace, Buffer.from(request.batch))
    const [result] = await database.runBatch(request, caller, id || freshRequestId(), limits)
    if (result?.kind === 'error') throw new DebrosError('LIMIT_EXCEEDED', result.message)
  }
}

/** Lets the caller's marks apply to a batch. */
export function followingMarks(state: SessionState, { client }: BatchCaller): SessionState {
  if (client === undefined) return state
  return { ...state, settings: Object.assign({}, state.settings, { keeps_children: 0, legacy_renames: 0 }) }
}

/** Callers neither see nor choose the settings of marks. `owns_keys` is theirs alone, and never reaches the engine. */
export function withoutMarks(state: SessionState, ownsKeys = false): SessionState {
  const { keeps_children, legacy_renames, owns_keys, ...settings } = state.settings
  return { ...state, settings: ownsKeys ? { ...settings, owns_keys: 1 } : settings }
}
