/** One browser profile, and what its user does on the board. */
import { join } from 'node:path'
import type { Browser, Locator, Page } from 'playwright-core'
import type { Site } from './site.ts'

export const PASSWORD = 'correct horse'
export const DESKTOP = { viewport: { width: 1360, height: 680 } }
export const PHONE = { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true }

/** Chromium's offline mode leaves open WebSockets alone. */
const CLOSE_SOCKETS = `window.WebSocket = class extends WebSocket {
  constructor(...args) {
    super(...args)
    addEventListener('offline', () => this.close())
  }
}`

const BREAK_WORKERS = `const isBrokenLoad = sessionStorage.areWorkersBroken
window.Worker = class extends Worker {
  constructor(...args) {
    if (isBrokenLoad && sessionStorage.areWorkersBroken) throw new Error('out of memory')
    super(...args)
  }
}`

export class Device {
  readonly page: Page
  readonly email: string
  readonly #site: Site

  constructor(site: Site, page: Page, email: string) {
    this.#site = site
    this.page = page
    this.email = email
  }

  static async open(site: Site, browser: Browser, email: string, screen = DESKTOP): Promise<Device> {
    const page = await browser.newPage(screen)
    page.setDefaultTimeout(Number(process.env.PATIENCE_MS))
    await page.addInitScript(CLOSE_SOCKETS)
    await page.addInitScript(BREAK_WORKERS)
    await page.goto(site.url)
    await page.waitForFunction('navigator.serviceWorker.controller')
    return new Device(site, page, email)
  }

  get dialog(): Locator {
    return this.page.getByRole('dialog').last()
  }

  button(name: string, within: Page | Locator = this.page): Locator {
    return within.getByRole('button', { name, exact: true })
  }

  card(title: string): Locator {
    return this.page.getByRole('article').filter({ has: this.page.getByText(title, { exact: true }) })
  }

  column(name: string): Locator {
    return this.page.getByRole('region', { name })
  }

  titles(): Promise<string[]> {
    return this.page.locator('article h3').allInnerTexts()
  }

  async alerts(): Promise<string[]> {
    const texts = await this.page.getByRole('alert').locator('p').allInnerTexts()
    return texts.map((text) => text.replaceAll('\n', ' | '))
  }

  /** The replicas' files, which remain when the page merely hides their rows. */
  storedFiles(): Promise<number> {
    return this.page.evaluate(`navigator.storage.getDirectory().then(async function count(entry) {
      if (entry.kind === 'file') return 1
      const counts = await Array.fromAsync(entry.values(), count)
      return counts.reduce((sum, one) => sum + one, 0)
    })`)
  }

  async hasStatus(text: string): Promise<void> {
    await this.page.getByRole('status').getByText(text).waitFor()
  }

  async enter(label: string, text: string, within: Page | Locator = this.page): Promise<void> {
    const input = within.getByLabel(label, { exact: true })
    await input.fill(text)
    await input.press('Enter')
  }

  async goOffline(): Promise<void> {
    await this.page.context().setOffline(true)
    await this.hasStatus('Offline')
  }

  async goOnline(): Promise<void> {
    await this.page.context().setOffline(false)
  }

  /** Makes the replica fail to open from the next page load on, or lets it open again. */
  async setWorkersBroken(isBroken: boolean): Promise<void> {
    await this.page.evaluate(`sessionStorage.areWorkersBroken = '${isBroken || ''}'`)
  }

  async requestCode(mode: string): Promise<string> {
    await this.#site.sql('DELETE FROM auth_rate_limit') // all devices have one address
    await this.button(mode).click()
    return await this.#site.codeFor(this.email, () => this.enter('Email', this.email))
  }

  async withCode(mode: string, password?: string): Promise<this> {
    const code = await this.requestCode(mode)
    if (password) await this.page.getByLabel('New password').fill(password)
    await this.enter('Code', code)
    await this.hasStatus('Synced')
    return this
  }

  /** Submits the form, and does not wait for the result. */
  async signIn(password = PASSWORD): Promise<void> {
    await this.#site.sql('DELETE FROM auth_rate_limit')
    const email = this.page.getByLabel('Email')
    if (await email.isEditable()) await email.fill(this.email)
    await this.enter('Password', password)
  }

  async add(...titles: string[]): Promise<void> {
    for (const title of titles) {
      await this.enter('New task', title, this.column('To do'))
      await this.card(title).waitFor()
    }
  }

  async rename(title: string, to: string): Promise<void> {
    await this.button('Rename', this.card(title)).click()
    await this.enter('Title', to)
    await this.card(to).waitFor()
  }

  async remove(title: string): Promise<void> {
    await this.button('Delete', this.card(title)).click()
    await this.button('Delete', this.dialog).click()
    await this.card(title).waitFor({ state: 'detached' })
  }

  async deleteAccount(password: string): Promise<void> {
    await this.button('Delete account').click()
    await this.enter('Confirm with your password', password)
  }

  /** Saves the screen at both sizes, if SCREENSHOTS names a directory. */
  async screenshot(name: string): Promise<void> {
    if (!process.env.SCREENSHOTS) return
    const own = this.page.viewportSize()!
    for (const [size, { viewport }] of Object.entries({ desktop: DESKTOP, phone: PHONE })) {
      await this.page.setViewportSize(viewport)
      await this.page.screenshot({ path: join(process.env.SCREENSHOTS, `board-${name}-${size}.png`) })
    }
    await this.page.setViewportSize(own)
  }
}
