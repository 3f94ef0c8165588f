/** Installs the chart on a real control plane, whose pods are processes in network namespaces. Needs "make binary". */
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { runInside, whyNoHosts } from '../../faults/suite/isolation.ts'
import { EXECUTABLE, tool } from './tools.ts'

const LIMIT_MS = 30 * 60_000
const STORY = fileURLToPath(new URL('./story.ts', import.meta.url))

test('kubernetes - restarts, lost volumes, scaling and upgrades lose no write', {
  timeout: LIMIT_MS + 10_000,
}, async () => {
  for (const name of ['helm', 'kubectl', 'etcd', 'kube-apiserver', 'kube-controller-manager']) tool(name)
  expect(existsSync(EXECUTABLE), 'run "make binary" first').toBe(true)
  expect(process.getuid?.(), 'only root can run pods as their own user').toBe(0)
  expect(whyNoHosts()).toBeUndefined()
  expect(await runInside({}, LIMIT_MS, STORY)).toBe(0)
})
