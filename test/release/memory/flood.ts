/**
 * Floods a node through one row of the table:
 *
 * 1. Slow and stalled callers start first, to take what memory they can get. Each makes one attempt.
 * 2. Fast callers retry until they have all their data. The others keep stalling, so they must give way.
 * 3. A few of the others continue at full speed, and must get all their data or notice that they did not. The rest leave.
 *
 * All the while, a small write and a small read must succeed at the first attempt.
 */
import assert from 'node:assert/strict'
import { setMaxListeners } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import type { NetworkClient } from '../../../src/client/index.ts'
import { peakResidentMb } from '../../processes/linux.ts'
import { type Caller, CutOff, classify, Rejected } from './flood-calls.ts'
import { newClient } from './flood-data.ts'
import type { Row } from './flood-rows.ts'
import type { MeasuredNode } from './measured-node.ts'
import { openSlowLink } from './slow-link.ts'

const HEAD_START_MS = 3_000
/** The least time that fast and stalled callers share. */
const HOLD_MS = 2_000
const RETRY_MS = 500
const SLOW_BYTES_PER_SECOND = 3e6
/** How many slow, stalled and paused callers each continue at the end. */
const RESUMED = 2
/** Only reached by a flood that hangs. */
export const FLOOD_MS_MAX = 600_000

type Speed = keyof Row['callers']

export async function flood(
  node: MeasuredNode,
  row: Row,
  { apiKey, scale }: { apiKey: string; scale: number },
) {
  const counts = { finished: 0, cutOff: 0, left: 0, rejected: {} as Record<string, number> }
  const failure = Promise.withResolvers<never>()
  const over = new AbortController()
  setMaxListeners(0, over.signal)
  const pause = (ms: number) => sleep(ms, undefined, { signal: over.signal })
  const operator = newClient({ appName: 'default', bootstrapPeers: [node.clientAddress] })
  const [http, , p2p, gateway] = node.ports
  const port = { rqlite: http, gateway, url: gateway, library: p2p }[row.via]
  const callers: Awaited<ReturnType<typeof createCaller>>[] = []
  let peakBytes = 0
  /** How long the fast callers took. Undefined if they have not finished. */
  let fastSeconds: number | undefined

  async function createCaller(speed: Speed, n: number, mustFinish: boolean) {
    const slowness = {
      bytesPerSecond: speed === 'slow' ? SLOW_BYTES_PER_SECOND : 0,
      freeBytes: speed === 'stalled' && row.uploadBytes ? 0.8 * row.uploadBytes : 32_000,
      isUpload: row.uploadBytes !== undefined,
    }
    const link = speed === 'slow' || speed === 'stalled' ? await openSlowLink(port, slowness) : undefined
    const address = `127.0.0.1:${link?.port ?? port}`
    const target = row.via === 'url' ? { url: `http://${address}` } : { bootstrapPeers: [address] }
    const [leaving, unpaused] = [new AbortController(), Promise.withResolvers<void>()]
    setMaxListeners(0, leaving.signal)
    let client: NetworkClient | undefined
    let [hasPaused, isDone] = [false, false]
    const caller: Caller = {
      n,
      address,
      apiKey,
      signal: leaving.signal,
      client: () => (client ??= newClient({ appName: 'default', apiKey, ...target })),
      pace() {
        hasPaused = speed === 'paused'
        return hasPaused ? unpaused.promise : undefined
      },
    }

    /** Whether to try again. */
    async function attempt() {
      try {
        await row.call(caller)
        if (!leaving.signal.aborted) counts.finished++
        return false
      } catch (thrown) {
        if (leaving.signal.aborted) return false
        const error = classify(thrown)
        if (error instanceof CutOff) counts.cutOff++
        else if (error instanceof Rejected)
          counts.rejected[error.code] = (counts.rejected[error.code] ?? 0) + 1
        // Every request of the table is small enough for the node, so none may fail for good.
        if (!(error instanceof CutOff || error.isRetryable)) throw error
        return mustFinish
      }
    }

    const resume = () => {
      link?.release()
      unpaused.resolve()
    }
    return {
      speed,
      mustFinish,
      resume,
      done: undefined as Promise<void> | undefined,
      isHolding: () => !isDone && (hasPaused || link?.hasSlowed() === true),
      isDone: () => isDone,
      start() {
        this.done = (async () => {
          while (await attempt()) await pause(RETRY_MS)
          isDone = true
        })().catch(failure.reject)
      },
      async leave() {
        if (leaving.signal.aborted) return
        if (!isDone) counts.left++
        leaving.abort()
        link?.close()
        resume()
        await client?.disconnect()
      },
    }
  }

  async function rqlite(path: string, statement: unknown[]) {
    const init = { method: 'POST', body: JSON.stringify([statement]), signal: over.signal }
    const response = await fetch(`${node.url}/db/${path}`, init)
    const text = await response.text()
    assert(response.ok && !text.includes('"error"'), `a small ${path} has failed: ${response.status} ${text}`)
    return JSON.parse(text).results[0]
  }

  async function smallRequests(round: number) {
    await rqlite('execute', ['REPLACE INTO small VALUES (1, ?)', round])
    assert.deepEqual((await rqlite('query', ['SELECT n FROM small'])).values, [[round]])
  }

  async function term() {
    const { store } = await (await fetch(`${node.url}/status`)).json()
    return store.raft.term ?? assert.fail('the status has no term')
  }

  function measure() {
    try {
      peakBytes = peakResidentMb(node.pid) * 1e6
    } catch {} // the node has ended, and the last measurement stands
  }

  /** Returns a function that ends the repetition, once its current round has succeeded. */
  function repeat(everyMs: number, work: (round: number) => unknown) {
    let isRunning = true
    const running = (async () => {
      for (let round = 0; isRunning; round++) await Promise.all([work(round), pause(everyMs)])
    })().catch(failure.reject)
    return () => {
      isRunning = false
      return running
    }
  }

  /** The operator's own large requests may be turned away like any other. */
  async function meanwhile(round: number) {
    for (;;) {
      try {
        return await row.meanwhile?.run(operator, round)
      } catch (error) {
        if (!error.retryable) throw error
        await pause(RETRY_MS)
      }
    }
  }

  async function run() {
    await smallRequests(-1)
    const termBefore = await term()
    for (const [speed, count] of Object.entries(row.callers) as [Speed, number][]) {
      // The additional fast callers of a larger flood make one attempt, so that it does not take ten times as long.
      for (let i = 0; i < Math.ceil(count * scale); i++)
        callers.push(await createCaller(speed, callers.length + 1, speed === 'fast' && i < count))
    }
    const fast = callers.filter(({ speed }) => speed === 'fast')
    const others = callers.filter(({ speed }) => speed !== 'fast')
    const stopSmall = repeat(250, smallRequests)
    const stopMeanwhile = repeat(row.meanwhile?.everyMs ?? 1_000, meanwhile)

    for (const [i, caller] of others.entries()) {
      caller.start()
      // Otherwise the kernel's queue of connections overflows, and decides who gets in.
      if (i % 50 === 49) await pause(50)
    }
    const untilMs = Date.now() + HEAD_START_MS
    while (Date.now() < untilMs && !others.every((one) => one.isHolding() || one.isDone())) await pause(50)

    for (const caller of fast) caller.start()
    const required = fast.filter(({ mustFinish }) => mustFinish)
    const fastStartMs = Date.now()
    const finished = Promise.all(required.map(({ done }) => done)).then(() => {
      if (!over.signal.aborted) fastSeconds = (Date.now() - fastStartMs) / 1000
    })
    await (row.stays ? pause(3 * HOLD_MS) : Promise.all([finished, pause(HOLD_MS)]))

    const resumed = ['slow', 'stalled', 'paused'].flatMap((speed) =>
      others.filter((one) => one.speed === speed && one.isHolding()).slice(0, RESUMED),
    )
    const staying = [...required, ...resumed]
    await Promise.all(callers.filter((one) => !staying.includes(one)).map((one) => one.leave()))
    for (const caller of resumed) caller.resume()
    await Promise.all(staying.map((one) => one.done.then(one.leave)))
    await Promise.all([stopSmall(), stopMeanwhile()])
    await row.afterwards?.(operator)
    assert.equal(await term(), termBefore, 'an election has happened')
  }

  const startMs = Date.now()
  const measuring = setInterval(measure, 50)
  const deadline = setTimeout(() => failure.reject(new Error('the flood has not ended')), FLOOD_MS_MAX)
  const ended = node.ended.then((how) => new Error(`the node has ended: ${how}`))
  void ended.then(failure.reject)
  // Callers may notice the node's end before this process does, but the end is the better explanation.
  const error = await Promise.race([run(), failure.promise]).catch((error) =>
    Promise.race([ended, sleep(500, error)]),
  )
  const seconds = (Date.now() - startMs) / 1000
  measure()
  clearInterval(measuring)
  clearTimeout(deadline)
  over.abort()
  await Promise.all([operator.disconnect(), ...callers.map((caller) => caller.leave())])
  return {
    ...counts,
    callers: callers.length,
    peakBytes,
    seconds,
    fastSeconds,
    error: error as Error | undefined,
  }
}
