import { expect, test } from 'vitest'
import { report } from '../../../src/cli/process-main.ts'
import { createClusterClient } from '../../../src/client/index.ts'

test.each([
  [500, 'unknown'],
  [504, 'unknown'],
  [503, 'not-applied'],
  [409, 'not-applied'],
])('cluster client - after status %i, a change is %s', async (status, outcome) => {
  const client = createClusterClient({
    url: 'http://127.0.0.1:1',
    fetch: async () => new Response('', { status }),
  })
  await expect(client.finalize()).rejects.toMatchObject({ outcome })
  await expect(client.members()).rejects.toMatchObject({ outcome: 'not-applied' })
  const printed = []
  await client.finalize().catch((error) => report(error, { env: {}, error: (line) => printed.push(line) }))
  expect(printed.join().includes('The outcome is unknown')).toBe(outcome === 'unknown')
})
