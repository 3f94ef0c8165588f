import type { RpcCaller } from '../../wire/rpc/index.ts'

/** The client pings the node after receiving nothing from it for this long. */
const SILENT_MS = 2_000
const PING = { method: 'ping', request: new Uint8Array(), timeoutMs: 5_000 }

/**
 * Detects a node that no longer responds, so that calls fail over. This takes pings, because a dead machine, unlike a
 * dead process, does not close its connections. Pings are only sent while calls are in flight, so an idle client costs
 * nothing.
 */
export class Heartbeat {
  /**
   * Gets the number of consecutive pings at which the node had no leader. While this is set, pings are sent even if
   * data arrives, because a partitioned node still delivers its local messages.
   */
  onPong: ((leaderless: number) => Promise<void>) | undefined
  readonly #caller: RpcCaller
  #timer: ReturnType<typeof setTimeout> | undefined
  #bytesReceived: number | undefined
  #leaderless = 0

  constructor(caller: RpcCaller) {
    this.#caller = caller
  }

  /** Call this before every call. The heartbeat runs while calls are in flight. */
  begin(): void {
    if (this.#timer !== undefined) return
    this.#bytesReceived = this.#caller.bytesReceived
    this.#leaderless = 0
    this.#wait()
  }

  /** Pings the node. Undefined if that fails. */
  hasLeader(): Promise<boolean | undefined> {
    return this.#caller.call(PING).then(
      ({ length }) => length === 0,
      () => undefined,
    )
  }

  #wait(): void {
    this.#timer = setTimeout(() => void this.#check(), SILENT_MS)
    // The heartbeat need not keep the process alive: each call's timeout timer already does.
    if (typeof this.#timer === 'object') this.#timer.unref()
  }

  async #check(): Promise<void> {
    const { calls, bytesReceived } = this.#caller
    const isSilent = bytesReceived === this.#bytesReceived
    if (calls > 0 && bytesReceived !== undefined && (isSilent || this.onPong)) await this.#ping()
    this.#bytesReceived = this.#caller.bytesReceived
    if (this.#caller.calls > 0) this.#wait()
    else this.#timer = undefined
  }

  async #ping(): Promise<void> {
    const before = this.#caller.bytesReceived
    const hasLeader = await this.hasLeader()
    // Even an error response proves that the node is alive.
    if (this.#caller.bytesReceived === before) this.#caller.abort('the node does not respond')
    if (hasLeader === undefined) return
    this.#leaderless = hasLeader ? 0 : this.#leaderless + 1
    await this.onPong?.(this.#leaderless)
  }
}
