/** A fixed part of `npm run fuzz` on the ordinary build, and every script that has ever failed. */
import { readdirSync, readFileSync } from 'node:fs'
import { afterAll, expect, test } from 'vitest'
import { runs } from '../runs.ts'
import type { Counts } from './oracles/judge.ts'
import { Runner } from './runner.ts'
import { formatScript, parseScript } from './script.ts'

const FAILED = new URL('failed/', import.meta.url)
const ALL_SEEDS = 80
const SEEDS = runs(ALL_SEEDS, 30)

const runner = new Runner()
afterAll(() => runner[Symbol.asyncDispose]())

test.each(readdirSync(FAILED))('fuzz - %s passes', { tags: 'ci' }, async (name) => {
  const script = parseScript(readFileSync(new URL(name, FAILED), 'utf8'))
  expect(script.requests.length).toBeGreaterThan(0)
  expect((await runner.run({ script })).finding).toBeUndefined()
})

test.each([
  '',
  'SELECT 1;',
  '-- request {"as":"drafft"}\nSELECT 1;',
  '-- setup {"paths":["colld"]}\n-- request {}\nSELECT 1;',
])('fuzz - %j is not a script', (text) => {
  expect(() => parseScript(text)).toThrow()
})

test('fuzz - generated scripts pass, and reach every oracle', { tags: 'ci', timeout: 900_000 }, async () => {
  const reached: Counts = {}
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { finding, script, counts } = await runner.run({ seed })
    expect(finding, `npm run fuzz -- --seed ${seed}`).toBeUndefined()
    expect(parseScript(formatScript(script))).toEqual(script)
    for (const [what, count] of Object.entries(counts)) reached[what] = (reached[what] ?? 0) + count
  }
  for (const what of [
    'compared with stock SQLite',
    'compared with the visible rows',
    'compared between readers',
    'drafts on a used connection',
    'undone requests',
    'commits of drafts',
    'applied offline writes',
    'hidden rows that a write has kept',
    'captured changes',
    'rows judged by write rules',
  ])
    expect(reached[what], what).toBeGreaterThan(runs(10, 2))
  // Few scripts have them, and only those with a small budget exceed it. The first seeds have none.
  if (SEEDS === ALL_SEEDS) expect(reached['oversized results']).toBeGreaterThan(2)
})
