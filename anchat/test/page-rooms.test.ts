/** What the page does with a user's text when the network, a command or another person interferes. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { newUser, open } from './pages.ts'

const PHONE = { viewport: { width: 375, height: 667 }, isMobile: true }

type User = Awaited<ReturnType<typeof open>>

let count = 0

/** Anna and Bert in an open room of their own. */
async function pair() {
  const [anna, bert, room] = [await open('anna'), await open('bert'), `room${count++}`]
  await anna.type(`/create ${room}`)
  await anna.settled()
  await bert.type(`/join ${room}`)
  await anna.log.getByText('bert joined').waitFor()
  await bert.settled()
  return { anna, bert, room }
}

async function picture({ page }: Pick<User, 'page'>, name: string): Promise<void> {
  if (process.env.SCREENSHOTS) await page.screenshot({ path: join(process.env.SCREENSHOTS, `${name}.png`) })
}

test('messages and drafts stay in their room through a drop, a room change, a reload and a second tab', async () => {
  const { anna, bert, room } = await pair()
  await anna.type('/private den')
  await anna.settled()
  await anna.cut()
  await anna.type('one', 'two')
  await anna.input.fill('a draft')
  expect(await anna.waiting()).toEqual(['oneSending…', 'twoSending…'])
  await picture(anna, 'sending')
  await anna.room(room).click()
  expect([await anna.input.inputValue(), await anna.waiting()]).toEqual(['', []])
  await anna.page.reload()
  await anna.type('public')
  const second = await anna.tab()
  await second.room('den').click()
  expect([await second.input.inputValue(), await second.waiting()]).toEqual([
    'a draft',
    ['oneSending…', 'twoSending…'],
  ])
  expect(await anna.page.evaluate('JSON.stringify(localStorage)')).not.toContain('a draft')

  await anna.page.reload()
  await expect.poll(anna.title).toBe(`#${room}`)

  anna.network.isUp = true
  await Promise.all([second.settled(), anna.settled()])
  await expect.poll(second.messages).toEqual(['one', 'two'])
  expect(await second.page.getByRole('img', { name: 'Sent' }).count()).toBe(2)
  await anna.type('end')
  await expect.poll(bert.messages).toEqual(['public', 'end'])
})

test('a mistyped /join changes nothing, and text that was typed ahead stays with it', async () => {
  const { anna, bert, room } = await pair()
  await anna.type('/private lair')
  await anna.settled()
  await anna.room(room).click()
  await anna.type('/join nowhere')
  await anna.log.getByText('there is no room "nowhere"').waitFor()
  expect(await anna.title()).toBe(`#${room}`)
  await anna.type('/private lair')
  await anna.page.keyboard.type('public\n')
  await anna.settled()

  await bert.type('/create taken')
  await bert.settled()
  anna.network.delayMs = 500
  await anna.type('/private taken', 'secret')
  await expect
    .poll(anna.waiting)
    .toEqual([expect.stringContaining('secretNot sent: there is a room "taken"')])
  await picture(anna, 'failed')
  await anna.page.getByRole('button', { name: 'Discard' }).click()
  expect([await anna.waiting(), await bert.messages()]).toEqual([[], []])
  await bert.room(room).click()
  expect(await bert.messages()).toEqual(['public'])
})

test('a message whose reply is lost is shown once, after more than a timeout', async () => {
  const { anna, bert } = await pair()
  const text = 'long '.repeat(1_000).trim()
  anna.network.cutsAfterBytes = text.length
  await anna.type(text)
  await expect.poll(bert.messages).toEqual([text])
  await anna.cut()
  await anna.page.waitForTimeout(32_000)
  expect([await anna.input.inputValue(), await anna.waiting()]).toEqual(['', [`${text}Sending…`]])
  anna.network.isUp = true
  await anna.type('end')
  for (const user of [anna, bert]) await expect.poll(user.messages).toEqual([text, 'end'])
  expect(await anna.waiting()).toEqual([])
})

test('a wallet moves to another browser with its rooms, and a sign-out leaves nothing', async () => {
  const anna = await open('anna')
  await anna.type('/create first', 'hello')
  await anna.settled()
  await anna.page.getByText("If you clear the site's data").waitFor()
  const download = anna.page.waitForEvent('download')
  await anna.page.getByRole('button', { name: 'Download wallet' }).click()
  const buffer = await readFile(await (await download).path())

  const phone = await newUser(PHONE)
  await phone.page
    .getByLabel('Your Solana wallet')
    .setInputFiles({ name: 'w.json', mimeType: 'application/json', buffer })
  await phone.page.getByRole('button', { name: 'Start' }).click()
  await phone.room('first').click()
  await expect.poll(phone.messages).toEqual(['hello'])
  await phone.type(
    '/create a-second-room-with-a-long-name',
    '/create a-third-room-with-a-long-name',
    'from the phone',
  )
  await anna.type('meanwhile')
  await expect.poll(() => anna.page.locator('nav button').count()).toBe(3)
  await phone.settled()
  await phone.page.reload()
  await expect.poll(phone.messages).toEqual(['from the phone'])
  expect(await phone.page.locator('#title').boundingBox()).toMatchObject({
    x: expect.toSatisfy((x) => x < 50),
  })
  expect(await phone.title()).toBe('#a-third-room-with-a-long-name')
  await picture(phone, 'phone')

  await phone.page.getByRole('button', { name: 'anna' }).click()
  await picture(phone, 'phone-account')
  phone.page.once('dialog', (dialog) => dialog.accept())
  await phone.page.getByRole('button', { name: 'Sign out' }).click()
  await phone.page.getByLabel('Your name').waitFor()
  expect(await phone.page.evaluate('Object.keys(localStorage)')).toEqual([])
})

test('the welcome screen says what is wrong, and its name outlasts an early reload', async () => {
  const anna = await newUser(PHONE)
  const { page } = anna
  const start = async (name: string) => {
    await page.getByLabel('Your name').fill(name)
    await page.keyboard.press('Enter')
  }
  await start('Anna Lee')
  await page.getByText('and no spaces').waitFor()
  await picture(anna, 'phone-welcome')
  const picker = page.getByLabel('Your Solana wallet')
  await picker.setInputFiles({ name: 'w.json', mimeType: 'application/json', buffer: Buffer.alloc(0) })
  await start('anna')
  await page.getByText('this is not a Solana keypair').waitFor()
  await picker.setInputFiles([])
  await anna.cut()
  await start('anna')
  await anna.input.waitFor()
  await page.reload()
  anna.network.isUp = true
  await anna.log.getByText('Hello anna.').waitFor()
})

test('unread messages are counted, and a page of history loads once, into its room', async () => {
  const { anna, bert, room } = await pair()
  const texts = Array.from({ length: 80 }, (_, i) => `m${i}`)
  await anna.type('/create quiet')
  await anna.settled()
  await anna.cut()
  await bert.type(...texts)
  await bert.settled()
  await anna.page.reload()
  anna.network.isUp = true
  await expect.poll(() => anna.room(room).textContent()).toBe(`#${room} 80`)

  await bert.type('/create other')
  await bert.settled()
  await bert.page.reload()
  await bert.room(room).click()
  await bert.settled()
  await expect.poll(bert.messages).toEqual(texts.slice(-15))
  bert.network.delayMs = 1_000
  await bert.page.getByRole('button', { name: 'Older messages' }).dblclick()
  await bert.room('other').click()
  await bert.type('after the page')
  await expect.poll(bert.messages).toEqual(['after the page'])
  await bert.room(room).click()
  await expect.poll(bert.messages).toEqual(texts.slice(-65))
})

test('text arrives as typed, or stays in the box', async () => {
  const { anna, bert } = await pair()
  const texts = [
    '🏴\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}',
    'שלום!\u200f',
    'a\tb',
    '// a comment',
    ' /etc/hosts',
  ]
  await anna.type(...texts)
  await expect.poll(bert.messages).toEqual(texts)
  await anna.page.keyboard.insertText('x'.repeat(9_000))
  await anna.page.keyboard.press('Enter')
  await anna.log.getByText('this one has 9,000').waitFor()
  expect(await anna.input.inputValue()).toHaveLength(9_000)
  await bert.type('/nick robert', 'thanks')
  await bert.log.getByText('robert changed their name from bert').waitFor()
  expect(await bert.page.locator('.day').textContent()).toContain(String(new Date().getFullYear()))
  await bert.settled()
  await picture(bert, 'desktop')
})

test('somebody who was kicked keeps the history, and is told', async () => {
  const [anna, bert] = [await open('anna'), await open('bert')]
  await anna.type('/private club', `/invite ${await bert.address()}`)
  await bert.log.getByText('you are invited to #club').waitFor()
  await bert.type('/join club', 'before')
  await expect.poll(anna.messages).toEqual(['before'])
  await anna.type('/kick bert', ...Array(20).fill('after'))
  await anna.settled()
  await bert.page.reload()
  await bert.page.getByRole('status').getByText('You were removed').waitFor()
  await bert.log.getByText('anna removed you from this room').waitFor()
  expect(await bert.messages()).toEqual(['before'])
  await bert.type('hello?')
  await expect.poll(bert.waiting).toEqual([expect.stringContaining('you were removed')])
  expect(await bert.log.textContent()).not.toContain('you are invited')
  await picture(bert, 'kicked')
})
