/**
 * `-disco-mode consul-kv` and `etcd-kv`: discovery through a leader record in Consul or etcd. The first node finds no
 * record, writes its own, and bootstraps the cluster. The others join through the node in the record. From then on, the
 * leader keeps the record up to date.
 */
import { hostname } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import type { DebrosNode } from '../../api/index.ts'
import { DebrosError, errorMessage, type Logger, parseHostPort, timerMs } from '../../base/index.ts'
import { isLoopbackHost } from '../../node/config/index.ts'
import type { JoinDiscovery } from './discovery.ts'
import type { LeaderRecord, LeaderStore } from './leader-stores.ts'

const REPORT_INTERVAL_MS = 5_000

/** The address fields of a leader record. A loopback address is qualified with the machine's host name. */
export function whereIs(addr: string): Pick<LeaderRecord, 'addr' | 'host'> {
  return isLoopbackHost(parseHostPort(addr)?.host ?? '') ? { addr, host: hostname() } : { addr }
}

interface LeaderDiscoveryInit {
  readonly mode: 'consul-kv' | 'etcd-kv'
  readonly key: string
  readonly self: LeaderRecord
}

export class LeaderDiscovery implements JoinDiscovery {
  readonly #store: LeaderStore
  readonly #logger: Logger
  readonly #init: LeaderDiscoveryInit
  #found: { readonly at: Date; readonly leader: LeaderRecord | undefined } | undefined
  #error: string | undefined

  constructor({ store, logger }: { store: LeaderStore; logger: Logger }, init: LeaderDiscoveryInit) {
    this.#store = store
    this.#logger = logger
    this.#init = init
  }

  /**
   * Tries to register this node as the leader in the discovery store, retrying on store errors. Returns true if that
   * succeeds, or if the stored record already has this node's address. Set `hasData` for a restarting node, to skip the
   * check of the record's host name.
   */
  async isFirst(options: { attempts: number; intervalMs: number; hasData?: boolean }): Promise<boolean> {
    const { attempts, intervalMs, hasData = false } = options
    const { self } = this.#init
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await this.#recordingError(async () => {
          if (await this.#store.claim(self)) return true
          const leader = hasData ? await this.#store.read() : await this.#leader()
          return leader?.addr === self.addr
        })
      } catch (error) {
        if (attempt >= attempts) throw error
        this.#logger.warn(
          { error: errorMessage(error) },
          'leader lookup in the discovery store failed; retrying',
        )
        await sleep(timerMs(intervalMs))
      }
    }
  }

  async lookUp(): Promise<readonly string[]> {
    const leader = await this.#recordingError(() => this.#leader())
    this.#found = { at: new Date(), leader }
    return leader === undefined || leader.addr === this.#init.self.addr ? [] : [leader.addr]
  }

  /**
   * Reads the leader record. Throws if it holds a loopback address of another machine, which this node could mistake
   * for its own.
   */
  async #leader(): Promise<LeaderRecord | undefined> {
    const leader = await this.#store.read()
    if (leader?.host === undefined || leader.host === hostname()) return leader
    throw new DebrosError(
      'RQLITED_REFUSED',
      `the leader is listed at ${leader.addr}, which only programs on its machine ${leader.host} can reach: start it ` +
        'with -raft-addr and an address that works for all',
    )
  }

  /** Periodically writes this node's record to the store while it is the leader. */
  report(node: DebrosNode): void {
    const report = async (): Promise<void> => {
      if (node.cluster.leader()?.id !== node.id) return
      const record = { id: node.id, api_addr: node.apiUrl ?? '', ...whereIs(node.raftAddress) }
      try {
        await this.#recordingError(() => this.#store.write(record))
      } catch (error) {
        this.#logger.debug(
          { error: errorMessage(error) },
          'failed to register as leader in the discovery store',
        )
      }
    }
    const timer = setInterval(() => void report().catch(() => {}), REPORT_INTERVAL_MS)
    const end = (): void => clearInterval(timer)
    node.stopped.then(end, end)
    void report().catch(() => {})
  }

  async #recordingError<T>(ask: () => Promise<T>): Promise<T> {
    try {
      const result = await ask()
      this.#error = undefined
      return result
    } catch (error) {
      this.#error = errorMessage(error)
      throw error
    }
  }

  describe(): object {
    const { mode, key } = this.#init
    return {
      mode,
      key,
      last_error: this.#error,
      ...(this.#found && { last_contact: this.#found.at.toISOString(), leader: this.#found.leader }),
    }
  }
}
