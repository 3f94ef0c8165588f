/** The chart's objects, without a cluster. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { parse, parseAllDocuments, stringify } from 'yaml'
import { removeDirectory, temporaryDirectory } from '../../processes/children.ts'
import { CHART, run } from './tools.ts'

const EVERYTHING = {
  image: { repository: 'mine/debros', tag: '1' },
  imagePullSecrets: [{ name: 'pull' }],
  replicas: 5,
  leaderPriorities: [2, 1],
  readReplicas: { replicas: 2, nodeSelector: { pool: 'read' } },
  existingSecret: 'mine',
  persistence: { storageClass: 'fast' },
  config: { database: { change_capture: 'stdout' }, raft: { snapshot_threshold: 10_000_000 } },
  ingress: {
    enabled: true,
    host: '*.example.org',
    className: 'a',
    tlsSecretName: 'tls',
    annotations: { a: '1' },
  },
  backup: { type: 's3', interval: '1h', sub: { bucket: 'b', path: 'db.sqlite.gz' } },
  serviceMonitor: { enabled: true, labels: { release: 'prometheus' } },
  spread: { zones: 'DoNotSchedule' },
  nodeSelector: { pool: 'db' },
  tolerations: [{ operator: 'Exists' }],
  affinity: {
    nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 1, preference: {} }] },
  },
  priorityClassName: 'high',
  podAnnotations: { a: 'true' },
  podLabels: { team: '7' },
  serviceAccount: { annotations: { role: 'backups' } },
  extraEnv: [{ name: 'A', value: '1' }],
  extraEnvFrom: [{ secretRef: { name: 'aws' } }],
  extraVolumes: [{ name: 'more', emptyDir: {} }],
  extraVolumeMounts: [{ name: 'more', mountPath: '/more' }],
}

const helm = (args: string[], values: object) =>
  run('helm', [...args, CHART, '-f', '-'], { input: JSON.stringify(values) })

async function render(values: object) {
  return parseAllDocuments(await helm(['template', 'debros'], values)).map((one) => one.toJS())
}

test.each([
  ['the defaults', {}],
  ['one node', { replicas: 1, gateway: { enabled: false } }],
  ['every option', EVERYTHING],
])("chart - passes helm lint and Kubernetes' schemas with %s", async (_, values) => {
  await helm(['lint', '--strict'], values)
  const directory = await temporaryDirectory('chart')
  onTestFinished(() => removeDirectory(directory))
  const file = join(directory, 'objects.yaml')
  const objects = (await render(values)).filter(({ kind }) => kind !== 'ServiceMonitor')
  writeFileSync(file, objects.map((one) => stringify(one)).join('---\n'))
  for (const version of ['1.27', '1.37']) {
    const output = await run('kubernetes-validate', ['--strict', '-k', version, file])
    // It only warns about kinds that it does not know.
    expect(output.match(/ passed for /g), output).toHaveLength(objects.length)
  }
})

test('chart - has the version of the package', () => {
  const read = (path: string) => parse(readFileSync(join(CHART, path), 'utf8'))
  const { version } = read('../../../package.json')
  expect(read('Chart.yaml')).toMatchObject({ version, appVersion: version })
})

test('chart - renders the same every time with an existing Secret', async () => {
  expect(await render(EVERYTHING)).toEqual(await render(EVERYTHING))
})

test('chart - the Ingress and the ServiceMonitor refer to ports and keys that exist', async () => {
  const objects = await render({ ...EVERYTHING, existingSecret: '' })
  const find = (kind: string, name = 'debros') =>
    objects.find((one) => one.kind === kind && one.metadata.name === name)
  const portsOf = (name: string) => find('Service', name).spec.ports.map((port) => port.name)
  const { service } = find('Ingress').spec.rules[0].http.paths[0].backend
  expect(portsOf(service.name)).toContain(service.port.name)
  const { selector, endpoints } = find('ServiceMonitor').spec
  const [{ port, basicAuth }] = endpoints
  expect(find('Service', 'debros-headless').metadata.labels).toMatchObject(selector.matchLabels)
  expect(portsOf('debros-headless')).toContain(port)
  for (const { name, key } of [basicAuth.username, basicAuth.password])
    expect(find('Secret', name).data).toHaveProperty(key)
})

test('chart - settings reach the nodes unchanged, and Services add none', async () => {
  const objects = await render(EVERYTHING)
  const { data } = objects.find(({ kind }) => kind === 'ConfigMap')
  expect(parse(data['voter.yaml'])).toMatchObject({
    ...EVERYTHING.config,
    node: { require_wallet_grant: true },
  })
  expect(parse(data['read-replica.yaml']).database).toEqual({})
  expect(JSON.parse(data['backup.json'])).toEqual({ version: 1, ...EVERYTHING.backup })
  const pods = objects.flatMap(({ spec }) => spec?.template?.spec ?? [])
  expect(pods.map((pod) => pod.enableServiceLinks)).toEqual([false, false, false])
})

test.each([
  [{ replicas: 0 }, /replicas/],
  [{ replicas: 2 }, /replicas/],
  [{ replicaCount: 5 }, /replicaCount/],
  [{ backup: { type: 's3' } }, /interval/],
  [{ ingress: { enabled: true } }, /needs ingress.host/],
  [{ fullnameOverride: 'a'.repeat(48) }, /at most 47/],
  [{ config: { cluster: { remove_on_shutdown: true } } }, /every restart/],
  [{ config: { cluster: { bootstrap_expect: 1 } } }, /the chart sets it/],
])('chart - rejects %j', async (values, message) => {
  await expect(render(values)).rejects.toThrow(message)
})
