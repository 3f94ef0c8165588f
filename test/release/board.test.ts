/**
 * The template in Chromium, when teammates collide, sessions end and connections fail. Needs a package registry.
 * INSTALLED=DIR copies an installed project instead of creating one. SCREENSHOTS=DIR saves pictures.
 */
import { join } from 'node:path'
import type { Browser, Locator } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { startChromium } from '../browser/chromium.ts'
import { ROOT } from '../samples/pages.ts'
import { DESKTOP, Device, PASSWORD, PHONE } from './board/device.ts'
import { type Site, startSite } from './board/site.ts'

const PHOTO = join(ROOT, 'docs/images/board.png')
const NEW_PASSWORD = 'another horse'
const stack = new AsyncDisposableStack()
let site: Site
let browser: Browser
let users = 0

const open = (email: string, screen = DESKTOP) => Device.open(site, browser, email, screen)
const signUp = async (name: string, screen = DESKTOP) =>
  (await open(`${name}${++users}@example.org`, screen)).withCode('Create account', PASSWORD)
const savedTitles = () => site.sql('SELECT title FROM tasks ORDER BY created')
const hasUser = async ({ email }: Device) =>
  (await site.sql(`SELECT 1 FROM auth_user WHERE email = '${email}'`)).length > 0
const hasSession = async ({ page }: Device) =>
  (await page.request.get(`${site.url}/api/auth/token`)).status() !== 401

async function ownerOf(titles: string[], screen = DESKTOP): Promise<Device> {
  const anna = await signUp('anna', screen)
  await anna.enter('New team', 'Launch')
  await anna.add(...titles)
  await anna.hasStatus('Synced')
  return anna
}

async function teamWith(titles: string[], screen = DESKTOP): Promise<[owner: Device, member: Device]> {
  const [anna, ben] = [await ownerOf(titles, screen), await signUp('ben', screen)]
  await anna.button('Members').click()
  await anna.enter('Email to invite', ben.email)
  await anna.page.keyboard.press('Escape')
  await ben.button('Join').click()
  await expect.poll(() => ben.titles()).toEqual(titles)
  await ben.hasStatus('Synced')
  return [anna, ben]
}

async function secondDeviceOf({ email }: Device): Promise<Device> {
  const device = await open(email)
  await device.signIn()
  await device.hasStatus('Synced')
  return device
}

async function expectForgotten(device: Device): Promise<void> {
  await device.button('Create account').waitFor()
  expect([await device.storedFiles(), await device.page.evaluate('localStorage.user')]).toEqual([0, 'null'])
}

/** Whether the element is in the viewport, and nothing covers it. */
const isOnTop = (locator: Locator): Promise<boolean> =>
  locator.evaluate((element) => {
    const { x, y, width, height } = element.getBoundingClientRect()
    return element.contains(element.ownerDocument.elementFromPoint(x + width / 2, y + height / 2))
  })

describe('board', { tags: ['release'], timeout: 300_000 }, () => {
  beforeAll(async () => {
    site = await startSite(stack)
    browser = stack.use(await startChromium())
  }, 900_000)
  afterAll(() => stack.disposeAsync())
  afterEach(async ({ task }) => {
    for (const context of browser.contexts()) {
      if (task.result?.state === 'fail') console.log(await context.pages()[0]?.innerText('body'))
      await context.close()
    }
    await site.sql('DELETE FROM tasks')
  })

  test("offline writes spare a teammate's newer work, and their author is told", async () => {
    const [anna, ben] = await teamWith(['Logo', 'Venue', 'Menu'])
    await ben.goOffline()
    await ben.rename('Logo', 'Logo in blue')
    await ben.remove('Venue')
    await ben.rename('Menu', 'Vegan menu')
    await anna.rename('Logo', 'Logo in red')
    await anna.rename('Venue', 'Venue is booked')
    await anna.button('Move to In progress', anna.card('Menu')).click()
    await anna.column('In progress').getByText('Menu').waitFor()
    await anna.hasStatus('Synced')
    await ben.goOnline()
    await expect
      .poll(() => ben.alerts())
      .toEqual([
        'Not saved: Rename “Logo” to “Logo in blue” | The task was changed meanwhile. It is now “Logo in red”, in To do.',
        'Not saved: Delete “Venue” | The task was changed meanwhile. It is now “Venue is booked”, in To do.',
      ])
    await ben.hasStatus('2 to review')
    expect(await savedTitles()).toEqual(['Logo in red', 'Venue is booked', 'Vegan menu'])
    await anna.column('In progress').getByText('Vegan menu').waitFor()
    await ben.screenshot('conflict')
    await ben.button('Sign out').click()
    await ben.dialog.getByText('Discard unsaved changes?').waitFor()
  })

  test('an open dialog does not overwrite what arrives behind it', async () => {
    const [anna, ben] = await teamWith(['Logo'])
    await ben.button('Rename').click()
    await anna.rename('Logo', 'Logo in red')
    await ben.page.getByText('Logo in red').waitFor()
    await ben.enter('Title', 'Logo in blue')
    await ben.dialog.getByText('somebody has just changed').waitFor()
    expect(await ben.page.getByLabel('Title').inputValue()).toBe('Logo in blue')
    await ben.screenshot('rename')
    await ben.hasStatus('Synced')
    expect(await savedTitles()).toEqual(['Logo in red'])

    // A write that was called "not saved" must not apply once its guard holds again.
    await ben.goOffline()
    await ben.enter('Title', 'Logo in green')
    await ben.dialog.getByText('somebody has just changed').waitFor()
    await anna.rename('Logo in red', 'Logo')
    await anna.hasStatus('Synced')
    await ben.goOnline()
    await ben.hasStatus('Synced')
    expect(await savedTitles()).toEqual(['Logo'])
  })

  test('deleting an account needs its password, if it has one', async () => {
    const anna = await signUp('anna')
    await anna.deleteAccount('')
    await expect.poll(() => anna.alerts()).toEqual(['Enter your password.'])
    expect(await isOnTop(anna.page.getByRole('alert'))).toBe(true)
    await anna.screenshot('delete-account')
    await anna.enter('Confirm with your password', 'a wrong one')
    await expect.poll(() => anna.alerts()).toEqual(['The password is wrong.'])
    await anna.button('Cancel').click()
    await anna.dialog.waitFor({ state: 'detached' })
    expect(await hasUser(anna)).toBe(true)

    const cleo = await (await open('cleo@example.org')).withCode('Use a code')
    await cleo.deleteAccount('')
    await expectForgotten(cleo)
    expect(await hasUser(cleo)).toBe(false)
  })

  test('a password reset signs the other devices out, and closes their tokens', async () => {
    const anna = await ownerOf(['Logo'])
    const { token } = await (await anna.page.request.get(`${site.url}/api/auth/token`)).json()
    async function query(sql: string) {
      const request = { headers: { authorization: `Bearer ${token}` }, data: { sql } }
      return await (await anna.page.request.post(`${site.url}/v1/db/query`, request)).json()
    }
    expect(await query('SELECT title FROM tasks')).toMatchObject({ rows: [['Logo']] })
    await (await open(anna.email)).withCode('Reset password', NEW_PASSWORD)
    expect(await query('SELECT title FROM tasks')).toMatchObject({ rows: [] })
    await expectForgotten(anna)
  })

  test('writes that arrive after a password reset are saved by the next sign-in', async () => {
    const anna = await ownerOf(['Logo', 'Venue'])
    await anna.goOffline()
    await anna.add('Menu')
    await anna.rename('Menu', 'Vegan menu')
    await anna.remove('Venue')
    await (await open(anna.email)).withCode('Reset password', NEW_PASSWORD)
    await anna.goOnline()
    await anna.page.getByText('signed out with unsaved changes').waitFor()
    expect(await savedTitles()).toEqual(['Logo', 'Venue'])
    await anna.signIn(NEW_PASSWORD)
    await expect.poll(savedTitles).toEqual(['Logo', 'Vegan menu'])
    await anna.hasStatus('Synced')
  })

  test('the next sign-in does not retry a write that was rejected for a conflict', async () => {
    const anna = await ownerOf(['Venue'])
    await anna.goOffline()
    await anna.remove('Venue')
    await site.sql("UPDATE tasks SET title = 'Venue is booked'")
    await anna.goOnline()
    await anna.hasStatus('1 to review')
    await expect.poll(() => anna.page.evaluate('localStorage.rejected')).toBeDefined()
    await site.sql("UPDATE tasks SET title = 'Venue'")
    await site.sql('DELETE FROM auth_session')
    await anna.page.reload()
    await anna.page.getByText('signed out with unsaved changes').waitFor()
    await anna.signIn()
    await anna.button('Retry').waitFor()
    await anna.add('Menu')
    await expect.poll(savedTitles).toEqual(['Venue', 'Menu'])
  })

  test('signing out fails while the session cannot be deleted', async () => {
    const anna = await ownerOf(['Logo'])
    await site.sql("CREATE TRIGGER kept BEFORE DELETE ON auth_session BEGIN SELECT RAISE(ABORT, 'kept'); END")
    await anna.button('Sign out').click()
    await anna.dialog
      .getByText('you may still be signed in')
      .waitFor({ timeout: 20_000 })
      .finally(() => site.sql('DROP TRIGGER kept'))
    await anna.button('Try again').click()
    await expectForgotten(anna)
  })

  test('a deleted account leaves its other devices, with any unsent writes', async () => {
    const anna = await ownerOf(['Logo'])
    const [idle, away] = [await secondDeviceOf(anna), await secondDeviceOf(anna)]
    expect(await idle.storedFiles()).toBeGreaterThan(0)
    await away.goOffline()
    await away.add('Unsent')
    await away.page.reload()
    await anna.deleteAccount(PASSWORD)
    for (const device of [anna, idle]) await expectForgotten(device)
    await away.goOnline()
    await expectForgotten(away)
  })

  test('a device without teams also notices that the account is gone', async () => {
    const anna = await signUp('anna')
    const idle = await secondDeviceOf(anna)
    await anna.deleteAccount(PASSWORD)
    await expectForgotten(idle)
  })

  test('an expired session keeps unsent writes, until the user discards them', async () => {
    const anna = await ownerOf(['Logo'])
    async function expireAfter(write: () => Promise<void>) {
      await anna.goOffline()
      await write()
      await anna.page.reload()
      await site.sql('UPDATE auth_session SET expiresAt = 1')
      await anna.goOnline()
      await anna.page.getByText('signed out with unsaved changes').waitFor()
    }
    await expireAfter(async () => {
      await anna.add('Menu')
      await anna.rename('Logo', 'Logo in red')
    })
    await anna.screenshot('signed-out')
    // Without the server's word, the account does not count as deleted.
    await anna.page.context().setOffline(true)
    await anna.page.reload()
    await anna.page.getByText('signed out with unsaved changes').waitFor()
    await anna.goOnline()
    await anna.signIn()
    await anna.hasStatus('Synced')
    expect(await savedTitles()).toEqual(['Logo in red', 'Menu'])

    await expireAfter(() => anna.add('Unwanted'))
    await anna.button('Discard changes').click()
    await anna.screenshot('discard')
    await Promise.all([anna.page.waitForEvent('load'), anna.button('Discard').click()])
    await expectForgotten(anna)
  })

  test("a signed-out user's replica that cannot be opened is kept, with its unsent writes", async () => {
    const anna = await ownerOf(['Logo'])
    await anna.goOffline()
    await anna.add('Menu')
    await anna.page.reload()
    await anna.hasStatus('1 pending')
    await anna.setWorkersBroken(true)
    await site.sql('UPDATE auth_session SET expiresAt = 1')
    await anna.goOnline()
    await anna.page.getByText('cannot be opened').waitFor()
    await anna.screenshot('unopened-signed-out')
    await anna.setWorkersBroken(false)
    await anna.button('Try again').click()
    await anna.page.getByText('signed out with unsaved changes').waitFor()
    await anna.signIn()
    await expect.poll(savedTitles).toEqual(['Logo', 'Menu'])
  })

  test.each([
    ['Sign out', false],
    ['Remove boards', true],
  ])('"%s" asks about a replica that cannot be opened, and removes it', async (button, isSignedOut) => {
    const anna = await ownerOf(['Logo'])
    await anna.setWorkersBroken(true)
    if (isSignedOut) await site.sql('DELETE FROM auth_session')
    else await anna.page.reload()
    await anna.page.getByText(/Cannot open|cannot be opened/).waitFor()
    if (!isSignedOut) await anna.screenshot('unopened')
    await anna.button(button).click()
    await anna.dialog.getByText('may exist only on this device').waitFor()
    await anna.button('Discard').click()
    await anna.dialog.getByText('could not remove your boards').waitFor()
    if (isSignedOut) await anna.screenshot('not-removed')
    expect(await anna.page.evaluate('localStorage.user')).toContain(anna.email)
    await anna.setWorkersBroken(false)
    await Promise.all([anna.page.waitForEvent('load'), anna.button('Discard').click()])
    await expectForgotten(anna)
    expect(await hasSession(anna)).toBe(false)
  })

  test('signing out offline says what to do, and works once online', async () => {
    const anna = await ownerOf(['Logo'])
    const errors: Error[] = []
    anna.page.on('pageerror', (error) => errors.push(error))
    await anna.goOffline()
    await anna.button('Sign out').click()
    await anna.dialog.getByText('you are still signed in. Go online').waitFor()
    await anna.screenshot('sign-out-offline')
    expect(errors).toEqual([])
    await anna.goOnline()
    await anna.button('Try again').click()
    await expectForgotten(anna)
    expect(await hasSession(anna)).toBe(false)
  })

  test('a write that is made during a slow sign-out is kept', async () => {
    const anna = await ownerOf(['Logo'])
    const written = Promise.withResolvers<void>()
    await anna.goOffline() // only the sign-out gets a response
    await anna.page.route('**/sign-out', (route) =>
      written.promise.then(() => route.fulfill({ json: { success: true } })),
    )
    await anna.button('Sign out').click()
    await anna.add('Menu')
    await anna.hasStatus('1 pending')
    written.resolve()
    await anna.page.getByText('signed out with unsaved changes').waitFor()
  })

  test('fast typing keeps every letter, and a failed save gives the text back', async () => {
    const anna = await ownerOf([])
    const input = anna.column('To do').getByLabel('New task')
    await input.pressSequentially('milk\neggs\nbread\nbutter\n')
    await expect.poll(savedTitles).toEqual(['milk', 'eggs', 'bread', 'butter'])
    const text = { name: 'notes.png', mimeType: 'image/png', buffer: Buffer.from('no image') }
    await anna.column('To do').getByLabel('Attach a photo').setInputFiles(text)
    await anna.enter('New task', 'jam', anna.column('To do'))
    await expect.poll(() => anna.alerts()).toEqual(['notes.png is not an image that this browser can read.'])
    expect(await input.inputValue()).toBe('jam')
    await anna.screenshot('bad-photo')
  })

  test("a rename outlives a teammate's move, and Escape cancels it", async () => {
    const [anna, ben] = await teamWith(['Logo'])
    await ben.button('Rename').click()
    await ben.page.getByLabel('Title').fill('Logo in')
    await anna.button('Move to In progress').click()
    await ben.page.locator('section.doing').getByText('Logo').waitFor()
    await ben.page.keyboard.type(' blue\n')
    await anna.column('In progress').getByText('Logo in blue').waitFor()
    await ben.button('Rename').click()
    await ben.page.getByLabel('Title').fill('Unwanted')
    await ben.page.keyboard.press('Escape')
    await ben.page.getByLabel('Title').waitFor({ state: 'detached' })
    expect(await ben.titles()).toEqual(['Logo in blue'])
  })

  test('a tap outside Members only closes it, and removing a member asks first', async () => {
    const [anna, ben] = await teamWith(['Logo'], PHONE)
    const { x, y } = (await anna.button('Sign out').boundingBox())!
    await anna.button('Members').tap()
    await anna.screenshot('members')
    await anna.page.touchscreen.tap(x + 15, y + 15)
    await anna.page.getByLabel('Email to invite').waitFor({ state: 'hidden' })
    await anna.button('Members').tap()
    await anna.button(`Remove ${ben.email}`).tap()
    await anna.screenshot('remove-member')
    await anna.button('Cancel').tap()
    await anna.enter('Email to invite', ben.email)
    await expect.poll(() => anna.alerts()).toEqual([`${ben.email} is already on the list.`])
    expect(await isOnTop(anna.page.getByRole('alert'))).toBe(true)
    await anna.screenshot('invite-error')
    await anna.button(`Remove ${ben.email}`).tap()
    await anna.button('Remove').tap()
    await ben.page.getByText('No teams yet').waitFor()
  })

  test('a rejection is visible on a scrolled page, and names the task and the reason', async () => {
    const titles = Array.from({ length: 10 }, (_, i) => `Task ${i}`)
    const [anna, ben] = await teamWith(titles, PHONE)
    await ben.goOffline()
    await ben.button('Move to In progress', ben.card('Task 9')).tap()
    await ben.column('Done').scrollIntoViewIfNeeded()
    await anna.remove('Task 9')
    await anna.hasStatus('Synced')
    await ben.goOnline()
    await expect
      .poll(() => ben.alerts())
      .toEqual(['Not saved: Move “Task 9” to In progress | The task is no longer on the board.'])
    expect(await ben.page.evaluate('scrollY')).toBeGreaterThan(300)
    expect(await isOnTop(ben.page.getByRole('alert'))).toBe(true)
    await ben.screenshot('scrolled')
  })

  test("a removed member's offline delete is listed", async () => {
    const [anna, ben] = await teamWith(['Logo'])
    await ben.goOffline()
    await ben.remove('Logo')
    await site.sql(`DELETE FROM members WHERE email = '${ben.email}'`)
    await ben.goOnline()
    await expect
      .poll(() => ben.alerts())
      .toEqual(['Not saved: Delete “Logo” | You have lost access to this team.'])
    expect(await anna.titles()).toEqual(['Logo'])
    await ben.button('Dismiss').click()
    await ben.hasStatus('Synced')
  })

  test('changes that were shown survive an offline reload', async () => {
    const anna = await ownerOf(['Logo'])
    // A page that is hidden also tries to save. In a reload, that is a race, which this page always loses.
    await anna.page.evaluate(`for (const type of ['visibilitychange', 'pagehide'])
      addEventListener(type, (event) => event.stopImmediatePropagation(), true)`)
    await anna.page.waitForTimeout(2_500) // until the replica's periodic save is idle
    for (const title of ['First', 'Second']) {
      await anna.page.waitForTimeout(300)
      await site.sql(`INSERT INTO tasks SELECT '${title}', team, '${title}', status, author, created + 1, 0, NULL
        FROM tasks ORDER BY created DESC LIMIT 1`)
      await anna.card(title).waitFor()
    }
    await anna.page.context().setOffline(true)
    await anna.page.reload()
    await anna.card('Logo').waitFor()
    expect(await anna.titles()).toEqual(['Logo', 'First', 'Second'])
  })

  test('sign-in explains its errors, and an unknown outcome is not called a failure', async () => {
    const dora = await open('dora@example.org')
    await dora.signIn()
    await expect.poll(() => dora.alerts()).toEqual(['The email address or the password is wrong.'])
    await dora.page.context().setOffline(true)
    await dora.signIn()
    await expect.poll(() => dora.alerts()).toEqual([expect.stringContaining('You are offline')])
    await dora.goOnline()
    const code = await dora.requestCode('Create account')
    await dora.page.getByLabel('New password').fill(PASSWORD)
    await dora.enter('Code', '0')
    await expect.poll(() => dora.alerts()).toEqual([expect.stringContaining('The code is wrong')])
    await dora.screenshot('wrong-code')
    await dora.page.route('**/reset-password', (route) => route.fetch().then(() => route.abort()))
    await dora.enter('Code', code)
    await expect.poll(() => dora.alerts()).toEqual([expect.stringContaining('did not confirm')])
    await dora.button('Sign in').click()
    await dora.signIn()
    await dora.hasStatus('Synced')
  })

  test('"Create account" asks before it replaces a password', async () => {
    const anna = await signUp('anna')
    const other = await open(anna.email)
    const code = await other.requestCode('Create account')
    const check = { data: { email: anna.email, otp: '0', type: 'forget-password' } }
    const guess = await other.page.request.post(
      `${site.url}/api/auth/email-otp/check-verification-otp`,
      check,
    )
    expect(await guess.json()).toEqual({ code: 'INVALID_OTP', message: 'Invalid OTP' })
    await other.page.getByLabel('New password').fill(NEW_PASSWORD)
    await other.enter('Code', code)
    await other.dialog.getByText('You already have an account').waitFor()
    await other.screenshot('known-address')
    await secondDeviceOf(anna) // the old password still works
    await other.button('Replace password').click()
    await other.hasStatus('Synced')
  })

  test('a photo can be removed, before and after it is saved', async () => {
    const anna = await ownerOf([])
    const attach = () => anna.column('To do').getByLabel('Attach a photo').setInputFiles(PHOTO)
    const photos = () => site.sql('SELECT title FROM tasks WHERE hasPhoto OR photo IS NOT NULL')
    await attach()
    await anna.button('Remove attachment').click()
    await anna.add('Plain')
    await attach()
    await anna.add('Pictured')
    await expect.poll(photos).toEqual(['Pictured'])
    await attach()
    await anna.button('Remove photo').focus()
    await anna.screenshot('photo')
    await anna.button('Remove photo').click()
    await anna.button('Remove').click()
    await expect.poll(photos).toEqual([])
  })

  test('the owner renames a team, and deletes it only while online', async () => {
    const [anna, ben] = await teamWith(['Logo'])
    expect(await ben.page.getByRole('button', { name: /(Rename|Delete) team/ }).count()).toBe(0)
    await anna.button('Rename team').click()
    await anna.enter('Name', 'Relaunch')
    await ben.page.getByRole('heading', { name: 'Relaunch' }).waitFor()
    await anna.goOffline()
    await anna.button('Delete team').click()
    await anna.button('Delete for good').click()
    await anna.dialog.getByText('only while the board is online').waitFor()
    await anna.screenshot('delete-team')
    await anna.goOnline()
    await anna.page.locator('.status.synced').waitFor()
    await ben.add('Unseen')
    await ben.hasStatus('Synced')
    await anna.button('Delete for good').click()
    await anna.dialog.getByText('the team has just changed').waitFor()
    await anna.button('Cancel').click()
    await anna.card('Unseen').waitFor()
    await anna.button('Delete team').click()
    await anna.button('Delete for good').click()
    for (const { page } of [anna, ben]) await page.getByText('No teams yet').waitFor()
    expect(await savedTitles()).toEqual([])
  })

  test('a deletion that is under way offers no Cancel, and does not wait for the connection', async () => {
    const anna = await ownerOf(['Logo'])
    await anna.button('Delete team').click()
    await anna.page.context().setOffline(true)
    await anna.button('Delete for good').click()
    await anna.button('Cancel').click({ trial: true }) // waits until it is enabled
    expect((await anna.alerts()).join()).toMatch(/may or may not be deleted|only while the board is online/)
    await anna.button('Cancel').click()
    await anna.goOnline()
    await anna.add('Venue')
    await anna.hasStatus('Synced')
    expect(await savedTitles()).toEqual(['Logo', 'Venue'])
  })

  test('a double click acts once, and confirms nothing', async () => {
    const anna = await ownerOf(['Logo', 'Venue'])
    await anna.button('Move to In progress', anna.card('Logo')).dblclick({ delay: 100 })
    await anna.button('Delete', anna.card('Venue')).click()
    await anna.button('Delete', anna.dialog).dispatchEvent('click', { detail: 2 })
    await anna.button('Cancel').click()
    await anna.hasStatus('Synced')
    expect(await site.sql('SELECT status FROM tasks ORDER BY created')).toEqual(['doing', 'todo'])
  })
})
