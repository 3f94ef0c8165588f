import { describe, expect, it } from 'vitest'
import { Recent } from '../../../../src/sql/text/recent.ts'

describe('recent', () => {
  it('keeps recently used items, and drops the rest', () => {
    const gone: string[] = []
    const recent = new Recent<string>(2, (value) => gone.push(value))
    for (const key of ['a', 'b', 'c', 'd']) recent.set(key, key)
    expect(gone).toEqual([])
    expect(recent.get('a')).toBe('a') // now among the last two that were used
    expect(gone).toEqual(['b'])
    recent.set('e', 'e')
    recent.set('f', 'f')
    expect(gone).toEqual(['b', 'c', 'd'])
    expect(recent.get('b')).toBeUndefined()
    recent.clear()
    expect(gone.slice(3).sort()).toEqual(['a', 'e', 'f'])
    expect(recent.get('f')).toBeUndefined()
  })

  it('does not drop an item that was just requested', () => {
    const gone: string[] = []
    const recent = new Recent<string>(1, (value) => gone.push(value))
    recent.set('a', 'a')
    recent.set('b', 'b')
    for (const key of ['a', 'b', 'a', 'b']) expect(recent.get(key)).toBe(key)
    expect(gone).toEqual([])
  })
})
