import { randomBytes } from 'node:crypto'
import { readdirSync, readlinkSync, writeFileSync } from 'node:fs'
import { connect } from 'node:http2'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { HOST } from '../processes/https-cluster.ts'
import { hostedApp, soon, WITH_PEBBLE } from './hosted-app.ts'

test('a node serves rules, and large files from its disk over HTTP/2', {
  ...WITH_PEBBLE,
  tags: ['ci'],
}, async () => {
  const { directory, debros, nodes, ca } = await hostedApp(1)
  const [node] = nodes
  const big = randomBytes(2_500_000)
  writeFileSync(join(directory, 'public/big.bin'), big)
  writeFileSync(join(directory, 'public/_redirects'), '/latest /big.bin 200')
  expect(await debros('deploy')).toContain('exit 0')
  expect(await node.visit('/missing.pdf')).toBe('404 not found')

  const session = connect(`https://127.0.0.1:${node.ports[443]}`, { servername: HOST, ca: ca.root })
  onTestFinished(() => session.destroy())
  const download = () => buffer(session.request({ ':path': '/latest', ':authority': HOST }))
  for (const body of await Promise.all(Array.from({ length: 20 }, download)))
    expect(body.equals(big)).toBe(true)

  if (process.platform !== 'linux') return
  const folder = `/proc/${node.pid}/fd`
  const isUnpacked = () =>
    readdirSync(folder).some((fd) => readlinkSync(join(folder, fd)).endsWith('unpacked.tmp (deleted)'))
  await soon(isUnpacked).toBe(true)
  expect(await debros('deploy rollback')).toContain('exit 0')
  await soon(isUnpacked).toBe(false)
})
