import { describe, expect, test } from 'vitest'
import { renderDetails } from '../../../bench/report/details.ts'
import { renderDocument } from '../../../bench/report/document.ts'
import { renderReport } from '../../../bench/report/store.ts'
import { renderScenario } from '../../../bench/report/table.ts'
import { formatJudgement, formatNumber, formatRatio, formatSamples } from '../../../bench/report/text.ts'
import type { Report, ScenarioReport } from '../../../bench/report/types.ts'
import type { Row } from '../../../bench/types.ts'

const MACHINE = {
  cpu: 'a processor',
  cores: 2,
  memoryMiB: 4_096,
  kernel: 'Linux 6',
  node: 'v24',
  fileSystem: 'ext4',
  fdatasync: { p50: 0.1, p99: 0.3 },
  loadAverage: 0,
  busyBefore: 0.01,
}

const WRITES: ScenarioReport = {
  name: 'writes',
  title: 'Writes: one row',
  method: 'How it is done.',
  measuredAt: '2026-11-28T04:00:00.000Z',
  tookSeconds: 10,
  options: { seconds: 2, warmUpSeconds: 1, pairs: 2, clients: [64], short: true },
  machine: MACHINE,
  versions: { debros: '0.1.0 (abc)', etcd: '3.4' },
  missing: { rqlite: 'no rqlited was given' },
  rows: [
    {
      id: 'leader-64',
      label: '64 clients',
      unit: '/s',
      better: 'higher',
      samples: { debros: [1_000, 3_000], etcd: [1_000, 1_000] },
      target: { of: ['etcd', 'rqlite'], statistic: 'median', at: 'least', bound: 2.5 },
      cpu: { debros: [300, 500], etcd: [200, 200] },
      details: { debros: 'p50 1 ms' },
    },
    {
      id: 'dropped',
      label: 'packets dropped',
      unit: 's',
      better: 'lower',
      samples: {},
      notMeasured: 'needs root',
    },
  ],
  plots: [{ name: 'writes', title: 'Plot', x: { label: 'x' }, y: { label: 'y' }, series: [] }],
}

function overviewOf(row: Partial<Row>): ScenarioReport {
  return { ...WRITES, name: 'overview', title: 'Overview', rows: [{ ...WRITES.rows[0]!, ...row }] }
}

const GENERATED =
  '<!-- Generated from bench/results/latest.json by "npm run bench -- report"; do not edit. -->\nold\n<!-- End of what is generated. -->\n'

describe('numbers', () => {
  test.each([
    [12_345.6, '12,346'],
    [999.5, '1,000'],
    [123.4, '123'],
    [12.34, '12.3'],
    [0.0789, '0.079'],
    [0, '0'],
    [Number.NaN, '-'],
  ])('%d is written %s', (value, text) => expect(formatNumber(value)).toBe(text))

  test('samples - the median, and the range if there are several', () => {
    expect(formatSamples([3, 1, 2], 'ms')).toBe('2.00 ms (1.00-3.00)')
    expect(formatSamples([1_500], '/s')).toBe('1,500/s')
    expect(formatSamples([], '/s')).toBe('-')
  })
})

describe('reports', () => {
  test('terminal - what was measured, against what, and what was not', () => {
    const text = renderScenario({ ...WRITES, failure: 'no leader' })
    expect(text).toMatch(
      /64 clients +2,000\/s \(1,000-3,000\) +1,000\/s \(1,000-1,000\) +2\.00 x etcd \(1\.00-3\.00\) +400 us, 2\.00 x etcd +>= 2\.5 x better peer +missed +p50 1 ms/,
    )
    expect(text).toContain('debros 0.1.0 (abc), etcd 3.4')
    expect(text).toMatch(/packets dropped .*not measured: needs root/)
    expect(text).toContain('rqlite: not measured: no rqlited was given')
    expect(text).toContain('ENDED EARLY: no leader')
  })

  test('document - shows only the published scenarios, and the peers that were measured', () => {
    const report: Report = { format: 1, scenarios: [overviewOf({}), WRITES] }
    const text = renderDocument(`by hand\n${GENERATED}gaps\n`, report, 'full')
    expect(text).toMatch(/^by hand\n<!-- .*-->\ngaps\n$/s)
    expect(text).not.toContain('old')
    expect(text).toContain('(a processor, 2 cores, 4 GiB, ext4):\ndebros 0.1.0 (abc), etcd 3.4.\n')
    expect(text.match(/^\| .*64 clients.*/gm)).toEqual(['| 64 clients | 2,000/s | 1,000/s | 2.00 |'])
    expect(renderDocument(text, report, 'full')).toBe(text)
    expect(renderDocument(GENERATED, { format: 1, scenarios: [WRITES] }, 'full')).toContain(
      'Not measured yet',
    )
  })

  test('document - marks a row with errors, or without a steady state', () => {
    const details = { debros: 'NOT STEADY after 97 s', etcd: 'FAILED: 1 x a wrong result' }
    expect(renderDocument(GENERATED, { format: 1, scenarios: [overviewOf({ details })] }, 'full')).toContain(
      '| 64 clients (**errors**: etcd) (**still warming up**: debros) |',
    )
  })

  test('README - shows wins and losses, with ratios of the figures beside them', () => {
    const row = {
      id: 'one-pages-32',
      samples: { debros: [100, 300, 400], postgres: [200, 100, 800], twin: [1, 1, 1] },
      memory: { debros: [500], postgres: [100] },
    }
    const pages = { ...overviewOf(row), name: 'pages' }
    expect(
      renderDocument(GENERATED, { format: 1, scenarios: [pages] }, 'short').match(/^\| [6O].*/gm),
    ).toEqual([
      '| 64 clients | 300/s | 200/s | 1.50 | higher |',
      '| One node: Memory, with the app | 500 MB | 100 MB | 5.00 | lower |',
    ])
  })

  test('details - have ranges, targets, the command, and what was not measured', () => {
    const text = renderDetails({ format: 1, scenarios: [WRITES] })
    expect(text).toContain(
      '| 64 clients | 2,000/s (1,000-3,000) | 1,000/s (1,000-1,000) | 2.00 x etcd (1.00-3.00) | >= 2.5 x better peer: **missed** | 400 us',
    )
    expect(text).toContain('[Plot](writes.svg)')
    expect(text).toContain('| packets dropped | not measured: needs root |')
    expect(text).toContain('- rqlite was not measured: no rqlited was given\n')
    expect(text).toContain('`npm run bench -- writes --short --seconds 2 --pairs 2 --clients 64`')
  })

  test('a p99 row - shows the percentile of each system, and the peer that is better by it', () => {
    const row = {
      ...{ id: 'kill-p99', label: 'p99', unit: 'ms', better: 'lower', statistic: 'p99' },
      samples: { debros: [10, 10, 110], etcd: [100, 100, 600], rqlite: [216, 216, 216] },
    } as const
    const scenario: ScenarioReport = { ...WRITES, name: 'failover', title: 'Failover', rows: [row] }
    const report: Report = { format: 1, scenarios: [scenario] }
    const line = '| p99 | 108 ms | 590 ms | 216 ms | 0.50 x rqlite |\n'
    expect(renderDetails(report)).toContain(line)
    expect(renderScenario(scenario)).toMatch(/p99 +108 ms +590 ms +216 ms +0\.50 x rqlite/)
  })

  test('targets - met against one peer counts only for that one while the other is missing', () => {
    const target = { ...WRITES.rows[0]!.target!, bound: 1.5 }
    const row = { ...WRITES.rows[0]!, target }
    expect(formatJudgement(row)).toBe('met against etcd alone')
    expect(formatJudgement({ ...row, samples: { ...row.samples, rqlite: [1, 1] } })).toBe('met')
  })

  test('document - a page without the place for its table is not overwritten', () => {
    expect(() => renderDocument('by hand\n', { format: 1, scenarios: [] }, 'full')).toThrow('one place')
  })

  test('kept results - keep all measured digits, and are reproduced exactly', () => {
    const rows = [{ ...WRITES.rows[0]!, samples: { debros: [1234.56789, 0.000123456, 1_234_567] } }]
    const text = renderReport({ format: 1, scenarios: [{ ...WRITES, rows }] })
    const kept = JSON.parse(text) as Report
    expect(kept.scenarios[0]?.rows[0]?.samples.debros).toEqual([1234.6, 0.00012346, 1_234_567])
    expect(renderReport(kept)).toBe(text)
  })
})

test('ratio - there is none if a sample of the peer is 0', () => {
  expect(formatRatio({ samples: { debros: [0, 86, 0], rqlite: [0, 7, 0] } }, 'rqlite')).toBe('-')
  expect(formatRatio({ samples: { debros: [0, 6, 4], rqlite: [1, 2, 2] } }, 'rqlite')).toBe(
    '2.00 (0.00-3.00)',
  )
})
