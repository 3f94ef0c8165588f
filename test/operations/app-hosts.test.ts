/** An app with several host names, on real nodes that order from Pebble. */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { HOST, httpsCluster } from '../processes/https-cluster.ts'
import { getAs, soon, userOf, WITH_PEBBLE, writeProject } from './hosted-app.ts'

const WWW = `www.${HOST}`
const OTHER = 'other.test'
const APP = [HOST, 'lost.test', WWW, OTHER].map((name) => `shop=${name}`).join()

/** Restarts the node with more names, of which lost.test does not resolve. */
async function addNames(node, ...flags: string[]) {
  await node.stop()
  const launch = node.launch.bind(node)
  node.launch = (command, args, options) => launch(command, [...args, '--app', APP, ...flags], options)
  node.hosts = [...node.hosts, WWW, OTHER]
  node.start()
}

test('app hosts - each name has a certificate, and serves or redirects', {
  ...WITH_PEBBLE,
  tags: ['ci'],
}, async () => {
  const { startCa, startNode, debros, directory } = await httpsCluster({ hasConsole: true })
  const ca = await startCa()
  const node = await startNode(ca)
  async function visit(url: string, headers = {}) {
    const { protocol, host, pathname, search } = new URL(url)
    const [client, port] = protocol === 'https:' ? [https, node.ports[443]] : [http, node.ports[80]]
    const target = { host: '127.0.0.1', port, path: pathname + search, headers: { host, ...headers } }
    const [response] = await once(client.get({ ...target, agent: false, ca: ca.root }), 'response')
    const body = await text(response)
    return `${response.statusCode} ${response.headers.location ?? body}`
  }
  const metrics = async () => await (await getAs(userOf(node, 'metrics'), `${node.url}/metrics`)).text()
  await soon(() => node.serial(ca, `console.${HOST}`)).toBeDefined()
  await addNames(node, '--gateway-allowed-origins', `https://${HOST}`)
  await soon(() => node.serial(ca, OTHER)).toBeDefined()
  expect(await metrics()).toContain('debros_app_awaiting_first_deployment{app="shop"} 1')

  writeProject(directory)
  writeFileSync(join(directory, 'server.js'), 'export default { fetch: ({ url }) => new Response(url) }')
  expect(await debros('deploy')).toContain('exit 0')
  for (const host of [HOST, OTHER]) {
    expect(await visit(`https://${host}/api`)).toBe(`200 https://${host}/api`)
    expect(await visit(`http://${host}/a`)).toBe(`308 https://${host}/a`)
  }
  for (const scheme of ['http', 'https'])
    expect(await visit(`${scheme}://${WWW}//a?b`)).toBe(`308 https://${HOST}//a?b`)
  const session = `https://console.${HOST}/console/api/session`
  for (const origin of [HOST, WWW, OTHER].map((host) => `https://${host}`)) {
    expect(await visit(`${origin}/console/`)).toMatch(/^404/)
    expect(await visit(session, { origin })).toMatch(/^403 .*only the console/)
    expect(await visit(`${origin}/v1/health`, { origin })).toMatch(/^200/)
  }
  expect(await visit(`https://${HOST}/v1/health`, { origin: 'https://unlisted.test' })).toMatch(/^403/)

  expect(await debros('deploy list')).toMatch(
    /other.test expires.*is degraded.*lost.test: the name does not/s,
  )
  expect(await debros('doctor')).toMatch(/is degraded.*lost.test/s)
  expect(await metrics()).toContain(`expiry_timestamp_seconds{app="shop",host="${OTHER}"}`)
  expect(await metrics()).toContain('debros_app_awaiting_first_deployment{app="shop"} 0')
  expect(await node.probe()).toBe('200 ready')

  const old = await node.serial(ca, OTHER)
  expect(await debros(`deploy renew --host ${OTHER}`)).toContain(`exit 0: The new certificate for ${OTHER}`)
  expect([old, undefined]).not.toContain(await node.serial(ca, OTHER))
  expect(ca.issued()).toBe(5)
})
