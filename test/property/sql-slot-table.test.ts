/** Tables that share their unchanged sections, against plain arrays. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { SlotTable } from '../../src/sql/pages/file-view.ts'
import { PageStore } from '../../src/sql/pages/page-store.ts'
import { newBase, SLOT_BYTES } from '../../src/sql/pages/pages.ts'

const SLOTS = 16
const { pages } = filledStore()

/** Each slot is filled with its number. */
function filledStore() {
  const store = new PageStore()
  for (let i = 0; i < SLOTS; i++) {
    const slot = store.allocate()
    store.pages.slot(slot).fill(slot)
  }
  return store
}

const slot = fc.nat(SLOTS - 1)
const step = fc.oneof(
  fc.record({ kind: fc.constant('set'), at: fc.nat(), slot }),
  fc.record({ kind: fc.constant('resize'), by: fc.integer({ min: -2_500, max: 2_500 }), slot }),
  fc.record({ kind: fc.constant('share') }),
)

test('slot table - every thread keeps its own version, whatever the others change', { tags: 'ci' }, () => {
  fc.assert(
    fc.property(fc.nat(30_000), fc.array(fc.tuple(fc.nat(), step), { maxLength: 20 }), (count, steps) => {
      const base = newBase(count).fill(1)
      const threads = [{ table: new SlotTable(), model: [...base] }]
      threads[0]!.table.reset(base)
      for (const [which, step] of steps) {
        const { table, model } = threads[which % threads.length]!
        const set = (at: number, slot: number) => {
          model[at] = slot
          table.set(at, slot)
        }
        if (step.kind === 'set' && model.length > 0) set(step.at % model.length, step.slot)
        if (step.kind === 'resize') {
          if (step.by < 0) model.length = Math.max(0, model.length + step.by)
          for (let i = 0; i < step.by; i++) set(model.length, step.slot)
        }
        if (step.kind === 'share') {
          const { base, moved } = structuredClone(table.whole(model.length))
          const other = new SlotTable()
          other.reset(base)
          for (let i = 0; i < moved.length; i += 2) other.set(moved[i]!, moved[i + 1]!)
          threads.push({ table: other, model: [...model] })
        }
      }
      for (const { table, model } of threads) {
        expect(model.findIndex((slot, at) => table.get(at) !== slot)).toBe(-1)
        // Across the borders of sections, and the end of the file.
        for (const at of [1_024, 2_048, model.length].filter((at) => at > 0 && at <= model.length)) {
          const bytes = new Uint8Array(2)
          const read = table.read(pages, model.length * SLOT_BYTES, bytes, at * SLOT_BYTES - 1)
          expect([...bytes.subarray(0, read)]).toEqual(model.slice(at - 1, at + 1))
        }
      }
    }),
  )
})

test('slot table - threads share the memory of a large one, unless much of it has changed', () => {
  const base = newBase(100_000)
  const table = new SlotTable()
  table.reset(base)
  table.set(5_000, 7)
  expect(base.buffer).toBeInstanceOf(SharedArrayBuffer)
  expect(table.whole(100_000).base).toBe(base)
  expect([...table.whole(100_000).moved]).toEqual([5_000, 7])
  for (let at = 0; at < 100_000; at += 1_000) table.set(at, 8)
  const renewed = table.whole(100_000)
  expect(renewed.moved).toHaveLength(0)
  expect(table.whole(100_000).base).toBe(renewed.base)
})
