/**
 * One console page, opened on a cluster of one node, while nodes join, freeze and die. Each test continues from the
 * previous one. SCREENSHOTS=DIR saves pictures.
 */
import { dirname, join } from 'node:path'
import type { Page } from 'playwright-core'
import { beforeAll, expect, test } from 'vitest'
import { freePorts } from '../../src/testing/free-ports.ts'
import { startChromium } from '../browser/chromium.ts'
import { photograph } from '../browser/screenshots.ts'
import { CLUSTER_SECRET, ProcessCluster } from '../processes/cluster.ts'
import { ProcessNode } from '../processes/node.ts'

const SOON = { timeout: 30_000 }
let cluster: ProcessCluster
let nodes: ProcessNode[]
let page: Page

beforeAll(async () => {
  cluster = await ProcessCluster.start({ nodes: 1 })
  nodes = [...cluster.nodes]
  await nodes[0].client.execute([
    'CREATE TABLE notes (id INTEGER PRIMARY KEY, body TEXT)',
    "INSERT INTO notes VALUES (1, 'old')",
  ])
  const browser = await startChromium()
  page = await browser.newPage()
  page.setDefaultTimeout(SOON.timeout)
  await page.goto(`${nodes[0].url}/console/#/overview`)
  return async () => {
    await browser.close()
    await Promise.all(nodes.map((node) => node.kill()))
    await cluster.close()
  }
}, 120_000)

const shows = (text: string | RegExp) =>
  expect.poll(() => page.locator('body').innerText(), SOON).toMatch(text)
const visit = (name: string) => page.getByRole('link', { name, exact: true }).click()
const saving = () => page.locator('td[aria-busy=true]')

async function joinNode(id: string): Promise<void> {
  const [http, raft, p2p, ws] = await freePorts(4)
  const directory = dirname(nodes[0].dataDir)
  const secrets = { secretFile: join(directory, 'cluster.secret'), secret: CLUSTER_SECRET }
  const node = new ProcessNode({
    id,
    dataDir: join(directory, id),
    ports: { http, raft, p2p, ws },
    ...secrets,
  })
  nodes.push(node)
  const greeted = page.waitForResponse((response) => response.url().startsWith(node.url) && response.ok())
  node.start(nodes[0].raftAddress)
  await greeted
}

async function editCell(from: string, to: string): Promise<void> {
  await page.getByRole('gridcell', { name: from, exact: true }).dblclick()
  await page.getByRole('textbox', { name: 'body' }).fill(to)
  await page.keyboard.press('Enter')
}

test('console - an edit at a frozen node ends in an error if there is no other node', async () => {
  await visit('Tables')
  await shows('1 row')
  nodes[0].pause()
  try {
    await editCell('old', 'doubtful')
    await shows(/The update may have succeeded.*outcome unknown/)
    expect(await saving().count()).toBe(0)
  } finally {
    nodes[0].resume()
  }
})

test('console - fails over to nodes that joined after the page was opened, and to no other host', async () => {
  await visit('Overview')
  await Promise.all(['node2', 'node3'].map(joinNode))
  await shows('all nodes are in sync, and one failure can be tolerated')
  for (const frame of page.frames()) {
    const blocked = frame.evaluate(`new Promise((resolve) => {
      addEventListener('securitypolicyviolation', (event) => resolve(event.effectiveDirective))
      fetch('${nodes[1].url.replace('127.0.0.1', 'localhost')}/readyz').catch(() => {})
    })`)
    expect(await blocked).toBe('connect-src')
  }
  await nodes[0].kill()
  await shows(/node[23] is the leader, node1 is not responding/)
  cluster.restart(nodes[0])
  await shows('all nodes are in sync')
})

test('console - an edit at a frozen node looks unsaved, and is then applied once through another', async () => {
  await nodes[1].client.execute([
    "UPDATE notes SET body = 'old'",
    'CREATE TABLE updates (body)',
    'CREATE TRIGGER counted AFTER UPDATE ON notes BEGIN INSERT INTO updates VALUES (new.body); END',
  ])
  const asked = page.waitForRequest('**/api/sql')
  await visit('Tables')
  await shows('1 row')
  const { origin } = new URL((await asked).url())
  const serving = nodes.find(({ url }) => url === origin)
  serving.pause()
  try {
    await editCell('old', 'new')
    expect(await saving().evaluate((cell) => getComputedStyle(cell, '::after').content)).toContain('saving')
    await photograph(page, 'cell-saving')
    await saving().waitFor({ state: 'detached' })
    expect(await page.getByRole('gridcell', { name: 'new', exact: true }).count()).toBe(1)
    expect(await page.getByRole('alert').count()).toBe(0)
  } finally {
    serving.resume()
  }
  // The thawed node still has the first attempt in its socket.
  await expect.poll(() => serving.ready(), SOON).toBe(true)
  const response = await fetch(`${serving.url}/db/query?level=strong&q=SELECT body FROM updates`)
  expect(await response.json()).toMatchObject({ results: [{ values: [['new']] }] })
})

test('console - the status looks old when no node responds', async () => {
  await visit('Overview')
  await shows('all nodes are in sync')
  await Promise.all(nodes.map((node) => node.kill()))
  await shows(/no node responds; last updated .*The state of the cluster is unknown/s)
  expect(await page.locator('main').innerText()).not.toContain('in sync')
  await page.locator('.toast').waitFor({ state: 'hidden' }) // no "Continuing with" a dead node
  await photograph(page, 'overview-old')
})
