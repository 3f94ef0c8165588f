/** The built page in Chromium and the built program in a pipe, with a cluster of processes. */

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import process from 'node:process'
import type { Readable } from 'node:stream'
import { text as readAll } from 'node:stream/consumers'
import { newClient } from 'debros/client'
import { expect, onTestFinished, test } from 'vitest'
import { SERVER_ADDRESS, twoHosts } from '../../test/processes/two-hosts.ts'
import { solanaWallet } from '../../test/wallets.ts'
import { anchat, cluster, home, open, path } from './pages.ts'

const WAIT = { timeout: 60_000 }

test('a page and a program in a pipe talk, even when a node dies', async () => {
  const { page } = await open('dora')
  const log = page.getByRole('log')
  const type = async (text: string): Promise<void> => {
    await page.keyboard.type(text)
    await page.keyboard.press('Enter')
  }
  await type('/create tea')
  await expect.poll(() => page.getByRole('navigation').textContent(), WAIT).toContain('#tea')

  const bot = anchat(
    'bot',
    '--room',
    'tea',
    '--peers',
    cluster.nodes.map((node) => node.clientAddress).join(),
  )
  onTestFinished(() => void bot.kill('SIGKILL'))
  let heard = ''
  bot.stdout?.on('data', (data) => {
    heard += data
  })
  bot.stdin?.write('<img src=x onerror=alert(1)> \x1b[2J \u202etxt\n')
  await expect.poll(() => log.textContent(), WAIT).toContain('<img src=x onerror=alert(1)> ␛[2J �txt')
  expect(await log.locator('img').count()).toBe(0)
  await type('hello bot')
  await expect.poll(() => heard, WAIT).toMatch(/dora·\w{6} hello bot/)

  await cluster.nodes[0]?.kill()
  await type('still there?')
  await expect.poll(() => heard, WAIT).toContain('still there?')
  bot.stdin?.write('yes\n')
  await expect.poll(() => log.textContent(), WAIT).toContain('yes')

  // The page finds its wallet and its room again.
  await page.reload()
  await expect.poll(() => log.textContent(), WAIT).toContain('still there?')
  expect((await log.textContent())?.split('hello bot')).toHaveLength(2)
})

test('without a network, a page opens with what it has read, and goes on when the network is back', async () => {
  const { page, cut, network } = await open('emil')
  const log = page.getByRole('log')
  const input = page.getByLabel('Message', { exact: true })
  for (const text of ['/create plane', '<b>gate 12</b>']) {
    await input.fill(text)
    await input.press('Enter')
    await expect.poll(() => page.getByRole('navigation').textContent(), WAIT).toContain('#plane')
  }
  const client = newClient({
    appName: 'anchat',
    bootstrapPeers: cluster.nodes.map((one) => one.clientAddress),
  })
  onTestFinished(() => client.disconnect())
  const kept = "SELECT count(*) FROM transcripts WHERE room = 'plane' AND is_message"
  await expect.poll(async () => (await client.database().query(kept)).values, WAIT).toEqual([[1]])
  await page.evaluate('navigator.serviceWorker.ready')

  await Promise.all([cut(), page.context().setOffline(true)])
  await page.reload()
  await expect.poll(() => log.textContent(), WAIT).toContain('<b>gate 12</b>')
  expect(await page.title()).toBe('#plane – Anchat')
  await input.fill('landed')
  await input.press('Enter')
  await page.getByText('Sending…').waitFor()

  network.isUp = true
  await page.context().setOffline(false)
  await expect.poll(() => page.getByRole('status').textContent(), WAIT).toBe('')
  await expect.poll(() => log.textContent(), WAIT).toContain('landed')
  expect((await log.textContent())?.split('gate 12')).toHaveLength(2)
})

async function finished(child: ChildProcess, input = '') {
  child.stdin?.end(input)
  const streams = [child.stdout, child.stderr].map((stream) => readAll(stream as Readable))
  const [[code], output, errors] = await Promise.all([once(child, 'exit'), ...streams])
  return { code, output, errors }
}

test('an unknown flag gets one line', async () => {
  const errors = "anchat: Unknown option '--colour'. See anchat --help\n"
  expect(await finished(spawn(path('bin/anchat'), ['--colour']))).toMatchObject({ code: 2, errors })
})

test('with a node and a gateway, pages chat, and strangers can only append', {
  timeout: 240_000,
}, async () => {
  const { server, outside } = await twoHosts()
  const options = { cwd: home, env: { ...process.env, ANCHAT_HOME: home } }
  for (const command of ['node', 'gateway'])
    server.spawn([path('bin/debros'), command], { ...options, stdio: 'ignore' })
  await expect.poll(() => [...server.listeners().keys()], WAIT).toEqual(expect.arrayContaining([4001, 8080]))
  const owner = server.spawn([path('bin/anchat'), 'anna'], options)
  expect(await finished(owner, '/private den\nsecret\n/create tea\nhello\n')).toMatchObject({ code: 0 })

  const remote = outside.spawn([path('bin/anchat'), 'mallory', '--peers', `${SERVER_ADDRESS}:4001`], options)
  const piped = await finished(remote, `/join tea\n${'x'.repeat(9_000)}\nhi\n/jion den\nfor the den\n`)
  expect(piped).toMatchObject({ code: 1, output: expect.stringMatching(/ hi\n$/) })
  expect(piped.errors).toContain('failed input: xxx')

  const stranger = newClient({
    appName: 'anchat',
    bootstrapPeers: [`127.0.0.1:${await outside.dial(SERVER_ADDRESS, 4001)}`],
  })
  onTestFinished(() => stranger.disconnect())
  await stranger.logIn(solanaWallet())
  const database = stranger.database()
  for (const statement of [
    ...['rooms', 'changes', 'messages', 'admitted', 'debros_rules'].map((table) => `DELETE FROM ${table}`),
    'DROP TABLE messages',
    'UPDATE rooms SET is_open = 1',
    "REPLACE INTO messages VALUES ('tea', 0, x'00')",
    "INSERT INTO admitted VALUES (caller(), 'den')",
    "INSERT INTO appends SELECT name, caller(), changes, messages, x'00', NULL, NULL, about, '[]' FROM rooms WHERE name = 'den'",
    `INSERT INTO appends VALUES ('@a+b', caller(), 0, 0, x'00', NULL, NULL, '{"isOpen":false}', '[]')`,
  ])
    await expect(database.query(statement), statement).rejects.toMatchObject({ sqlCode: 'denied' })
  const overwrite = "REPLACE INTO appends VALUES ('tea', caller(), 1, 0, NULL, x'00', NULL, NULL, '[]')"
  await expect(database.query(overwrite)).rejects.toThrow('the room has changed')
  const visible = await database.query('SELECT room FROM messages UNION ALL SELECT wallet FROM settings')
  expect(visible.values).toEqual([['tea'], ['tea']])

  const [announced] = await once(
    server.spawn([path('bin/anchat'), '--web'], options).stdout as Readable,
    'data',
  )
  expect(String(announced)).toContain('http://localhost:8090/?url=http://127.0.0.1:8080 ')
  const [web, gateway] = [await server.dial('127.0.0.1', 8090), await server.dial('127.0.0.1', 8080)]
  const { page } = await open('fred', `http://localhost:${web}/?url=http://127.0.0.1:${gateway}`)
  const input = page.getByLabel('Message', { exact: true })
  await input.fill('kept')
  await input.press('Enter')
  await page.getByText('you are not in a room').waitFor()
  expect(await input.inputValue()).toBe('kept')
  for (const text of ['/join tea', 'through the gateway']) {
    await input.fill(text)
    await input.press('Enter')
  }
  await page.getByRole('log').getByText('through the gateway').waitFor()
})
