import type { LookupService, LookupShare } from '../../api/index.ts'
import type { LookupAnswer, LookupQuestion } from './lookup-messages.ts'

/** How often to bring an idle thread up to date, which would otherwise keep memory that is no longer used. */
const TEND_MS = 5_000

/** In the main thread: says which version of the databases a thread may read. `lookups` is undefined until there are any. */
export class LookupPart {
  readonly #lookups: () => LookupService | undefined
  readonly #post: (answer: LookupAnswer) => void
  #share: LookupShare | undefined
  #tending: NodeJS.Timeout | undefined

  constructor(lookups: () => LookupService | undefined, post: (answer: LookupAnswer) => void) {
    this.#lookups = lookups
    this.#post = post
  }

  receive(question: LookupQuestion): void {
    if (question.kind === 'open') this.#open()
    else if (question.kind === 'version') void this.#answer(question)
    else void this.#read(question)
  }

  close(): void {
    clearInterval(this.#tending)
    this.#share?.close()
  }

  #open(): void {
    this.#share ??= this.#lookups()?.share()
    if (this.#share === undefined) return // it asks again
    this.#tending ??= setInterval(() => {
      if (this.#share?.isStale === true) void this.#answer({ id: 0, level: 'none' })
    }, TEND_MS).unref()
    this.#post({ kind: 'open', init: this.#share.init })
    void this.#answer({ id: 0, level: 'none' }) // it has to know a version before it can examine queries
  }

  async #answer({
    id,
    level,
  }: Pick<Extract<LookupQuestion, { kind: 'version' }>, 'id' | 'level'>): Promise<void> {
    const take = await this.#share?.version(level)
    this.#post({ kind: 'version', id, version: take?.() })
  }

  async #read({ id, namespace, statements }: Extract<LookupQuestion, { kind: 'read' }>): Promise<void> {
    const read = await this.#share?.read(namespace, statements).catch(() => undefined) // it stays here
    this.#post({ kind: 'read', id, results: read?.results, version: read?.version() })
  }
}
