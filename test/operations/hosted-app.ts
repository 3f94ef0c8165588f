/** A small app on a cluster with automatic HTTPS. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { httpsCluster } from '../processes/https-cluster.ts'

export const WITH_PEBBLE = { timeout: 400_000 }
export const soon = (read) => expect.poll(read, { timeout: 90_000, interval: 300 })

const SERVER = `export default {
  fetch({ url }, { secrets }, context) {
    if (url.endsWith('/exit')) process.exit(1)
    if (url.endsWith('/linger')) context.waitUntil(new Promise((resolve) => setTimeout(resolve, 5000)))
    return Response.json(secrets, { status: url.endsWith('/fail') ? 500 : 200 })
  },
  scheduled() { throw new Error('no luck') },
}`

export function writeProject(directory: string, settings = {}) {
  const project = { namespace: 'shop', files: 'public', server: 'server.js', generatedSecrets: ['AUTH'] }
  mkdirSync(join(directory, 'public'), { recursive: true })
  writeFileSync(join(directory, 'public/index.html'), 'page')
  writeFileSync(join(directory, 'server.js'), SERVER)
  writeFileSync(join(directory, 'debros.json'), JSON.stringify({ ...project, ...settings }))
}

export async function hostedApp(
  size: number,
  { earlyVisits = 0, ...options }: { root?: string; earlyVisits?: number } = {},
) {
  const cluster = await httpsCluster()
  const ca = await cluster.startCa()
  for (let i = 0; i < size; i++) await cluster.startNode(ca, options)
  for (const node of cluster.nodes) await soon(() => node.serial(ca)).toBeDefined()
  for (let i = 0; i < earlyVisits; i++) await cluster.nodes[0].visit('/')
  writeProject(cluster.directory)
  expect(await cluster.debros('deploy secret set TOKEN', { input: 'the token' })).toContain('exit 0')
  expect(await cluster.debros('deploy')).toContain('Version 1 is live')
  const secrets = await cluster.nodes[0].visit('/api')
  expect(secrets).toMatch(/^200 .*the token.*AUTH/)
  return { ...cluster, ca, secrets }
}

export const userOf = (node, name = 'operator') =>
  readFileSync(join(node.dataDir, `${name}.user`), 'utf8').trim()
export const getAs = (user: string, url: string) =>
  fetch(url, { headers: { authorization: `Basic ${btoa(user)}` } })
