/** See `scenario.ts`. Here the follower only stops applying entries; `faults/withdrawal.test.ts` stops its process. */
import { isDeepStrictEqual } from 'node:util'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { connect, Exchange } from './probes.ts'
import { startRig } from './rig.ts'
import {
  expectNoCommit,
  expectSuspended,
  expectWithdrawn,
  KINDS,
  LEAK,
  OLD,
  plant,
  SECRET,
  stateOf,
  TABLE,
} from './scenario.ts'

const SLOW = { tags: 'ci', timeout: 240_000 }

describe.each([0, 2])('with %i I/O workers', (threads) => {
  let rig: Awaited<ReturnType<typeof startRig>>
  beforeAll(async () => {
    rig = await startRig(threads)
  })
  afterAll(() => rig?.stop())
  const kinds = Object.keys(KINDS).map((kind, i) => [kind, i])

  test.for(kinds)('withdrawal - of %s holds on every interface', SLOW, async ([kind, i]) => {
    await expectWithdrawn(rig, kind, kind.includes('end user') ? 'notes' : `withdrawn${i}`)
    expect(rig.batches[1], 'the withdrawal and the secret are in one batch').toMatch(
      new RegExp(`(grants|keys).*${SECRET}`, 's'),
    )
  })

  test.for(kinds)('withdrawal - of %s stops an open transaction', SLOW, async ([kind, i]) => {
    await expectNoCommit(rig, kind, kind.includes('end user') ? 'commits' : `committing${i}`)
  })

  test(
    "withdrawal - the first rules end a claiming wallet's SQL rights on every interface",
    SLOW,
    async () => {
      await expectSuspended(rig, 'claimed')
    },
  )
})

test(
  'withdrawal - the table lists every interface, and what it does for a caller with all rights',
  SLOW,
  async () => {
    const rig = await startRig(0)
    onTestFinished(() => rig.stop())
    let count = 0
    const fresh = async (hasSecret: boolean) => {
      const namespace = `control${count++}`
      const holder = {
        ...(await plant(rig, namespace, OLD)),
        ...(hasSecret && (await plant(rig, namespace, SECRET))),
      }
      const { apiKey } = await KINDS['an API key'](rig, namespace)
      await rig.caughtUp()
      const connected = await connect(rig.follower, { ...holder, apiKey })
      onTestFinished(() => connected[Symbol.asyncDispose]())
      return { namespace, probes: connected.probes, state: await stateOf(rig, namespace) }
    }
    let shared = await fresh(true)
    expect.soft([...shared.probes.keys()].sort()).toEqual([...TABLE.keys()].sort())

    for (const name of shared.probes.keys()) {
      const does = TABLE.get(name) ?? '-'
      const isEarly = /follows|continues/.test(does)
      const { namespace, probes, state } = isEarly ? await fresh(false) : shared
      const later = Promise.withResolvers<void>()
      const exchange = new Exchange(probes.get(name), later.promise)
      await exchange.begun
      if (isEarly) await plant(rig, namespace, SECRET)
      const before = isEarly ? await stateOf(rig, namespace) : state
      later.resolve()
      if (/continues|commits/.test(does)) await exchange.ended
      if (/reads|follows/.test(does)) await expect.poll(() => exchange.text, { message: name }).toMatch(LEAK)
      const hasChanged = async () => !isDeepStrictEqual(before, await stateOf(rig, namespace))
      if (/writes/.test(does)) await expect.poll(hasChanged, { message: name }).toBe(true)
      await exchange.close()
      const changes = await hasChanged()
      if (changes && !isEarly) shared = await fresh(true)
      expect
        .soft([LEAK.test(exchange.text), changes], `${name}: ${exchange.text.slice(0, 200)}`)
        .toEqual([/reads|follows/.test(does), /writes|commits/.test(does)])
    }
  },
)
