import { mkdirSync, realpathSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { pageWarnings } from '../../../src/cli/deploy/page-report.ts'
import { temporaryDirectory } from './temporary-directory.ts'

test('page report - finds a missing script in a package that the server imports', () => {
  const before = process.cwd()
  process.chdir(realpathSync(temporaryDirectory()))
  onTestFinished(() => process.chdir(before))
  mkdirSync('node_modules/@a/admin/static/assets', { recursive: true })
  writeFileSync('node_modules/@a/admin/static/assets/main.js', '')
  const files = new Map([[resolve('node_modules/@a/admin/index.js'), '']])
  const page = { status: 200, missing: [{ path: '/assets/main.js', problem: 'status 404' }] }
  expect(pageWarnings(page, {}, { server: { files } }).at(-1)).toContain(
    '"include": ["node_modules/@a/admin/static"]',
  )
})
