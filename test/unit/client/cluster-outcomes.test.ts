import { expect, test } from 'vitest'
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
})
