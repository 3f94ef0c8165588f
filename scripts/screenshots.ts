/** Writes docs/images/console.png: the template's data on a three-node cluster, as one of its users sees it. Run it as `npm run screenshots`. */
import { fileURLToPath } from 'node:url'
import chromium from '@sparticuz/chromium'
import { chromium as playwright } from 'playwright-core'
import { startBoard } from '../test/browser/deployed-board.ts'

const IMAGE = fileURLToPath(new URL('../docs/images/console.png', import.meta.url))

await using board = await startBoard()
await using browser = await playwright.launch({ executablePath: await chromium.executablePath() })
const page = await browser.newPage({ viewport: { width: 1280, height: 624 } })
await page.goto(`${board.url}#/users`)
await page.getByRole('textbox', { name: 'API key' }).fill(await board.issue('admin'))
for (const name of ['Log in', 'Act as anna', 'tasks', 'Sort by created'])
  await page.getByRole('button', { name }).click()
await page.locator('[aria-sort]').waitFor()
await page.getByRole('gridcell', { name: 'Order stickers' }).dblclick()
// On a busy machine, nodes that have just started are reported as slow.
await page.getByText('All 3 nodes are up', { exact: true }).waitFor({ timeout: 90_000 })
await page.screenshot({ path: IMAGE, caret: 'initial' })
console.log(`wrote ${IMAGE}`)
