/** Version 0.2.0 applied some failed statements in part. Its entries keep those results, because later ones build on them. */
import { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'
import { expect, it } from 'vitest'
import { applyEntry, type FailureLog, replicaOf } from '../../../fixtures/released/failures.ts'

const logs: FailureLog[] = JSON.parse(
  gunzipSync(readFileSync('test/fixtures/released/0.2.0/failures.json.gz')).toString(),
)

it('the logs of 0.2.0 - have entries on which its replicas diverged', () => {
  expect(logs[0]?.entries.filter(({ cold, warm }) => cold !== warm).length).toBeGreaterThan(1)
})

function expectReplay(state: 'cold' | 'warm'): void {
  for (const log of logs) {
    const replica = replicaOf(log)
    const digests = log.entries.map(({ entry }, i) => applyEntry(replica, entry, i, state))
    expect(digests).toEqual(log.entries.map(({ cold }) => cold))
  }
}

it('the logs of 0.2.0 - replay on a cold replica as they did', { tags: 'ci' }, () => expectReplay('cold'))

it('the logs of 0.2.0 - replay on a warm replica as on one of 0.2.0 that has just started', () =>
  expectReplay('warm'))
