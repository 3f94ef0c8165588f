import { expect, it } from 'vitest'
import { packItems, unpackItems } from '../../../src/sql/engine/packed-entries.ts'
import { encodeSqlEntry, type SqlApplyItem, SqlEntryDecoder } from '../../../src/sql/index.ts'
import { stmt, tag } from './support.ts'

const PLACE = { namespace: 'n', mode: 'execute', transaction: false, timeMs: 1, seed: 1 } as const

function itemOf(index: number, bytes: number): SqlApplyItem {
  const command = {
    ...PLACE,
    statements: [stmt('INSERT INTO t VALUES (?)', [`${index}`.padEnd(bytes, '.')])],
  }
  return { index, command, wantResults: index % 2 === 0 }
}

function groupsOf(items: readonly SqlApplyItem[]): (readonly SqlApplyItem[])[] {
  const packed = packItems(
    items.map((item) =>
      item.command.mode === 'load' || item.index % 5 === 0
        ? item // in addition to the bytes
        : { ...item, entry: encodeSqlEntry({ request: tag(`${item.index}`), command: item.command }) },
    ),
  )
  return [...unpackItems(packed, new SqlEntryDecoder())]
}

function shapeOf({ index, command, wantResults }: SqlApplyItem): unknown[] {
  const [statement] = command.mode === 'load' ? [] : command.statements
  return [index, wantResults, parseInt(String(statement?.positional[0]), 10)]
}

it('apply batches - a large one is decoded in groups, in order', () => {
  const items = Array.from({ length: 50 }, (_, i) => itemOf(i + 1, 20_000))
  const groups = groupsOf(items)
  expect(groups.length).toBeGreaterThan(2)
  expect(groups.flat().map(shapeOf)).toEqual(items.map(shapeOf))
})

it('apply batches - a small one is a single group, and an empty one has none', () => {
  expect(groupsOf(Array.from({ length: 256 }, (_, i) => itemOf(i + 1, 100)))).toHaveLength(1)
  expect(groupsOf([])).toEqual([])
})
