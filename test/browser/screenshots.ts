import type { Page } from 'playwright-core'

/** If SCREENSHOTS names a directory, saves pictures of the page there, as on a phone and on a desktop. */
export async function photograph(page: Page, name: string): Promise<void> {
  const { SCREENSHOTS } = process.env
  if (!SCREENSHOTS) return
  for (const width of [390, 1280]) {
    await page.setViewportSize({ width, height: 720 })
    await page.screenshot({ path: `${SCREENSHOTS}/${name}-${width}.png`, animations: 'disabled' })
  }
}
