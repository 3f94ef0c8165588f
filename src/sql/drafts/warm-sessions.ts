/**
 * Keeps the connections of ended drafts, so that the namespace's next transaction need not parse its schema. Only the
 * schema is kept: compiled statements would make a draft cheaper than its replay at commit.
 */
import type { Publication } from '../engine/publication.ts'
import type { FileView } from '../pages/file-view.ts'
import type { SessionFactory, SqliteSession } from '../session/session.ts'
import type { OverlayFile } from './overlay-file.ts'

const SESSIONS_MAX = 8
/** How much memory a kept instance may have grown by. */
const GROWTH_BYTES_MAX = 16 * 1024 * 1024

/** Names all that a connection derives from a database: its file, its schema and its statistics. */
export class SchemaKeys {
  readonly #published: { file(namespace: string): FileView | undefined }
  /** A restore or a deletion gives a namespace another view. */
  readonly #epochs = new WeakMap<FileView, number>()
  #lastEpoch = 0

  constructor(published: { file(namespace: string): FileView | undefined }) {
    this.#published = published
  }

  /** Call this with every publication, once it is applied. */
  follow({ databases }: Publication): void {
    for (const { namespace, outdatesReaders } of databases) {
      const view = outdatesReaders && this.#published.file(namespace)
      if (view) this.#epochs.delete(view)
    }
  }

  of(namespace: string): string | undefined {
    const view = this.#published.file(namespace)
    if (!view?.size) return undefined
    if (!this.#epochs.has(view)) this.#epochs.set(view, ++this.#lastEpoch)
    return `${this.#epochs.get(view)} ${view.schema}`
  }
}

interface WarmSession {
  readonly session: SqliteSession
  readonly file: OverlayFile
}

export class WarmSessions {
  readonly #sessions: SessionFactory
  /** The least recently used first. */
  readonly #kept = new Map<string, WarmSession>()

  constructor(sessions: SessionFactory) {
    this.#sessions = sessions
  }

  take(key: string): WarmSession | undefined {
    const warm = this.#kept.get(key)
    this.#kept.delete(key)
    return warm
  }

  /** Keeps or releases the session. */
  offer(key: string, warm: WarmSession): void {
    const { session } = warm
    if (this.#kept.has(key) || session.memoryBytes - session.initialBytes > GROWTH_BYTES_MAX) {
      this.#sessions.release(session)
      return
    }
    this.#kept.set(key, warm)
    const [oldest = ''] = this.#kept.keys()
    const evicted = this.#kept.size > SESSIONS_MAX && this.take(oldest)
    if (evicted) this.#sessions.release(evicted.session)
  }
}
