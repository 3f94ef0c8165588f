/** An app's health state, and what a load balancer is told. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { getAs, hostedApp, soon, userOf, WITH_PEBBLE, writeProject } from './hosted-app.ts'

const metricsOf = async (node) => await (await getAs(userOf(node, 'metrics'), `${node.url}/metrics`)).text()
const inState = (state: string) => `debros_app_state{app="shop",state="${state}"} 1`

test(
  'app health - errors and schedules degrade it, but only its process takes a node out',
  WITH_PEBBLE,
  async () => {
    const {
      nodes: [node],
      debros,
      directory,
    } = await hostedApp(1, { earlyVisits: 6 })
    expect(await debros('deploy list')).toContain('The app is healthy.')
    expect(await metricsOf(node)).toContain(inState('healthy'))
    expect((await getAs(userOf(node, 'metrics'), `${node.url}/status`)).status).toBe(401)

    writeProject(directory, { schedules: ['* * * * * *'] })
    expect(await debros('deploy')).toContain('exit 0')
    for (let i = 0; i < 5; i++) await node.visit('/api/fail')
    await soon(() => metricsOf(node)).toContain('debros_app_problems{app="shop",kind="schedule"} 1')
    expect(await metricsOf(node)).toContain(inState('degraded'))
    for (const command of ['deploy list', 'doctor'])
      expect(await debros(command)).toMatch(/is degraded.*schedule.*failed 5 of 6/s)
    expect([await node.probe(), await node.visit('/v1/ready/shop')]).toEqual(['200 ready', '200 ready'])

    await soon(() => node.visit('/api/exit').then(() => node.probe())).toBe('503 not ready: process')
    await soon(() => node.visit('/api/linger')).toMatch(/^200/)
    const stopped = node.stop()
    await soon(() => node.probe()).toBe('503 not ready: process')
    await stopped
  },
)

test(
  'app health - without a quorum, a node is down, but serves files, also after a restart',
  WITH_PEBBLE,
  async () => {
    const {
      nodes: [node, other],
      ca,
      secrets,
    } = await hostedApp(2)
    await other.kill()
    await soon(() => node.probe()).toBe('503 not ready: quorum')
    await node.kill()
    node.start()
    await soon(() => node.visit('/')).toBe('200 page')
    expect(await node.serial(ca)).toBeDefined()
    expect([await node.probe(), await node.visit('/api')]).toEqual([
      '503 not ready: quorum',
      expect.stringMatching(/^503/),
    ])
    expect(await metricsOf(node)).toContain(inState('down'))

    other.start()
    await soon(() => node.probe()).toBe('200 ready')
    expect(await node.visit('/api')).toBe(secrets)
    expect(await metricsOf(node)).toContain(inState('healthy'))
  },
)

test('app health - a stopping node finishes its tick', WITH_PEBBLE, async () => {
  const {
    nodes: [node],
    debros,
    directory,
  } = await hostedApp(1)
  writeProject(directory, { schedules: ['* * * * * *'] })
  writeFileSync(
    join(directory, 'server.js'),
    `export default {
      fetch: async (_, { client }) => Response.json(await client.storage().list('')),
      async scheduled(_, { client }) {
        await client.storage().put('began by ' + process.ppid, '')
        await new Promise((resolve) => setTimeout(resolve, 4000))
        await client.storage().put('ended by ' + process.ppid, '')
      },
    }`,
  )
  expect(await debros('deploy')).toContain('exit 0')
  await soon(() => node.visit('/api')).toContain('began by')
  const [by] = /by \d+/.exec(await node.visit('/api'))
  await node.stop()
  node.start()
  await soon(() => node.visit('/api')).toContain(`ended ${by}`)
})

test(
  'app health - a restore after a fresh deployment awaits activation, which loses no secret',
  WITH_PEBBLE,
  async () => {
    const {
      nodes: [node],
      debros,
      secrets,
    } = await hostedApp(1)
    const read = (response: string) => JSON.parse(response.slice('200 '.length))
    await debros('backup --all full.tar.gz')
    await node.stop()
    await node.wipe()
    node.start()
    expect(await debros('deploy')).toContain('exit 0')
    const interim = read(await node.visit('/api'))
    expect(await debros('restore full.tar.gz --replace --access import --yes')).toContain('exit 0')
    expect(await debros('deploy list')).toContain('awaits "debros deploy activate"')

    // The cluster is lost again before the activation.
    await debros('backup --all second.tar.gz')
    await node.stop()
    await node.wipe()
    node.start()
    await soon(() => node.probe()).toBe('200 ready')
    expect(await debros('restore second.tar.gz --yes')).toContain('exit 0')
    expect(await debros('deploy activate')).toContain('exit 0')
    expect(read(await node.visit('/api'))).toEqual({ ...read(secrets), AUTH_BEFORE_RESTORE_1: interim.AUTH })
    expect(await debros('deploy list')).not.toContain('activate')
  },
)
