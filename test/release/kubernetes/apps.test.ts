/** The chart's objects for apps. */
import { expect, test } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { readConfig } from '../../../src/node/config/index.ts'
import { CHART, run } from './tools.ts'

const board = { namespace: 'board', host: 'example.org', tlsSecretName: 'tls' }
const shop = { namespace: 'shop', host: 'shop.example.org' }

async function render(values: object) {
  const text = await run('helm', ['template', 'debros', CHART, '-f', '-'], { input: JSON.stringify(values) })
  return Object.groupBy(
    parseAllDocuments(text).map((one) => one.toJS()),
    ({ kind }) => kind,
  )
}

test('chart - all pods host the apps, and the Ingress leads to them', async () => {
  const { StatefulSet, Ingress } = await render({
    apps: [{ ...board, aliases: ['www.example.org'] }, shop],
    ingress: { enabled: true },
    readReplicas: { replicas: 1 },
  })
  expect(StatefulSet).toHaveLength(2)
  for (const { spec } of StatefulSet) {
    const [{ env, readinessProbe }] = spec.template.spec.containers
    const DEBROS_APPS = env.find(({ name }) => name === 'DEBROS_APPS').value
    expect(readConfig({ env: { DEBROS_APPS } }).config.apps.sites).toEqual([
      { namespace: 'board', url: 'https://example.org', aliases: ['https://www.example.org'] },
      { namespace: 'shop', url: 'https://shop.example.org' },
    ])
    expect(readinessProbe.httpGet).toEqual({ path: '/readyz', port: 'http' })
  }
  expect(Ingress[0].spec).toMatchObject({
    tls: [{ hosts: [board.host, 'www.example.org'], secretName: 'tls' }],
    rules: [{ host: board.host }, { host: 'www.example.org' }, { host: shop.host }],
  })
})

test.each([
  [{ gateway: { enabled: false } }, /needs gateway.enabled/],
  [{ config: { gateway: { apps: ['a=a.example.org'] } } }, /replaces config.gateway.apps/],
  [{ ingress: { host: board.host } }, /of its own/],
  [{ apps: [board, { ...shop, aliases: [board.host] }] }, /of its own/],
  [{ apps: [board, { ...shop, namespace: 'board' }] }, /of its own/],
  [{ apps: [{ ...board, host: 'https://example.org' }] }, /pattern/],
])('chart - rejects an app with %j', async (values, message) => {
  await expect(render({ apps: [board], ...values })).rejects.toThrow(message)
})
