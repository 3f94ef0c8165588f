import { expect, onTestFinished, test, vi } from 'vitest'
import { ApiPeers } from '../../../src/client/link/api-peers.ts'

test('RQLITE_NODES - falls back to port 4001, with one warning, if no URL answers', async () => {
  vi.stubEnv('RQLITE_NODES', 'http://127.0.0.1:1')
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
  onTestFinished(() => void vi.unstubAllEnvs().restoreAllMocks())
  const apis = new ApiPeers()
  const resolve = () => apis.resolve('/ip4/127.0.0.1/tcp/1/http', new AbortController().signal)
  expect([await resolve(), await resolve()]).toEqual(Array(2).fill(['/ip4/127.0.0.1/tcp/4001']))
  expect(warn.mock.calls).toEqual([[expect.stringContaining('may be another cluster')]])
})
