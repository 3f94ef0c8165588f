import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { createPrng } from '../../../../src/base/index.ts'
import {
  DedupTable,
  encodeRecordedOutcome,
  firstOutcome,
  type OutcomeLimits,
  type RecordedOutcome,
  type RequestTag,
} from '../../../../src/raft/dedup/index.ts'
import { readOutcome } from '../../../../src/raft/dedup/outcome-codec.ts'

const LIMITS: OutcomeLimits = { countMax: 3, bytesMax: 10_000, outcomeBytesMax: 8, ageMaxMs: 1_000 }

function tag(name: string, since = 0, timeMs = 0): RequestTag {
  return { id: name.padEnd(16, '.'), since, timeMs }
}

function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text)
}

/** The indexes that are forgotten while `run` runs. */
function forgottenBy(history: DedupTable, run: () => void): number[] {
  const before = [...history.entries()].map(({ index }) => index)
  run()
  return before.filter((index) => index <= history.forgottenThrough)
}

function decodeRememberedOutcome(bytes: Uint8Array) {
  const first = firstOutcome(bytes)
  const view = new DataView(bytes.buffer, bytes.byteOffset)
  return first && { remembered: readOutcome(view, 0), byteLength: first.bytes.length }
}

/** The outcomes after encoding and decoding. */
function readBack(history: DedupTable): RecordedOutcome[] {
  return [...history.entries()].map((remembered) => {
    const decoded = decodeRememberedOutcome(encodeRecordedOutcome(remembered))
    if (decoded === undefined) throw new Error('an outcome that was just encoded is cut off')
    return decoded.remembered
  })
}

describe('outcome history', () => {
  test('a repeated request gets its first outcome', () => {
    const history = new DedupTable(LIMITS)
    expect(history.lookup(tag('a'))).toEqual({ kind: 'new' })
    history.record(tag('a'), 7, bytes('done'))
    expect(history.lookup(tag('a', 99))).toEqual({
      kind: 'known',
      remembered: { id: tag('a').id, index: 7, timeMs: 0, outcome: bytes('done') },
    })
  })

  test('a request too old to be remembered is not taken for a new one', () => {
    const history = new DedupTable(LIMITS)
    for (const [i, name] of ['a', 'b', 'c', 'd'].entries()) history.record(tag(name), 10 + i, bytes(name))
    expect(history.forgottenThrough).toBe(10)
    expect(history.lookup(tag('a', 9))).toEqual({ kind: 'forgotten' })
    expect(history.lookup(tag('x', 9))).toEqual({ kind: 'forgotten' })
    expect(history.lookup(tag('x', 10))).toEqual({ kind: 'new' })
    expect(history.lookup(tag('b', 9)).kind).toBe('known')
  })

  test('an outcome too large to keep is still known to exist', () => {
    const history = new DedupTable(LIMITS)
    history.record(tag('a'), 7, bytes('more than eight'))
    expect(history.lookup(tag('a'))).toMatchObject({
      kind: 'known',
      remembered: { index: 7, outcome: undefined },
    })
  })

  test('outcomes expire by the clock of the newest request, which may go back', () => {
    const history = new DedupTable(LIMITS)
    history.record(tag('a', 0, 5_000), 1, bytes(''))
    history.record(tag('b', 0, 5_500), 2, bytes(''))
    const remember = (name: string, timeMs: number, index: number) =>
      forgottenBy(history, () => history.record(tag(name, 0, timeMs), index, bytes('')))
    expect(remember('c', 6_200, 3)).toEqual([1])
    // A leader whose clock is ahead makes the others forget early, but only once.
    expect(remember('d', 90_000, 4)).toEqual([2, 3])
    expect(remember('e', 6_300, 5)).toEqual([])
    expect(history.lookup(tag('e')).kind).toBe('known')
  })

  test('forgetting by index spares newer ones, whatever their clocks say', () => {
    const history = new DedupTable(LIMITS)
    for (const [i, name] of ['a', 'b', 'c'].entries()) history.record(tag(name, 0, 5_000), i + 1, bytes(name))
    history.forgetThrough(2)
    expect([...history.entries()].map(({ index }) => index)).toEqual([3])
    expect([history.forgottenThrough, history.size]).toEqual([2, 1])
    history.forgetThrough(1)
    expect([history.forgottenThrough, history.size]).toEqual([2, 1])
    history.record(tag('d', 0, 0), 4, bytes(''))
    history.record(tag('e', 0, 0), 5, bytes(''))
    expect(history.size).toBe(3)
    history.forgetThrough(9)
    expect([history.forgottenThrough, history.size]).toEqual([5, 0])
  })

  test('the bytes of all outcomes together are bounded', () => {
    const history = new DedupTable({ ...LIMITS, countMax: 100, bytesMax: 150 })
    history.record(tag('a'), 1, bytes('12345678'))
    history.record(tag('b'), 2, bytes('12345678'))
    expect(history.size).toBe(2)
    history.record(tag('c'), 3, bytes('12345678'))
    expect(history.size).toBe(2)
  })

  test('however many come and go, the newest are remembered, and each is forgotten once', () => {
    const history = new DedupTable(LIMITS)
    for (let index = 1; index <= 500; index++) {
      if (index === 200) history.replace([...history.entries()], history.forgottenThrough)
      const forgotten = forgottenBy(history, () => history.record(tag(`${index}`), index, bytes('x')))
      expect(forgotten).toEqual(index > LIMITS.countMax ? [index - 3] : [])
      const kept = [index - 2, index - 1, index].filter((each) => each > 0)
      expect([...history.entries()].map((each) => each.index)).toEqual(kept)
    }
    expect(forgottenBy(history, () => history.record(tag('later', 0, 9_000), 501, bytes('')))).toHaveLength(3)
    expect([...history.entries()].map((each) => each.index)).toEqual([501])
    history.clear()
    expect(history.size).toBe(0)
    history.record(tag('anew', 0, 99_000), 502, bytes(''))
    expect([...history.entries()].map((each) => each.index)).toEqual([502])
  })

  test('a history read back remembers and forgets the same', () => {
    const request = fc.record({ timeMs: fc.nat(3_000), outcome: fc.uint8Array({ maxLength: 12 }) })
    fc.assert(
      fc.property(
        fc.array(request, { maxLength: 20 }),
        fc.array(request, { maxLength: 10 }),
        (before, after) => {
          const original = new DedupTable(LIMITS)
          for (const [i, { timeMs, outcome }] of before.entries()) {
            original.record(tag(`${i}`, 0, timeMs), i + 1, outcome)
          }
          const copy = new DedupTable(LIMITS)
          copy.replace(readBack(original), original.forgottenThrough)
          for (const [i, { timeMs, outcome }] of after.entries()) {
            const index = before.length + i + 1
            const remembered = original.record(tag(`${index}!`, 0, timeMs), index, outcome)
            expect(copy.record(tag(`${index}!`, 0, timeMs), index, outcome)).toEqual(remembered)
          }
          expect([...copy.entries()]).toEqual([...original.entries()])
          expect(copy.forgottenThrough).toBe(original.forgottenThrough)
        },
      ),
    )
  })

  test('thousands of large and small outcomes are those of a plain list, whatever is tried and taken back', {
    tags: 'ci',
  }, () => {
    const limits: OutcomeLimits = {
      countMax: 1_500,
      bytesMax: 500_000,
      outcomeBytesMax: 16_384,
      ageMaxMs: 1e9,
    }
    const history = new DedupTable(limits)
    const prng = createPrng(7)
    const sizeOf = ({ outcome }: RecordedOutcome): number => 64 + (outcome?.length ?? 0)
    let expected: RecordedOutcome[] = []
    let index = 0
    for (let round = 0; round < 200; round++) {
      const before = { expected, entries: history.entries(), forgottenThrough: history.forgottenThrough }
      expected = [...expected]
      let bytes = expected.reduce((sum, each) => sum + sizeOf(each), 0)
      history.try()
      for (let left = prng.between(1, 60); left > 0; left--) {
        const length = prng.chance(0.03) ? prng.between(0, 17_000) : prng.between(0, 40)
        const outcome = new Uint8Array(length).fill(++index)
        history.record(tag(`${index}`), index, outcome)
        const kept = length <= limits.outcomeBytesMax ? outcome : undefined
        const remembered = { id: tag(`${index}`).id, index, timeMs: 0, outcome: kept }
        expected.push(remembered)
        bytes += sizeOf(remembered)
        while (expected.length > limits.countMax || bytes > limits.bytesMax) {
          bytes -= sizeOf(expected.shift() as RecordedOutcome)
        }
      }
      if (prng.chance(0.3)) {
        history.takeBack()
        expected = before.expected
        expect(history.forgottenThrough).toBe(before.forgottenThrough)
      } else history.settle()
      expect(history.size).toBe(expected.length)
      if (round % 20 > 0) continue
      const digest = ({ id, index, outcome }: RecordedOutcome) =>
        `${id} ${index} ${outcome && Buffer.from(outcome).toString('hex', 0, 50)} ${outcome?.length}`
      expect(Array.from(history.entries(), digest)).toEqual(expected.map(digest))
      expect(Array.from(before.entries, digest)).toEqual(before.expected.map(digest))
      const encoded = Array.from(history.entries().encoded(), ({ index, bytes }) => {
        const decoded = decodeRememberedOutcome(bytes)
        expect(decoded).toMatchObject({ byteLength: bytes.byteLength, remembered: { index } })
        return digest(decoded?.remembered as RecordedOutcome)
      })
      expect(encoded).toEqual(expected.map(digest))
      const ids = new Set(expected.map(({ id }) => id))
      const mistaken = before.expected.filter(
        ({ id }) => ids.has(id) !== (history.lookup({ id, since: index, timeMs: 0 }).kind === 'known'),
      )
      expect(mistaken).toEqual([])
    }
  })

  test('what was tried can be taken back: nobody can tell that it was', () => {
    const step = fc.record({ length: fc.nat(12), timeMs: fc.nat(3_000) })
    fc.assert(
      fc.property(
        fc.array(step, { maxLength: 8 }),
        fc.array(step, { maxLength: 8 }),
        fc.array(step, { maxLength: 8 }),
        (before, tried, after) => {
          const [history, twin] = [new DedupTable(LIMITS), new DedupTable(LIMITS)]
          let index = 0
          const record = (to: DedupTable, { length, timeMs }: (typeof before)[number]): void => {
            to.record(tag(`${index}`, 0, timeMs), index, new Uint8Array(length))
          }
          for (const each of before) {
            index++
            for (const to of [history, twin]) record(to, each)
          }
          history.try()
          for (const each of tried) {
            index++
            record(history, each)
          }
          history.takeBack()
          index -= tried.length
          for (const each of [undefined, ...after]) {
            index++
            if (each !== undefined) for (const to of [history, twin]) record(to, each)
            expect([...history.entries()]).toEqual([...twin.entries()])
            expect(history.forgottenThrough).toBe(twin.forgottenThrough)
            expect(history.size).toBe(twin.size)
          }
        },
      ),
    )
  })

  test('truncated bytes are not an outcome', () => {
    const history = new DedupTable(LIMITS)
    history.record(tag('a'), 1, bytes('one'))
    const [remembered] = history.entries()
    const encoded = encodeRecordedOutcome(remembered as RecordedOutcome)
    for (let length = 0; length < encoded.length; length++) {
      expect(decodeRememberedOutcome(encoded.subarray(0, length))).toBeUndefined()
    }
    expect(decodeRememberedOutcome(new Uint8Array([...encoded, 0]))?.byteLength).toBe(encoded.length)
  })
})
