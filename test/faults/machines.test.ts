/** A cluster on three machines, which are network namespaces here, with the commands of docs/operating/membership.md. */
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { need } from '../needs.ts'
import { HOSTS, runInside } from './suite/isolation.ts'
import { describeTools, missing } from './suite/tools.ts'

const LIMIT_MS = 240_000
const STORY = fileURLToPath(new URL('./machines-story.ts', import.meta.url))

test('three machines - found a cluster, join it, survive the loss of one, and take it back', {
  timeout: LIMIT_MS + 10_000,
}, async () => {
  const absent = missing(HOSTS)
  need(absent.length === 0, describeTools(absent))
  expect(await runInside({}, LIMIT_MS, STORY)).toBe(0)
})
