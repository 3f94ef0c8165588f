import { expect, test } from 'vitest'
import { decide, merge, senderAmong } from '../../../../src/node/alerts/incidents.ts'
import { seriousProblems } from '../../../../src/node/alerts/problems.ts'

const FOUND = {
  ...{ version: '1', ready: true, clockAheadMs: 0, clockErrorMs: 1, diskMs: 1, behind: 0, answerMs: 5 },
  connected: ['a', 'b', 'c'],
}
const DOWN = null

/** The checkups of three members, given how each differs from a healthy one. */
function cluster(members = {}, leader = 'a') {
  return ['a', 'b', 'c'].map((id) => ({
    ...{ id, address: `${id}.example.org:7001`, voter: true, leader: id === leader },
    error: members[id] === DOWN ? 'refused' : '',
    found: members[id] === DOWN ? undefined : { ...FOUND, ...members[id] },
  }))
}

/** A sender with a round every 15 s. `during` returns its messages: `+` marks an alert, and `-` an all-clear. */
function sender(incidents = []) {
  const known = { incidents, pending: new Map() }
  let nowMs = 0
  const during = (seconds, checkups, { isDelivered = true, isArchiveUntried = false } = {}) => {
    const messages = []
    for (const endMs = nowMs + seconds * 1_000; nowMs < endMs; nowMs += 15_000) {
      const { pending, due } = decide(known, { checkups, isArchiveUntried }, { nowMs, delayMs: 60_000 })
      known.pending = pending
      if (isDelivered) known.incidents = merge(known.incidents, due)
      if (due.length > 0) messages.push(due.map((one) => (one.messages % 2 ? '+' : '-') + one.subject).join())
    }
    return messages
  }
  return { known, during }
}

const backup = (about = {}) => ({ isFull: true, destination: 's3://b', newestMs: 1, overdueMs: 0, ...about })
const APP_DOWN = 'board is down on b: it has no running process'
const APP_CERTIFICATE = 'board is degraded on b: it cannot obtain a certificate for example.org: refused'

test.each([
  ['node b', DOWN],
  ['node b', { ready: false, appProblems: [APP_DOWN] }],
  ['node b', { stuckAt: 7 }],
  ['data b', { diverged: true }],
  ['disk b', { disk: { availableBytes: 150, reserveBytes: 100 } }],
  ['disk b', { diskProblem: 'EROFS' }],
  ['certificate b', { certificates: ['a.pem: expires in 3 days'] }],
  ['backup', { backupFailure: 'denied' }],
  ['backup', { backups: [backup({ overdueMs: 1_000 })] }],
  ['backup', { archive: { copyProblem: 'denied' } }],
  ['backup', { archive: { copyBehindMs: 90_000 } }],
  ['app board', { appProblems: [APP_DOWN] }],
  ['app board certificate', { appProblems: [APP_CERTIFICATE] }],
])('alerts - %s is serious: %j', (subject, b) => {
  expect(seriousProblems(cluster({ b })).map((one) => one.subject)).toEqual([subject])
})

test('alerts - what can wait until morning is not serious', () => {
  const b = {
    ...{ diskMs: 900, answerMs: 9_000, clockAheadMs: 60_000, version: '2', internalErrors: ['board 1'] },
    ...{ brokenRules: ['board'], appProblems: ['board is degraded on b: it has crashed in the last minute'] },
  }
  expect(seriousProblems(cluster({ b }))).toEqual([])
})

test('alerts - a problem must last a minute, and so must its end', () => {
  const { during } = sender()
  const [down, well] = [cluster({ b: DOWN }), cluster()]
  expect([during(45, down), during(15, well), during(60, down)].flat()).toEqual([])
  expect(during(600, down)).toEqual(['+node b'])
  expect([during(45, well), during(600, down), during(60, well)].flat()).toEqual([])
  expect(during(600, well)).toEqual(['-node b'])
  expect(during(600, down)).toEqual(['+node b'])
})

test('alerts - changing words, or another member with the same problem, are the same incident', () => {
  const { during } = sender()
  expect(during(90, cluster({ a: { backupFailure: 'timeout' } }))).toEqual(['+backup'])
  expect(during(600, cluster({ b: { archive: { copyProblem: 'denied' } } }, 'b'))).toEqual([])
})

test('alerts - a lost quorum is one message with its causes, and without its effects', () => {
  const { during } = sender()
  expect(during(15, cluster({ b: DOWN }))).toEqual([])
  const a = { appProblems: ['board is down on a: it has no quorum'] }
  expect(during(600, cluster({ a, b: DOWN, c: DOWN }, ''))).toEqual(['+quorum,+node b,+node c'])
  expect(during(600, cluster())).toEqual(['-node b,-node c,-quorum'])
})

test('alerts - a flapping problem does not hold back a lasting one', () => {
  const { during } = sender()
  const messages = Array.from({ length: 8 }, (_, i) =>
    during(15, cluster({ b: DOWN, [i % 2 ? 'a' : 'c']: { diskProblem: 'EIO' } })),
  )
  expect(messages.flat()).toEqual(['+node b'])
})

test('alerts - a message that was not delivered is due again', () => {
  const { during } = sender()
  expect(during(90, cluster({ b: DOWN }), { isDelivered: false })).toEqual(['+node b', '+node b'])
  expect(during(600, cluster({ b: DOWN }))).toEqual(['+node b'])
})

test('alerts - the next sender repeats nothing, and gives the all-clear', () => {
  const first = sender()
  first.during(90, cluster({ b: DOWN }))
  const next = sender(first.known.incidents)
  expect(next.during(600, cluster({ b: DOWN }, 'c'))).toEqual([])
  expect(next.during(600, cluster({}, 'c'))).toEqual(['-node b'])
  // The first sender returns with its outdated record.
  for (const lists of [
    [first, next],
    [next, first],
  ])
    expect(sender(merge(...lists.map(({ known }) => known.incidents))).during(600, cluster())).toEqual([])
})

test('alerts - a problem that cannot be examined has not ended', () => {
  const { during } = sender()
  const found = { a: { backupFailure: 'denied' }, b: { diskProblem: 'EIO', appProblems: [APP_CERTIFICATE] } }
  expect(during(90, cluster(found))).toEqual(['+backup,+disk b,+app board certificate'])
  expect(during(600, cluster({ b: DOWN, c: { backups: [backup({ newestMs: 0 })] } }, 'c'))).toEqual([
    '+node b',
  ])
  expect(during(600, cluster({ b: DOWN }, 'c'), { isArchiveUntried: true })).toEqual([])
  expect(during(600, cluster({ b: DOWN, c: { backups: [backup()] } }, 'c'))).toEqual(['-backup'])
  expect(during(600, cluster({ b: { appProblems: [APP_DOWN] } }))).toEqual(['+app board,-disk b,-node b'])
  const withoutB = cluster().filter(({ id }) => id !== 'b')
  expect(during(600, withoutB)).toEqual(['-app board,-app board certificate'])
})

test('alerts - lost writes end only once a leader has read the catalog', () => {
  const { during } = sender()
  const leading = (copy) => cluster({ a: { archive: { fromMs: 0, behindMs: 0, problem: '', ...copy } } })
  expect(during(600, leading({ copyBehindMs: 0, copyStranded: [1] }))).toEqual(['+lost writes'])
  expect(during(600, leading({}))).toEqual([])
  expect(during(600, leading({ copyBehindMs: 60_000, copyProblem: 'denied' }))).toEqual(['+backup'])
  expect(during(600, leading({ copyBehindMs: 0 }))).toEqual(['-backup,-lost writes'])
})

test('alerts - the leader sends if it can, and otherwise the lowest name', () => {
  expect(senderAmong(['c', 'a', 'b'], 'b')).toBe('b')
  expect(senderAmong(['c', 'b'], undefined)).toBe('b')
  expect(senderAmong(['c', 'b'], 'a')).toBe('b')
})
