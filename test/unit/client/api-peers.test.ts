import { expect, onTestFinished, test, vi } from 'vitest'
import { ApiPeers } from '../../../src/client/link/api-peers.ts'

test('RQLITE_NODES - does not fall back to port 4001 if no URL answers', async () => {
  vi.stubEnv('RQLITE_NODES', 'http://127.0.0.1:1')
  onTestFinished(() => void vi.unstubAllEnvs())
  const resolved = new ApiPeers().resolve('/ip4/127.0.0.1/tcp/1/http', new AbortController().signal)
  await expect(resolved).rejects.toThrow('correct it, or set BOOTSTRAP_PEERS')
})
