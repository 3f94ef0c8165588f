import { expect, onTestFinished, test, vi } from 'vitest'
import { resolveRestorePoint } from '../../../../src/cli/backup/archive-source.ts'
import { formatLocalTime, parseRestorePoint } from '../../../../src/cli/backup/restore-point.ts'

const NOON = new Date(2026, 11, 24, 12)

test('moments - a time is rejected if the nodes set their clocks back around it', async () => {
  const source = { find: async () => ({ index: 7, laterBefore: { index: 5, timeMs: 2_000 } }) }
  await expect(resolveRestorePoint(source, { atMs: 1_000 })).rejects.toMatchObject({ code: 'CONFIG_INVALID' })
})

test('moments - a time is local unless it has a zone, and of today unless it has a date', () => {
  const local = (...parts: [number, number, number, number?, number?, number?]) => ({
    atMs: new Date(...parts).getTime(),
  })
  expect(parseRestorePoint('2026-12-24 09:41')).toEqual(local(2026, 11, 24, 9, 41))
  expect(parseRestorePoint('2026-12-24T09:41:30')).toEqual(local(2026, 11, 24, 9, 41, 30))
  expect(parseRestorePoint('2026-12-24')).toEqual(local(2026, 11, 24))
  expect(parseRestorePoint('09:41', NOON)).toEqual(local(2026, 11, 24, 9, 41))
  expect(parseRestorePoint('2026-12-24T09:41:30.250Z')).toEqual({
    atMs: Date.UTC(2026, 11, 24, 9, 41, 30, 250),
  })
  expect(parseRestorePoint('2026-12-24 09:41 +02:00')).toEqual({ atMs: Date.UTC(2026, 11, 24, 7, 41) })
  expect(parseRestorePoint('48211')).toEqual({ index: 48_211 })
  expect(parseRestorePoint(formatLocalTime(NOON.getTime()))).toEqual({ atMs: NOON.getTime() })
})

test('moments - anything else is refused', () => {
  for (const text of ['', 'yesterday', '2026-13-24', '2026-12-24 25:00', '24.12.2026', '-3', '1.5', 'Z'])
    expect(() => parseRestorePoint(text), text).toThrow('Use a time such as')
})

test('moments - are read as people, databases and logs write them', () => {
  expect(parseRestorePoint('9:41', NOON)).toEqual(parseRestorePoint('09:41', NOON))
  for (const text of [
    '2026-12-24 9:41 UTC',
    '2026-12-24  09:41:00 gmt',
    '2026-12-24 09:41:00+00',
    '2026-12-24 09:41:00.000000+00',
    '2026-12-24T10:41:00,000+01:00',
    '2026-12-24 15:11 +0530',
    '2026-12-24 04:41-05',
    '2026-12-24 11:41 UTC+2',
    '2026-12-24 09:41:00 +0000 UTC',
    'Thu, 24 Dec 2026 09:41:00 GMT',
  ])
    expect(parseRestorePoint(text), text).toEqual({ atMs: Date.UTC(2026, 11, 24, 9, 41) })
  expect(parseRestorePoint('2026-12-24 UTC')).toEqual({ atMs: Date.UTC(2026, 11, 24) })
  // Today is the day in the zone that was named.
  const late = new Date(Date.UTC(2026, 11, 24, 23))
  expect(parseRestorePoint('7:00+09', late)).toEqual({ atMs: Date.UTC(2026, 11, 24, 22) })
})

test('moments - dates that do not exist and zones that are ambiguous are rejected', () => {
  const dates = ['2026-02-30', '2026-02-29 09:41', '2026-04-31T09:41Z', '2026-12-24 24:30', '2026-12-24-09']
  for (const text of [...dates, '9:61', '09:41 CST', '09:41+25', '9:41 pm', '0941', 'Invalid Date'])
    expect(() => parseRestorePoint(text), text).toThrow('Use a time such as')
})

test('moments - a local time that daylight saving time skips or repeats needs an offset', () => {
  vi.stubEnv('TZ', 'Europe/Berlin')
  onTestFinished(() => void vi.unstubAllEnvs())
  expect(() => parseRestorePoint('2026-03-29 02:30')).toThrow('does not exist')
  expect(() => parseRestorePoint('2026-10-25 02:30')).toThrow(
    'occurs twice: clocks went back. Use "2026-10-25T02:30:00+02:00" or "2026-10-25T02:30:00+01:00"',
  )
  expect(parseRestorePoint('2026-10-25 01:59')).toEqual({ atMs: Date.UTC(2026, 9, 24, 23, 59) })
  expect(parseRestorePoint('2026-10-25 03:00')).toEqual({ atMs: Date.UTC(2026, 9, 25, 2) })
})
