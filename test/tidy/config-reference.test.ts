import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

test.each(['config-reference', 'chart-schema'])('%s - matches the settings as defined', async (name) => {
  const script = join(import.meta.dirname, `../../scripts/${name}.ts`)
  const { stderr } = await promisify(execFile)(process.execPath, ['--no-warnings', script, '--check'])
  expect(stderr).toBe('')
})
