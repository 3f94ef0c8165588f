import { expect, test } from 'vitest'
import { hasBaselineCrash } from '../../../src/cli/v8-tuning.ts'

test('the baseline compiler is only trusted in versions of Node with the fix', () => {
  const versions = ['22.24.0', '24.3.0', '24.21.0', '24.24.0', '25.30.0', '26.7.0', '26.15.1', '27.0.0']
  expect(versions.filter((version) => !hasBaselineCrash(version))).toEqual(['24.24.0', '26.15.1', '27.0.0'])
})
