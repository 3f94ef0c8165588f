/** CSV files that are imported on the console's page, in Chromium. */
import { readFile } from 'node:fs/promises'
import chromium from '@sparticuz/chromium'
import { chromium as playwright } from 'playwright-core'
import { expect, test } from 'vitest'
import { ProcessCluster } from '../processes/cluster.ts'

test('console - imports a CSV file as the shell does, or says what is wrong with it', {
  timeout: 120_000,
}, async () => {
  await using cluster = await ProcessCluster.start({ nodes: 1 })
  await using browser = await playwright.launch({
    args: ['--no-sandbox'],
    executablePath: await chromium.executablePath(),
  })
  const sql = async (...statements: string[]) => {
    const request = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(statements),
    }
    const { results } = await (await fetch(`${cluster.nodes[0]?.url}/db/request`, request)).json()
    return results.at(-1).values
  }
  await sql(
    'CREATE TABLE prices(id INTEGER PRIMARY KEY, name, price REAL, sold BOOLEAN)',
    'CREATE TABLE tree(id INTEGER PRIMARY KEY ON CONFLICT IGNORE, parent INT REFERENCES tree)',
    'PRAGMA debros_foreign_keys = ON',
    'CREATE TABLE copy(phone TEXT, photo BLOB, absent TEXT, empty TEXT, large)',
  )
  const page = await browser.newPage()
  page.setDefaultTimeout(40_000)
  await page.goto(`${cluster.nodes[0]?.url}/console/#/tables`)
  const choose = async (content: string | Buffer, table = 'people', extension = 'csv'): Promise<void> => {
    const file = { name: `${table}.${extension}`, mimeType: 'text/csv', buffer: Buffer.from(content) }
    await page.locator('dialog input[type=file]').setInputFiles(file)
  }
  const submit = page.locator('dialog button[type=submit]')
  await page.getByRole('button', { name: 'Import CSV' }).click()
  await choose('Our people;\r\nid;name\r\n1;Anna\r\n')
  await page.getByText(/Nothing was imported: line 1 has one value.*"Rows to skip: 1"/).waitFor()
  await choose('id;name\r\n1;Anna\r\n2;"B;ob\r\n!"\r\n')
  await submit.click()
  await page.getByText('Imported 2 rows').waitFor()
  await page.getByRole('region', { name: 'people' }).getByText('B;ob').waitFor()

  await page.getByRole('button', { name: 'Import CSV' }).click()
  await choose('name;id\r\nCem;3\r\n')
  await page.getByText(/line 1 has the names/).waitFor()
  await submit.click()
  await page.getByText('Imported 1 row').waitFor()
  expect(await sql('SELECT * FROM people')).toEqual([
    [1, 'Anna'],
    [2, 'B;ob\r\n!'],
    [3, 'Cem'],
  ])

  await page.getByRole('button', { name: 'Import CSV' }).click()
  await choose('name,price\nTea,1\n"Rum,2\n', 'prices')
  await page.getByText('line 3 has a quote that does not end').waitFor()
  await choose(Buffer.from('Name;Unit price;Gone\r\nThé;12,50;TRUE\r\n<b>Rum</b>;n/a;f\r\n', 'latin1'))
  await page.getByText(/line 2 is not UTF-8.*"Encoding: windows-1252"/).waitFor()
  await page.getByLabel('Encoding').selectOption('windows-1252')
  await page.getByText('"Unit price" → price, "Gone" → (left out)').waitFor()
  await page.getByLabel('Accept the warnings').check()
  if (process.env.SCREENSHOTS) await page.screenshot({ path: `${process.env.SCREENSHOTS}/import.png` })
  await page.getByLabel('Column for Gone').selectOption('sold')
  await expect
    .poll(() => page.locator('dialog td').allTextContents())
    .toEqual(["'Thé'", '12.50', '1', "'<b>Rum</b>'", "'n/a'", '0'])
  expect(await submit.isDisabled(), 'consent holds only for the rows that were shown').toBe(true)
  await page.getByLabel('Accept the warnings').check()
  await submit.click()
  await page.getByText('Imported 2 rows').waitFor()
  expect(await sql('SELECT name, price FROM prices WHERE sold')).toEqual([['Thé', 12.5]])

  await page.getByRole('button', { name: 'Import CSV' }).click()
  await choose('id,parent\n1,9\n2,\n', 'tree')
  await submit.click()
  await page.getByText('Nothing was imported: FOREIGN KEY').waitFor()
  await choose(`id,parent\n${Array.from({ length: 600 }, (_, i) => `${i},599\n`).join('')}1,\n`, 'tree')
  await submit.click()
  await page.getByText('Imported 600 rows; 1 row skipped').waitFor()

  await page.getByRole('button', { name: 'Import CSV' }).click()
  await choose('// exported rows\n[{"id": 1}]', 'sales', 'json')
  await page.getByText('line 1 is not JSON').waitFor()
  await choose(
    Buffer.from(
      'city, zip, price, day\nT\xf8eb\xed\xe8, 067, 9.50, 1.2.2026\nBrno, 602, 100, 24.12.2026\n',
      'latin1',
    ),
    'sales',
  )
  await page.getByText('line 2 is not UTF-8').waitFor()
  if (process.env.SCREENSHOTS)
    await page.screenshot({ path: `${process.env.SCREENSHOTS}/import-encoding.png` })
  await page.getByLabel('Encoding').selectOption('windows-1250')
  await page.getByText('"Date format: DD.MM.YYYY"').waitFor()
  await page.getByRole('columnheader', { name: 'price REAL' }).waitFor()
  if (process.env.SCREENSHOTS) await page.screenshot({ path: `${process.env.SCREENSHOTS}/import-new.png` })
  await page.getByLabel('Date format').selectOption('DD.MM.YYYY')
  await page.locator('dialog').getByText("'2026-02-01'").waitFor()
  await submit.click()
  await page.getByRole('region', { name: 'sales' }).getByText('Třebíč').waitFor()
  expect(await sql('SELECT * FROM sales')).toEqual([
    ['Třebíč', '067', 9.5, '2026-02-01'],
    ['Brno', '602', 100, '2026-12-24'],
  ])

  const row = "SELECT '+49 30 1234' phone, x'00ff' photo, NULL absent, '' empty, 9223372036854775807 large"
  await page.getByRole('link', { name: 'SQL', exact: true }).click()
  await page.locator('textarea').fill(row)
  await page.locator('textarea').press('Control+Enter')
  const saving = page.waitForEvent('download')
  await page.getByRole('button', { name: 'Save as CSV' }).click()
  await page.getByRole('link', { name: 'Tables', exact: true }).click()
  await page.getByRole('button', { name: 'Import CSV' }).click()
  await choose(await readFile(await (await saving).path()), 'copy')
  await submit.click()
  await page.getByText('Imported 1 row').waitFor()
  expect(await sql(`SELECT count(*) FROM (SELECT * FROM copy INTERSECT ${row})`)).toEqual([[1]])
})
