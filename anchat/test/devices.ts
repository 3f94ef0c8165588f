/** Sessions on one node, each behind a link that a test can break. */
import { DebrosError, type NetworkClient } from 'debros/client'
import { startCluster, type TestCluster } from 'debros/testing'
import { afterAll, beforeAll, onTestFinished } from 'vitest'
import type { Line } from '../src/core/lines.ts'
import { Session, type SessionInit } from '../src/core/session.ts'
import { newWallet } from '../src/core/wallet.ts'
import { setUp } from '../src/setup.ts'

/** What happens to a query. `late`: it times out, and is applied afterwards. */
export type Fate = 'fine' | 'down' | 'reply lost' | 'late'

let cluster: TestCluster

/** Call this once in a test file. */
export function useCluster(): void {
  beforeAll(async () => {
    cluster = await startCluster({ nodes: 1 })
    await setUp(cluster.client({ appName: 'anchat' }))
  })
  afterAll(() => cluster?.close())
}

function behind(client: NetworkClient, fateOf: (isWrite: boolean) => Fate, late: (() => Promise<unknown>)[]) {
  const database = client.database()
  const query = async (...call: Parameters<typeof database.query>) => {
    const isWrite = /INSERT|REPLACE|DELETE/.test(
      JSON.stringify(call[0], (_, one) => (one instanceof Uint8Array ? '' : one)),
    )
    const fate = fateOf(isWrite)
    if (fate === 'fine') return await database.query(...call)
    if (fate === 'reply lost') await database.query(...call).catch(() => {})
    if (fate === 'late') late.push(() => database.query(...call).catch(() => {}))
    throw new DebrosError('CALL_TIMEOUT', 'no reply', isWrite ? { outcome: 'unknown' } : { retryable: true })
  }
  const live = database.live.bind(database)
  return { database: () => ({ query, live }), pubsub: () => client.pubsub() } as unknown as NetworkClient
}

/** One browser or terminal. Its store outlasts its sessions. */
export class TestDevice {
  readonly wallet
  store = new Map<string, string>()
  /** The writes that are still under way. */
  readonly late: (() => Promise<unknown>)[] = []
  readonly printed: Line[] = []
  fate: (isWrite: boolean) => Fate = () => 'fine'
  session!: Session
  started!: Promise<void>
  readonly #client = cluster.client({ appName: 'anchat' })
  readonly #display: SessionInit['display']
  #crash = () => {}

  constructor(nick?: string, wallet = newWallet(), display: SessionInit['display'] = 'page') {
    this.wallet = wallet
    this.#display = display
    this.reload(nick)
    onTestFinished(async () => {
      this.crash()
      await this.#client.disconnect()
    })
  }

  /** Ends the session as a closed tab does: it saves nothing more, on the device or the cluster. */
  crash(): void {
    this.#crash()
  }

  reload(nick?: string): Promise<void> {
    this.crash()
    const { store, wallet } = this
    let isGone = false
    const session = new Session({
      ...{ wallet, nick, display: this.#display, retryMs: 5 },
      client: behind(this.#client, (isWrite) => (isGone ? 'down' : this.fate(isWrite)), this.late),
      store: {
        keys: () => store.keys(),
        get: (key) => store.get(key),
        set: (key, value) => isGone || store.set(key, value),
        delete: (key) => isGone || store.delete(key),
      },
      onLine: (line) => void (isGone || this.printed.push(line)),
    })
    this.#crash = () => {
      isGone = true
      session.status = 'unreachable'
      void session.stop()
    }
    const start = (): Promise<void> =>
      session.start().catch(async (error) => {
        if (!error.retryable) throw error
        await new Promise((resolve) => setTimeout(resolve, 5))
        if (!isGone) await start()
      })
    this.session = session
    this.started = start()
    return this.started
  }

  async type(...texts: string[]): Promise<string[]> {
    await this.started
    const outcomes = []
    for (const text of texts) outcomes.push(await this.session.type(text))
    return outcomes
  }

  chat(name: string) {
    return this.session.rooms.find((chat) => chat.name === name || chat.partner === name)
  }

  /** The messages of a room, or of the direct chat with an address. */
  messages(name: string): string[] {
    return this.texts(name, 'message')
  }

  texts(name: string, kind: Line['kind']): string[] {
    return (this.chat(name)?.lines ?? []).flatMap((line) => (line.kind === kind ? [line.text] : []))
  }
}
