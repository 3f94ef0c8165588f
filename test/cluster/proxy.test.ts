import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { needOwnNetwork } from '../processes/two-hosts.ts'

test('proxy - nodes meet through it, and local connections bypass it', async () => {
  const script = join(import.meta.dirname, 'proxied-nodes.ts')
  const node = [process.execPath, '--no-warnings', '--experimental-transform-types', script]
  const [command, ...args] = needOwnNetwork(node)
  const { stdout } = await promisify(execFile)(command!, args, { timeout: 80_000 })
  const { asked, before, after, local } = JSON.parse(stdout)
  expect(asked).toContain('192.0.2.1:7001')
  expect(asked).toContain('changes.example.org:8099')
  expect(before).toMatchObject({ reachable: true })
  expect(after).toMatchObject({ reachable: false, error: expect.stringContaining('ECONNREFUSED') })
  expect(local).toBe('rows')
})
