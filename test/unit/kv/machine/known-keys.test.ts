import { describe, expect, test } from 'vitest'
import { KnownKeys } from '../../../../src/kv/machine/known-keys.ts'

describe('known keys', () => {
  test('the state last seen of a key - is what is known', () => {
    const known = new KnownKeys(1_000_000)
    expect(known.record('a')).toBeUndefined()
    known.see('a', 1)
    known.see('b', 'absent')
    known.see('c', 0)
    known.see('a', 'absent')
    expect(known.record('a')).toBe('absent')
    expect(known.record('b')).toBe('absent')
    expect(known.record('c')).toBe(0)
    known.clear()
    expect(known.record('a')).toBeUndefined()
  })

  test('a key that is not seen for long - is forgotten, one that is seen again is not', () => {
    const known = new KnownKeys(10_000)
    known.see('once', 1)
    for (let i = 0; i < 1_000; i++) {
      known.see('again', i)
      known.see(`other${i}`, 1)
    }
    expect(known.record('once')).toBeUndefined()
    expect(known.record('again')).toBe(999)
  })

  test('long keys - take no more memory than short ones do', () => {
    const known = new KnownKeys(1_000_000)
    const names = Array.from({ length: 1_000 }, (_, i) => `${i}:`.padEnd(8_192, 'x'))
    for (const name of names) known.see(name, 1)
    const kept = names.filter((name) => known.record(name) !== undefined)
    expect(kept.length).toBeGreaterThan(100)
    expect(kept.length * 8_192).toBeLessThan(2_000_000)
  })
})
