/** Deployments, their secrets and certificates, as released versions have stored them. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { brotliDecompressSync, gunzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { freePorts } from '../../src/testing/free-ports.ts'
import { projectOf, startHosting } from '../fixtures/released/apps.ts'
import { writeTarball } from '../fixtures/released/copied.ts'
import { httpsCluster } from '../processes/https-cluster.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'
import { hostedApp, soon, WITH_PEBBLE, writeProject } from './hosted-app.ts'

const fixture = (version: string, suffix: string) =>
  join(import.meta.dirname, `../fixtures/released/${version}/app.${suffix}`)
const { MAKE_APP_FIXTURE } = process.env
const NEXT = 'the secret after the upgrade'
/** Those that have `apps.tar.gz`. */
const VERSIONS = ['0.4.0', '0.5.0']

function unpackApps(version: string): string {
  const directory = temporaryDirectory()
  const tarball = join(import.meta.dirname, `../fixtures/released/${version}/apps.tar.gz`)
  execFileSync('tar', ['-xzf', tarball], { cwd: directory })
  return directory
}

test('released app - write the fixture', { ...WITH_PEBBLE, skip: !MAKE_APP_FIXTURE }, async () => {
  const { nodes, directory, secrets } = await hostedApp(1)
  await nodes[0].stop()
  writeFileSync(fixture(MAKE_APP_FIXTURE, 'txt'), secrets, { flag: 'wx' })
  await writeTarball(fixture(MAKE_APP_FIXTURE, 'tar.gz'), directory, ['node1'])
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
  expect(await debros('cluster rotate-secret')).toContain('exit 0')
  writeProject(directory, { memoryMiB: 256 })
  await soon(() => debros('deploy', { secret: NEXT })).toContain('Version 2 is live')
  expect(await node.visit('/api')).toBe(secrets)
})

test.for(VERSIONS)(
  'released app - of %s keeps its certificate and its secrets',
  {
    ...WITH_PEBBLE,
    tags: 'release',
  },
  async (version) => {
    const { directory, startNode } = await httpsCluster()
    execFileSync('tar', ['-xzf', fixture(version, 'tar.gz')], { cwd: directory })
    // Without a CA, HTTPS needs the stored certificate. A node serves that even after it has expired.
    const [port] = await freePorts(1)
    const node = await startNode({ url: `https://127.0.0.1:${port}/dir` })
    await soon(() => node.visit('/api')).toBe(readFileSync(fixture(version, 'txt'), 'utf8'))
  },
)

test.for(VERSIONS)('released apps - of %s are served, whatever their kind', async (version) => {
  const directory = unpackApps(version)
  const hosts = Object.fromEntries(
    ['site', 'module', 'server', 'bundle'].map((app) => [app, `${app}.localhost`]),
  )
  await using hosting = await startHosting(directory, hosts)
  const { port } = hosting
  const request = async (app: string, path: string, encoding = 'identity') => {
    const headers = { host: `${hosts[app]}:${port}`, 'accept-encoding': encoding }
    const [response] = await once(get({ host: '127.0.0.1', port, path, headers, agent: false }), 'response')
    return { status: response.statusCode, headers: response.headers, body: await buffer(response) }
  }
  const visit = (app: string, path: string) =>
    request(app, path).then(({ status, body }) => `${status} ${body}`)
  await soon(() => visit('site', '/v1/ready')).toMatch(/^200/)

  for (const [app, path, expected] of [
    ['site', '/about', '200 about'],
    ['site', '/app/settings', '200 home'],
    ['site', '/missing', '404 no such page'],
    ['site', '/drafts/plan.html', '404 no such page'],
    ['site', '/assets/earlier.js', '200 earlier script'],
    ['module', '/api', expect.stringMatching(/^200 token of module, 1:.{32}/)],
    ['server', '/', '200 installed package, linked package, template, argument, token of server'],
    ['server', '/robots.txt', '200 static file'],
    ['bundle', '/api', '200 token of bundle'],
    ['bundle', '/missing', '200 single page'],
  ])
    expect(await visit(app, path), `${app} ${path}`).toEqual(expected)

  expect(await request('site', '/blog/2020/tea')).toMatchObject({
    status: 302,
    headers: { location: '/posts/2020/tea' },
  })
  expect((await request('site', '/about')).headers).not.toHaveProperty('x-frame-options')
  for (const [encoding, decode] of Object.entries({
    identity: String,
    gzip: gunzipSync,
    br: brotliDecompressSync,
  })) {
    const { headers, body } = await request('site', '/assets/app.js', encoding)
    expect(headers).toMatchObject({
      'x-frame-options': 'DENY',
      'cache-control': expect.stringContaining('immutable'),
    })
    expect(String(decode(body)) === 'script;'.repeat(150_000), encoding).toBe(true)
  }

  // Each tick records its app's host name, which differs from that of the stored ticks.
  for (const app of ['module', 'server']) await soon(() => visit(app, '/api/tick')).toContain(hosts[app])
})

test('released apps - of 0.5.0 keep their options, and the secret of a failed deployment', async () => {
  const directory = unpackApps('0.5.0')
  await using hosting = await startHosting(directory, { options: '127.0.0.1' })
  const { url, write, debros } = projectOf(directory, 'options', hosting.port)
  const visit = async (path: string) => await (await fetch(url + path)).text()
  await soon(() => visit('/api/child')).toBe('child process\n')
  for (const path of ['/health', '/v1/users']) expect(await visit(path)).toBe(`own ${path}`)
  // The release script has run for the live version and for the failed one, but not for this start.
  const releases = JSON.parse(await visit('/api/releases'))
  expect(releases).toEqual(['none', expect.stringMatching(/.{32}/)])

  const server = 'export default { fetch: (_, { secrets }) => new Response(secrets.PENDING) }'
  await write({ server: 'server.js', generatedSecrets: ['PENDING'] }, { 'server.js': server })
  expect(JSON.parse(await debros('deploy list --json')).queryPaths).toEqual(['http'])
  await debros('deploy')
  expect(await visit('/api')).toBe(releases[1])
})
