/** Real nodes order from Pebble. */
import { appendFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { need } from '../needs.ts'
import { HOST, httpsCluster } from '../processes/https-cluster.ts'
import { PREVIOUS, releasedProgram } from '../upgrades/released-program.ts'

const OPTIONS = { timeout: 300_000 }
const SLOWLY = { interval: 500 }

test('certificates - an order is resumed, and "renew" reports its outcome', OPTIONS, async () => {
  const { startCa, startNode, debros } = await httpsCluster({ hasConsole: true })
  const ca = await startCa()
  ca.failOnce = { path: /certZ/, status: 503 }
  const [first, second] = [await startNode(ca), await startNode(ca)]
  await second.until('both hosts have certificates', () => second.serial(ca, `console.${HOST}`))
  expect([ca.issued(), ca.failOnce]).toEqual([2, undefined])

  const old = await second.serial(ca)
  expect(await debros('deploy renew')).toContain(`exit 0: The new certificate for ${HOST} expires`)
  await expect.poll(() => second.serial(ca), SLOWLY).toBe(await first.serial(ca))
  expect(await second.serial(ca)).not.toBe(old)
  expect(ca.issued()).toBe(3)
  // Only newer versions of Pebble offer renewal information.
  if (ca.hasRenewalInfo) expect(ca.requests).toContainEqual(expect.stringMatching(/^200 .*renewalInfo/))

  ca.failOnce = { path: /finalize/, status: 429, headers: { 'retry-after': '3600' } }
  expect(await debros('deploy renew')).toMatch(/^exit 4: .*429.*outcome is unknown/s)
  expect(await debros('deploy renew', { node: second })).toMatch(/^exit 1: .*asked to wait/)

  ca.failOnce = { path: /sign-me-up/, status: 403 }
  expect(await debros('deploy renew --console')).toMatch(/^exit 1: .*403/)
  const list = await debros('deploy list')
  expect(list).toContain(`The certificate for console.${HOST} expires`)
  expect(list).toContain(`cannot obtain a certificate for console.${HOST}`)
})

test('certificates - a rotation of the cluster secret replaces the account', {
  ...OPTIONS,
  tags: 'release',
}, async () => {
  const { startCa, startNode, debros } = await httpsCluster()
  const ca = await startCa()
  const node = await startNode(ca)
  await node.until('it has a certificate', () => node.serial(ca))
  const secret = 'the next secret of this test cluster'
  appendFileSync(node.secretFile, ` next:${secret}`)
  expect(await debros('cluster rotate-secret')).toMatch(/^exit 0/)

  ca.failOnce = { path: /my-account/, status: 503 }
  expect(await debros('deploy renew', { secret })).toMatch(/^exit 1: .*503/)
  for (let round = 0; round < 2; round++) expect(await debros('deploy renew', { secret })).toMatch(/^exit 0/)
  const count = (start: string) => ca.requests.filter((line) => line.startsWith(start)).length
  expect({ registered: count('201 /sign-me-up'), deactivated: count('200 /my-account') }).toEqual({
    registered: 2,
    deactivated: 1,
  })
})

test('certificates - correcting the CA takes effect at the next start', {
  ...OPTIONS,
  tags: 'release',
}, async () => {
  const { startCa, startNode } = await httpsCluster()
  const [production, staging] = [await startCa(), await startCa()]
  const node = await startNode(production)
  const serial = await node.until('it has a certificate', () => node.serial(production))
  for (const ca of [staging, production]) {
    await node.stop()
    node.caUrl = ca.url
    node.start()
    await node.until('it serves the certificate of its CA', () => node.serial(ca))
  }
  expect([await node.serial(production), production.issued(), staging.issued()]).toEqual([serial, 1, 1])
})

test('certificates - are shared with a node of the last release', {
  ...OPTIONS,
  tags: 'release',
}, async () => {
  const { root } = await releasedProgram(PREVIOUS)
  need(root !== undefined, 'the git history')
  const { startCa, startNode, debros } = await httpsCluster()
  const ca = await startCa()
  const old = await startNode(ca, { root })
  const serial = await old.until('it has a certificate', () => old.serial(ca))
  const node = await startNode(ca)
  expect(await debros('deploy list', { node })).toContain('The certificate expires')
  expect([await node.serial(ca), ca.issued()]).toEqual([serial, 1])
  expect(await debros('deploy renew', { node })).toMatch(/^exit 0/)
  await expect.poll(() => old.serial(ca), SLOWLY).toBe(await node.serial(ca))
  expect(ca.issued()).toBe(2)
})

test('secrets - a PEM file keeps its last newline, and a single line loses it', {
  ...OPTIONS,
  tags: 'release',
}, async () => {
  const { startCa, startNode, debros, directory } = await httpsCluster()
  const ca = await startCa()
  await startNode(ca)
  await debros('deploy secret set PEM', { input: ca.root })
  await debros('deploy secret set LINE', { input: 'word\r\n' })
  writeFileSync(join(directory, 'debros.json'), '{"namespace": "shop", "server": "server.js"}')
  writeFileSync(
    join(directory, 'server.js'),
    'throw new Error([process.env.PEM.length, process.env.LINE.length, "long"].join())',
  )
  expect(await debros('deploy')).toContain(`${ca.root.length},4,long`)
})
