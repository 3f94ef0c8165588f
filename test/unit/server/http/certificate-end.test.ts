/** Nobody is surprised by the end of a certificate. */

import { copyFile, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { describeValidity } from '../../../../src/base/system/certificate-files.ts'
import { CertificateFiles, certificatesInUse } from '../../../../src/base/system/index.ts'
import { AppCertificates } from '../../../../src/deploy/certificates/certificates.ts'
import { recordingLogger } from '../../cli/recording-logger.ts'
import { serve } from '../rqlite/serve.ts'

const DAY_MS = 86_400_000
const fixture = (name: string) => new URL(`../../../fixtures/tls/nodes/${name}`, import.meta.url).pathname

afterEach(() => vi.useRealTimers())

async function files(name: string) {
  const path = await mkdtemp(join(tmpdir(), 'debros-tls-'))
  onTestFinished(() => rm(path, { recursive: true }))
  const certFile = join(path, 'cert.pem')
  await copyFile(fixture(name), certFile)
  const logger = recordingLogger()
  const lines = (level: string) => logger.lines.filter((line) => line.level === level)
  const found = await CertificateFiles.open(
    { logger },
    { certFile, keyFile: fixture('node.key.pem'), pollMs: 10 },
  )
  onTestFinished(() => found.stop())
  return { certFile, found, lines }
}

test('a certificate - is not replaced by one that has ended, but by the next valid one', async () => {
  const { certFile, found, lines } = await files('node.pem')
  const { validTo } = found
  found.watch()
  await copyFile(fixture('expired.pem'), certFile)
  const refusal = () => lines('error').at(-1)?.fields.error
  await expect.poll(refusal).toMatch(/cert.pem is not valid now: it ended on/)
  expect(found.validTo).toBe(validTo)
  await copyFile(fixture('chained.pem'), certFile)
  await expect.poll(() => lines('info').length).toBeGreaterThan(0)
})

test('a certificate - is not replaced by one that is not valid yet, until that is', async () => {
  vi.useFakeTimers({ toFake: ['Date'], now: Date.UTC(2015) })
  const { certFile, found, lines } = await files('early.pem')
  found.watch()
  const { material } = found
  await copyFile(fixture('node.pem'), certFile)
  await expect.poll(() => lines('error').at(-1)?.fields.error).toMatch(/is only valid from 2020-01-01/)
  expect(found.material).toBe(material)
  vi.setSystemTime(Date.UTC(2020, 0, 2))
  await expect.poll(() => lines('info').length).toBeGreaterThan(0)
  expect(found.material).not.toBe(material)
})

test('a certificate - one that has ended is reported, and replaced by whatever comes', async () => {
  const { certFile, found, lines } = await files('expired.pem')
  found.watch()
  expect(lines('error')).toHaveLength(1)
  await copyFile(fixture('node.pem'), certFile)
  await expect.poll(() => lines('info').length).toBeGreaterThan(0)
  expect(certificatesInUse().find(({ file }) => file === certFile)?.problem).toBeUndefined()
})

test('a certificate - the log reminds of its end some weeks before, once a day', async () => {
  const { found, lines } = await files('node.pem')
  vi.useFakeTimers({ toFake: ['Date'], now: found.validity.endsMs - 30 * DAY_MS })
  const reminders = () => lines('warn').filter(({ message }) => message.includes('must be renewed'))
  found.watch()
  expect(reminders()).toEqual([])
  vi.setSystemTime(found.validity.endsMs - 20 * DAY_MS)
  await expect.poll(reminders).toHaveLength(1)
  vi.setSystemTime(found.validity.endsMs - 18 * DAY_MS)
  await expect.poll(reminders).toHaveLength(2)
})

test('a certificate - the shorter it is valid, the later it is reported', () => {
  const ofDays = (days: number) => ({ beginsMs: 0, endsMs: days * DAY_MS })
  expect(describeValidity(ofDays(365), 343 * DAY_MS)).toBeUndefined()
  expect(describeValidity(ofDays(365), 345 * DAY_MS)).toBe('it ends on 1971-01-01T00:00Z')
  // A client that renews after two thirds of the time causes no warning.
  expect(describeValidity(ofDays(6), 4 * DAY_MS)).toBeUndefined()
  expect(describeValidity(ofDays(6), 5 * DAY_MS)).toMatch('it ends on')
})

test('metrics - say when each certificate ends', async () => {
  const { certFile, found } = await files('node.pem')
  found.watch()
  const { ask } = await serve()
  const { body } = await ask('GET', '/metrics')
  const end = found.validity.endsMs / 1_000
  expect(body).toContain(`debros_certificate_end_timestamp_seconds{file="${certFile}"} ${end}`)
})

test.each([
  ['node.pem', '127.0.0.1', []],
  ['node.pem', 'other.test', ['has a certificate that is not for other.test']],
  ['expired.pem', '127.0.0.1', ['has a certificate that is expired or not yet valid']],
])('a certificate - %s is checked for an app at %s', async (name, host, problems) => {
  const { certFile, found } = await files(name)
  found.watch()
  const certificates = new AppCertificates(undefined, AbortSignal.abort(), certFile)
  const app = { site: { url: `https://${host}` } }
  expect(certificates.certificateProblems(app)).toEqual(problems)
  expect(certificates.isMissing(app)).toBe(problems.length > 0)
})

test("a certificate - that lacks one of an app's names does not make it down", async () => {
  const { certFile, found } = await files('node.pem')
  found.watch()
  const certificates = new AppCertificates(undefined, AbortSignal.abort(), certFile)
  const app = { site: { url: 'https://127.0.0.1', aliases: ['https://other.test'] } }
  expect(certificates.certificateProblems(app)).toEqual(['has a certificate that is not for other.test'])
  expect(certificates.isMissing(app)).toBe(false)
})
