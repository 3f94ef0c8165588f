import { expect, test } from 'vitest'
import { createAutoBackupConfig, createAutoRestoreConfig } from '../../../../src/backup/scheduled/config.ts'
import { createChangeCaptureConfig } from '../../../../src/feeds/cdc/change-capture-config.ts'

const FILE = { type: 'file', interval: '1m', sub: { dir: '/b', name: 'db' } }
const s3 = (sub) => ({ ...FILE, type: 's3', sub: { bucket: 'b', path: 'p', ...sub } })
const KEYS = { AWS_ACCESS_KEY_ID: 'a', AWS_SECRET_ACCESS_KEY: 's' }

test.for([
  [
    createAutoBackupConfig,
    { ...FILE, recipient: ['age1'] },
    'it has the unknown field "recipient": did you mean "recipients"?',
  ],
  [
    createAutoBackupConfig,
    s3({ sse_kms_keyid: 'k' }),
    'sub has the unknown field "sse_kms_keyid": did you mean',
  ],
  [createAutoBackupConfig, s3({ sse_kms_key_id: 'k' }), 'sub.sse_kms_key_id needs "server_side_encryption"'],
  [createAutoBackupConfig, s3({ server_side_encryption: '$UNSET' }), 'must be one of AES256'],
  [createAutoRestoreConfig, { ...FILE, sub: { dir: '/b', nam: 'db' } }, 'did you mean "name"?'],
  [
    createChangeCaptureConfig,
    { endpoint: 'stdout', tls: { ca_cert: 'c', other: 1 } },
    'unknown field "other"',
  ],
])('configuration files - reject %$', ([create, file, problem]) => {
  expect(() => create(JSON.stringify(file), KEYS)).toThrow(problem)
})

test("configuration files - one may serve backup and restore, and rqlite's fields are all known", () => {
  const both = JSON.stringify({ ...FILE, timestamp: true, keep: 2, timeout: '1m', continue_on_failure: true })
  expect(createAutoBackupConfig(both, {})).toMatchObject({ keep: 2 })
  expect(createAutoRestoreConfig(both, {})).toMatchObject({ continueOnFailure: true })
  expect(createChangeCaptureConfig('{"endpoint":"stdout","high_watermark_interval":1}').endpoint).toBe(
    'stdout',
  )
})
