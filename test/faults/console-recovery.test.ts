/** Column types, login providers and point-in-time recovery, in Chromium. `SCREENSHOTS=DIR` keeps pictures. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { startChromium, startSite } from '../browser/chromium.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

// Only the build has the console's page.
const { startCluster } = await import(new URL('../../dist/testing/index.js', import.meta.url).href)

test('console - restores a namespace through a follower, in a browser far from UTC', {
  timeout: 180_000,
}, async () => {
  const { origin: issuer, close } = await startSite()
  onTestFinished(close)
  const loginProviders = [{ name: 'acme', issuer, namespace: 'default', audience: '<b>board</b>' }]
  const cluster = await startCluster({
    nodes: 2,
    http: true,
    directory: temporaryDirectory(),
    loginProviders,
  })
  onTestFinished(() => cluster.close())
  const { node } = cluster.nodes[1 - (await cluster.leader())]
  await node.database.query(`CREATE TABLE orders (id INTEGER PRIMARY KEY, item VARCHAR(20), note);
    INSERT INTO orders VALUES (1, 'tea', NULL)`)
  await vi.waitUntil(() => node.cluster.archive?.status.spans.length, 60_000)
  const atMs = Math.ceil(Date.now() / 1000) * 1000

  await using browser = await startChromium()
  const page = await browser.newPage({ timezoneId: 'Asia/Kolkata', locale: 'en-GB' })
  page.setDefaultTimeout(60_000)
  const { SCREENSHOTS } = process.env
  const shoot = (name) =>
    SCREENSHOTS && page.screenshot({ path: `${SCREENSHOTS}/${name}.png`, fullPage: true })
  await page.goto(`${node.apiUrl}/console/#/tables`)
  await page.getByRole('columnheader', { name: 'item varchar(20)' }).waitFor()
  await shoot('column-types')

  await vi.waitUntil(() => Date.now() > atMs, 60_000)
  await node.database.query('DELETE FROM orders')
  await page.getByRole('link', { name: 'Backup' }).click()
  const time = page.getByLabel('Time in UTC')
  const find = async (ms) => {
    await time.fill(new Date(ms).toISOString().slice(0, 19).replace(/:00$/, ''))
    await page.getByRole('button', { name: 'Find restore point' }).click()
  }
  await find(atMs + 86_400_000)
  await page.getByText('is in the future').waitFor()
  await find(atMs - 86_400_000)
  await page.getByText('does not have that time').waitFor()
  await find(atMs)
  await page.getByText(/UTC \(.*GMT\+5:30\)\. All later writes will be dropped/).waitFor()
  await page.getByText('ended sessions, deleted accounts and old passwords will be revived').waitFor()
  const restore = page.getByRole('button', { name: 'Restore and drop later writes' })
  expect(await restore.isDisabled()).toBe(true)
  await page.getByLabel('type the namespace').fill('default')
  await shoot('recovery')

  // A proxy's timeout says nothing about the outcome.
  await page.route('**/restore-at', (route) => route.fulfill({ status: 504 }), { times: 1 })
  await restore.click()
  await page.getByText('outcome unknown').waitFor()
  await restore.click()
  await page.getByText(/To undo this: debros restore --at \d+/).waitFor()
  expect((await node.database.query('SELECT item FROM orders')).values).toEqual([['tea']])

  await page.getByRole('link', { name: 'Access' }).click()
  await page.getByRole('row', { name: /acme.*<b>board<\/b>.*cannot fetch/ }).waitFor()
  await page.getByText('namespace restored').waitFor()
  await shoot('login-providers')
})
