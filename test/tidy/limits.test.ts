/** Limits in the documentation have the values of the source. */
import { describe, expect, test } from 'vitest'
import { DEFAULT_LOGIN_LIMITS } from '../../src/api/access/index.ts'
import * as identity from '../../src/auth/limits.ts'
import { MEMORY_LIMITS } from '../../src/base/system/index.ts'
import { FILE_CACHE_LIMITS } from '../../src/client/replica/host/file-cache.ts'
import { QUEUE_LIMITS } from '../../src/client/replica/host/write-queue.ts'
import * as node from '../../src/cluster/defaults.ts'
import * as following from '../../src/feeds/limits.ts'
import * as liveQueries from '../../src/feeds/limits.ts'
import * as kv from '../../src/kv/limits.ts'
import { KV_ADVANCE_MS_MAX } from '../../src/kv/machine/log-clock.ts'
import * as topics from '../../src/pubsub/gossip/limits.ts'
import * as raft from '../../src/raft/settings.ts'
import * as clients from '../../src/server/client-protocol/limits.ts'
import * as gateway from '../../src/server/gateway/limits.ts'
import * as http from '../../src/server/http/defaults.ts'
import * as rqlite from '../../src/server/rqlite/defaults.ts'
import { TRANSACTION_LIMITS } from '../../src/services/batches/coordinator.ts'
import * as sql from '../../src/sql/limits.ts'
import { documentText } from './sources.ts'

/** Section of the document to the modules that it is about. */
const MODULES: Readonly<Record<string, object>> = {
  Memory: MEMORY_LIMITS,
  SQL: sql,
  'Key-value store': { ...kv, KV_ADVANCE_MS_MAX },
  Topics: topics,
  'Change feeds': { ...following, ...liveQueries, ...sql.ROW_HISTORY_LIMITS },
  'HTTP API': { ...http, ...rqlite, DEFAULT_LOGIN_LIMITS },
  Gateway: { ...gateway, ...http.HTTP2_LIMITS },
  Clients: clients,
  'Local replicas': { ...QUEUE_LIMITS, ...FILE_CACHE_LIMITS },
  'API keys and logins': identity,
  Services: { ...node, TRANSACTION_LIMITS },
  Raft: raft,
}

/** Numbers by name. Members of objects have their own names, so two may have the same. */
function numbersOf(module: object): ReadonlyMap<string, readonly number[]> {
  const members = Object.entries(module).flatMap(([name, value]) =>
    typeof value === 'object' && value !== null ? Object.entries(value) : [[name, value] as const],
  )
  const numbers = members.filter((member): member is [string, number] => typeof member[1] === 'number')
  return new Map(
    [...Map.groupBy(numbers, ([name]) => name)].map(([name, all]) => [name, all.map(([, n]) => n)]),
  )
}

const UNITS: Readonly<Record<string, number>> = {
  '': 1,
  B: 1,
  KiB: 2 ** 10,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
  ms: 1,
  s: 1_000,
  min: 60_000,
  day: 86_400_000,
  days: 86_400_000,
}

/** Whether a number of this name can have this unit. */
function isUnitOf(name: string, unit: string): boolean {
  if (/bytes/i.test(name)) return ['B', 'KiB', 'MiB', 'GiB'].includes(unit)
  if (/ms$|_MS_MAX$/i.test(name)) return ['ms', 's', 'min', 'day', 'days'].includes(unit)
  return unit === ''
}

/** Converts `8 MiB` to a number. Returns anything without a suitable unit unchanged. */
function readValue(name: string, cell: string): number | string {
  const [, digits, unit = ''] = /^(\d{1,3}(?:,\d{3})*)(?: (\w+))?$/.exec(cell) ?? []
  if (digits === undefined || UNITS[unit] === undefined || !isUnitOf(name, unit)) return cell
  return Number(digits.replaceAll(',', '')) * UNITS[unit]
}

/** Maps sections to the names and values of their rows. A row is like `Rows; time <!-- a, b --> | 1,000; 5 s`. */
function documentedLimits(markdown: string): Record<string, Record<string, number | string>> {
  const sections = markdown.split(/^## /m).slice(1)
  return Object.fromEntries(
    sections.map((section) => {
      const rows = [...section.matchAll(/^\| [^|<]+ <!-- ([\w, ]+) --> \| ([^|]*) \|(?:[^|\n]+\|)+$/gm)]
      const limits = rows.flatMap(([, names = '', cells = '']) => {
        const values = cells.split('; ')
        return names.split(', ').map((name, i) => [name, readValue(name, values[i] ?? '')] as const)
      })
      const title = section.slice(0, section.indexOf('\n'))
      return [title, Object.fromEntries(limits)]
    }),
  )
}

describe('this tree', () => {
  const documented = documentedLimits(documentText('docs/reference/limits.md'))

  test('limits - each section is compared', () => {
    expect(Object.keys(documented)).toEqual(Object.keys(MODULES))
  })

  test.each(Object.entries(MODULES))('limits - %s: values are those in the source', (title, module) => {
    const numbers = numbersOf(module)
    const shown = Object.entries(documented[title] ?? {})
    expect(shown).not.toEqual([])
    for (const [name, value] of shown) expect(numbers.get(name), name).toContain(value)
  })
})

describe('the check itself', () => {
  test.each([
    ['sizeBytes', '64 KiB', 65_536],
    ['SIZE_BYTES_MAX', '8,320 KiB', 8_519_680],
    ['waitMs', '2 min', 120_000],
    ['OTHER_MS', '250 ms', 250],
    ['callsMax', '10,000', 10_000],
  ])('limits - %s of %s', (name, cell, value) => {
    expect(readValue(name, cell)).toBe(value)
  })

  test.each([
    ['sizeBytes', '64'],
    ['waitMs', '2 KiB'],
    ['callsMax', '5 s'],
    ['callsMax', '10000 or so'],
    ['callsMax', '10000'],
  ])('limits - %s of %s is not a value', (name, cell) => {
    expect(readValue(name, cell)).toBe(cell)
  })
})
