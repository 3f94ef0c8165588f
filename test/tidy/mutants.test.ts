/** Checks the list of mutants itself. `npm run mutants` proves that each is caught. */
import { matchesGlob } from 'node:path'
import { describe, expect, test } from 'vitest'
import { applyEdits } from '../mutants/apply.ts'
import { BUGS, BUGS_COUNT, MUTANTS } from '../mutants/bugs.ts'
import { catcherExists, findGaps } from '../mutants/gaps.ts'
import { edit, script, unit } from '../mutants/mutant.ts'
import { EXTERNAL, PROCESSES, RELEASE } from '../tiers.ts'

describe('this tree', () => {
  test('mutants - every bug of the list has a mutant or an explanation, every edit applies, every test named exists', () => {
    expect(findGaps()).toEqual([])
  })

  test('mutants - nearly every bug has some', () => {
    expect(BUGS).toHaveLength(BUGS_COUNT)
    expect(new Set(BUGS.map(({ id }) => id)).size).toBe(BUGS.length)
    expect(MUTANTS.length).toBeGreaterThan(100)
    expect(BUGS.filter(({ mutants }) => mutants.length === 0).map(({ id }) => id)).toEqual(['B35'])
  })
})

describe('the checks themselves', () => {
  const apply = (source: string, ...edits: (readonly [string, string])[]): string | undefined =>
    applyEdits(
      edits.map(([find, replace]) => edit('a.ts', find, replace)),
      () => source,
    ).get('a.ts')

  test('mutants - edits are made where they belong, and inserted text is not edited again', () => {
    expect(apply('one two three', ['two', '2 one'], ['one', '1'])).toBe('1 2 one three')
    expect(apply('a $& b', ['$&', '$1'])).toBe('a $1 b')
  })

  test.each([
    ['is not there', 'one', 'three'],
    ['is there twice', 'one two one', 'one'],
  ])('mutants - a text that %s is an error', (_, source, find) => {
    expect(() => apply(source, [find, 'x'])).toThrow(/times, not once/)
  })

  test('mutants - edits that overlap are an error', () => {
    expect(() => apply('one two', ['one t', 'x'], ['two', 'y'])).toThrow(/overlap/)
  })

  test.each([
    [script('election-basic'), true],
    [script('election-nobody-wrote'), false],
    [unit('unit/raft/quorum', 'quorum - learners do not count'), true],
    // Titles from a `test.each`, from a contract that the file only calls, and of a test with options.
    [unit('unit/raft/log', 'log - of 3/2, a log ending in 4/2 is up to date: true'), true],
    [unit('unit/raft/log/segment-log', 'compact - keeps what is asked to be kept'), true],
    [unit('faults/survival', 'processes - a node returns after the log it needs was compacted'), true],
    [unit('unit/raft/quorum', 'quorum - learners do count'), false],
    [unit('unit/raft/nowhere', 'quorum - learners do not count'), false],
  ])('mutants - %o exists: %s', (catcher, exists) => {
    expect(catcherExists(catcher)).toBe(exists)
  })
})

test('mutants - the files of their catchers are in the first tier, except those of syncs in a whole cluster', () => {
  const files = new Set(MUTANTS.flatMap(({ caughtBy }) => caughtBy.flatMap(({ file = [] }) => file)))
  const later = [...PROCESSES, ...RELEASE, ...EXTERNAL]
  expect([...files].filter((file) => later.some((pattern) => matchesGlob(file, pattern)))).toEqual([
    'test/faults/durability.test.ts',
  ])
})
