import { expect, test, vi } from 'vitest'
import { deployProject } from '../../../src/cli/deploy/deploy.ts'

test.each([{ featureLevel: 7 }, {}])('deploy - changes nothing in an older cluster: %o', async (overview) => {
  const client = { project: { migrations: 'migrations' }, call: vi.fn(async () => overview) }
  await expect(deployProject(client, {}, {})).rejects.toMatchObject({
    code: 'DEPLOY_FAILED',
    message: expect.stringContaining('upgrade all nodes'),
  })
  expect(client.call.mock.calls).toEqual([['list', {}]])
})
