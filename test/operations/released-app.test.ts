/** A deployment, its secrets and its certificate, as a released version has stored them. */
import { execFileSync } from 'node:child_process'
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { httpsCluster } from '../processes/https-cluster.ts'
import { PREVIOUS, releasedProgram } from '../upgrades/released-program.ts'
import { hostedApp, soon, WITH_PEBBLE, writeProject } from './hosted-app.ts'

const fixture = (version: string, suffix: string) =>
  join(import.meta.dirname, `../fixtures/released/${version}/app.${suffix}`)
const { MAKE_APP_FIXTURE } = process.env
const NEXT = 'the secret after the upgrade'

test('released app - write the fixture', { ...WITH_PEBBLE, skip: !MAKE_APP_FIXTURE }, async () => {
  const { nodes, directory, secrets } = await hostedApp(1, { root: (await releasedProgram(PREVIOUS)).root })
  await nodes[0].stop()
  writeFileSync(fixture(MAKE_APP_FIXTURE, 'txt'), secrets, { flag: 'wx' })
  execFileSync('tar', ['--owner=0', '--group=0', '-czf', fixture(MAKE_APP_FIXTURE, 'tar.gz'), 'node1'], {
    cwd: directory,
  })
})

test('released app - of 0.3.0 survives a wrong secret, the upgrade and a rotation', WITH_PEBBLE, async () => {
  const { directory, startNode, startCa, debros } = await httpsCluster()
  execFileSync('tar', ['-xzf', fixture('0.3.0', 'tar.gz')], { cwd: directory })
  const secrets = readFileSync(fixture('0.3.0', 'txt'), 'utf8')
  const ca = await startCa()
  // There is no CA at this URL, so HTTPS needs the stored certificate.
  const node = await startNode({ url: `${ca.url}-missing` })
  await soon(() => node.visit('/api')).toBe(secrets)
  expect(await node.visit('/')).toBe('200 page')

  await node.stop()
  const old = readFileSync(node.secretFile)
  for (const file of [node.secretFile, join(node.dataDir, 'cluster.secret')])
    writeFileSync(file, 'a wrong secret, by mistake')
  node.caUrl = ca.url
  node.start()
  await soon(() => node.probe()).toBe('503 not ready: secret')
  writeFileSync(node.secretFile, old)
  await soon(() => node.visit('/api')).toBe(secrets)

  appendFileSync(node.secretFile, ` next:${NEXT}`)
  expect(await debros('cluster rotate-secret')).toMatch(/exit 1.*finalize/s)
  for (const command of ['finalize', 'rotate-secret'])
    expect(await debros(`cluster ${command}`)).toContain('exit 0')
  writeProject(directory, { memoryMiB: 256 })
  await soon(() => debros('deploy', { secret: NEXT })).toContain('Version 2 is live')
  expect(await node.visit('/api')).toBe(secrets)
})
