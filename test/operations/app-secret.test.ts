/** A wrong, lost or leaked cluster secret, as docs/operating/leaks.md describes them. */
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { encrypted, openLayers } from '../../src/backup/format/index.ts'
import { newClient } from '../../src/client/index.ts'
import { tryMember } from '../../src/cluster/index.ts'
import { deployKeyOf, operatorOf } from '../../src/deploy/format/index.ts'
import { SECRET } from '../processes/https-cluster.ts'
import { getAs, hostedApp, soon, userOf, WITH_PEBBLE } from './hosted-app.ts'

const OTHER = 'another secret, long enough'
const storedFile = (node) => join(node.dataDir, 'cluster.secret')

async function restartWith(node, secret: string) {
  await node.stop()
  for (const file of [node.secretFile, storedFile(node)]) writeFileSync(file, secret)
  node.start()
}

test('cluster secret - a node with another one votes, harms nothing, and recovers', WITH_PEBBLE, async () => {
  const { nodes, ca, debros, inDns, secrets } = await hostedApp(2)
  const [right, wrong] = nodes
  await restartWith(wrong, OTHER)
  await soon(() => wrong.probe()).toBe('503 not ready: secret')
  await soon(() => debros('deploy')).toMatch(/is live.*Not switched.*node2/s) // the quorum needs both
  expect(await wrong.serial(ca)).toBeUndefined()
  await expect(tryMember({ address: wrong.raftAddress, secret: OTHER })).rejects.toThrow('no valid copy')
  expect((await getAs(`operator:${operatorOf(OTHER).password}`, `${wrong.url}/status`)).status).toBe(401)
  expect(await debros('doctor')).toMatch(/node2 lacks the cluster's secret.*healthy member/s)
  expect(await debros('deploy list')).toMatch(/degraded.*On node2, it lacks/s)
  expect(await debros('cluster reset-secret --discard', { node: wrong })).toContain('not lost')
  expect(ca.issued()).toBe(1)
  inDns.delete(right)
  expect(await debros('deploy renew')).toContain('exit 0')

  writeFileSync(wrong.secretFile, SECRET)
  await soon(() => wrong.visit('/api')).toBe(secrets)
  expect([await wrong.probe(), ca.issued()]).toEqual(['200 ready', 2])
})

test('cluster secret - only a command discards what a lost one has sealed', WITH_PEBBLE, async () => {
  const {
    nodes: [node],
    ca,
    debros,
    secrets,
  } = await hostedApp(1)
  const as = { secret: OTHER }
  expect(await debros('backup --all full.tar.gz')).toContain('exit 0')
  await restartWith(node, OTHER)
  await soon(() => debros('cluster reset-secret')).toMatch(
    /exit 1.*--discard.*shop: all versions and secrets/s,
  )
  await soon(() => node.probe()).toBe('503 not ready: secret')
  expect(ca.issued()).toBe(1)
  expect(await debros('cluster reset-secret --discard')).toMatch(/exit 0.*Discarded shop: all versions/s)
  await soon(() => debros('deploy', as)).toContain('Version 1 is live')
  expect(await node.visit('/api')).not.toContain('the token')

  // A new cluster, with a secret of its own.
  await node.stop()
  await node.wipe()
  node.start()
  await soon(() => node.serial(ca)).toBeDefined()
  expect(await debros('restore full.tar.gz --yes')).toContain('exit 0')
  for (const command of ['deploy', 'deploy activate'])
    expect(await debros(command, as)).toMatch(/exit 1.*previous:OLD/s)
  appendFileSync(node.secretFile, `\nprevious:${SECRET}\n`)
  await soon(() => debros('deploy activate', as)).toContain('is live')
  await restartWith(node, OTHER)
  await soon(() => node.visit('/api')).toBe(secrets)
  expect(await debros('deploy list', as)).toContain('healthy')
})

test(
  'cluster secret - is rotated without downtime, and the old one then opens nothing',
  WITH_PEBBLE,
  async () => {
    const { nodes, ca, debros, secrets } = await hostedApp(3)
    const [first, second, third] = nodes
    const [as, oldUser] = [{ secret: OTHER }, userOf(first)]
    await using client = newClient({
      appName: 'shop',
      bootstrapPeers: [second.clientAddress],
      credentials: operatorOf(SECRET),
    })
    const feed = (await client.storage().watch('')).forEach(() => {}).catch(({ code }) => code)
    for (const node of [first, second]) appendFileSync(node.secretFile, `\nnext:${OTHER}\n`)
    expect(await debros('cluster rotate-secret')).toMatch(/exit 1.*no unused new secret on node3/s)
    writeFileSync(third.secretFile, `${SECRET} next:${OTHER}!`)
    expect(await debros('cluster rotate-secret')).toMatch(/exit 1.*node3 differs/s)
    writeFileSync(third.secretFile, `${SECRET} next:${OTHER}`)

    expect(await debros('deploy secret rotate AUTH')).toMatch(/exit 1.*rotate-secret/s)

    let output: string | undefined
    void debros('cluster rotate-secret', { node: second }).then((printed) => {
      output = printed
    })
    while (output === undefined) for (const node of nodes) expect(await node.visit('/api')).toBe(secrets)
    expect(output).toMatch(/exit 0.*Replace the old secret .* node1, node2, node3/s)
    expect(await feed).toBe('AUTH_INVALID')
    expect(await debros('deploy key shop')).toContain(deployKeyOf(OTHER, 'shop', 1))

    // One node restarts with a stale setting, and one with nothing but the new secret.
    await second.stop()
    writeFileSync(second.secretFile, SECRET)
    second.start()
    await soon(() => second.probe()).toBe('200 ready')
    await restartWith(third, OTHER)
    for (const node of nodes) {
      await soon(() => node.visit('/api')).toBe(secrets)
      expect(await debros('deploy list', { node })).toContain('not a deploy key')
      expect((await getAs(oldUser, `${node.url}/status`)).status).toBe(401)
      expect((await getAs(userOf(first), `${node.url}/status`)).status).toBe(200)
      await expect(tryMember({ address: node.raftAddress, secret: SECRET })).rejects.toThrow('is wrong')
      await tryMember({ address: node.raftAddress, secret: OTHER })
    }
    expect(await debros('doctor')).toContain("node2 is configured with a secret that is not the cluster's")
    expect(ca.issued()).toBe(1)
    for (const passphrase of [SECRET, OTHER]) {
      const backup = encrypted(Readable.from([Buffer.from('backup')]), { passphrase })
      expect(await text((await openLayers(backup, readFileSync(storedFile(first), 'utf8'))).chunks)).toBe(
        'backup',
      )
    }

    // The page's remaining steps. See node-key.test.ts for the nodes' keys.
    const keys = JSON.parse((await debros('key list --namespace shop --json')).slice('exit 0:'.length))
    for (const { id } of keys) expect(await debros(`key revoke ${id} --namespace shop`)).toContain('exit 0')
    for (const step of ['key rotate-signing --yes', 'deploy secret rotate AUTH', 'deploy renew'])
      expect(await debros(step, as)).toContain('exit 0')
    expect(await third.visit('/api')).toMatch(/the token.*"2:/)
  },
)
