/** A device's connection: slow, cut at any point, and with requests that arrive after the device has given up. */
import {
  type ClusterSide,
  type DeviceWrites,
  type ReplicaEvent,
  type ReplicaRequest,
  replicaRequestToWire,
} from '../../../src/api/index.ts'
import { DebrosError } from '../../../src/base/index.ts'
import type { User } from './node.ts'
import type { World } from './world.ts'

export const FAST = 1_000
export const SLOW = 0.2

export class SimulatedLink implements ClusterSide {
  readonly #world: World
  user: User
  isUp = true
  /** The probability that a message is lost. */
  faults = 0.02
  bytesPerMs = FAST
  /** The id under which the device last subscribed. */
  device = ''
  #inTransit = 0

  constructor(world: World, user: User) {
    this.#world = world
    this.user = user
  }

  get isIdle(): boolean {
    return this.#inTransit === 0
  }

  async #travel(bytes: number, signal: AbortSignal): Promise<void> {
    const { time, prng } = this.#world
    const ms = prng.between(1, 50) + Math.ceil(bytes / this.bytesPerMs)
    this.#inTransit++
    await time.sleep(ms, signal).finally(() => this.#inTransit--)
    if (ms > 1_000) this.#world.note('slow transfer')
    if (this.isUp && !prng.chance(this.faults)) return
    throw new DebrosError('PEER_CALL_LOST', 'the connection is gone', { retryable: true, outcome: 'unknown' })
  }

  #checkUp(): void {
    if (!this.isUp) throw new DebrosError('REPLICA_OFFLINE', 'there is no network', { retryable: true })
  }

  async write(writes: DeviceWrites, { signal }: { readonly signal: AbortSignal }): Promise<void> {
    const world = this.#world
    this.#checkUp()
    try {
      await this.#travel(100 * writes.writes.length, signal)
    } catch (error) {
      if (world.prng.chance(0.3)) void this.#arriveLate(writes)
      throw error
    }
    let failure: unknown
    try {
      world.receive(writes, this.user)
    } catch (error) {
      failure = error
    }
    await this.#travel(0, signal)
    if (failure !== undefined) throw failure
  }

  async #arriveLate(writes: DeviceWrites): Promise<void> {
    const world = this.#world
    const { node } = world
    await world.time.sleep(world.prng.between(1, 3_000))
    if (node !== world.node) return
    world.note('late request')
    try {
      world.receive(writes, this.user)
    } catch {
      // Nobody waits for the response.
    }
  }

  async *follow(
    request: ReplicaRequest,
    { signal }: { readonly signal: AbortSignal },
  ): AsyncGenerator<ReplicaEvent> {
    this.#checkUp()
    await this.#travel(replicaRequestToWire(request).length, signal)
    this.device = request.device
    let isWhole = false
    for await (const [event, bytes] of this.#world.node.follow(request, this.user, signal)) {
      await this.#travel(bytes, signal)
      if (event.type === 'parts') this.#world.note('digests compared')
      isWhole ||= event.type === 'rows' || request.have !== undefined
      if (event.type === 'changes' && !isWhole) this.#world.note('resumed from a cursor')
      yield event
    }
  }
}
