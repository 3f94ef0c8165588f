/** The console's page stays small, and loads only its highlighter. */
import { gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { buildConsole } from '../../scripts/console.ts'

test('the console - is one small file that loads only its highlighter', async () => {
  const { html, highlighter } = await buildConsole()
  expect(gzipSync(highlighter).length / 1000).toBeLessThan(15)
  expect(gzipSync(html).length / 1000).toBeLessThan(150)
  const addresses = html.match(/\b(?:https?:)?\/\/[\w.-]+\.\w{2,}/g) ?? []
  expect(addresses.filter((one) => !one.includes('www.w3.org'))).toEqual([])
  expect(html).not.toMatch(/@import|<link[^>]+href="(?!data:)/)
})
