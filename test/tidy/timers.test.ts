/** A timer whose delay exceeds 2^31 - 1 ms fires immediately. So a delay that a caller or an operator chooses needs `timerMs`. */
import { expect, test } from 'vitest'
import { sourceFiles } from './sources.ts'
import { unlimitedTimers } from './timers.ts'

/** Delays that come from constants of the source. */
const INTERNAL = {
  'backup/pitr/off-site-writer': ['Math.random() * 50 * count'],
  'base/failover': ['rounds?.pauseMs'],
  'base/paced': ['ms'],
  'base/system/threads/pool': ['delayMs'],
  'cli/deploy/deploy-client': ['timeoutMs'],
  'cli/gateway/run-gateway': ['pauseMs'],
  'cli/node/run-node': ['intervalMs'],
  'client/link/cluster-link': ['ms'],
  'client/replica/host/replica-host': ['ms'],
  'cluster/log/lease-queues': ['this.#leaseMs.idle', 'timeoutMs'],
  'cluster/log/read-readiness': ['delayMs'],
  'cluster/log/router': ['delayMs'],
  'cluster/log/write-leases': ['leaseMs.renewal'],
  'cluster/membership/bootstrap': ['ms'],
  'cluster/state-machine/log-time': ['afterMs'],
  'deploy/app-log': ['text.length / CHARS_PER_MS'],
  'deploy/app-process': ['timeoutMs', 'waitMs'],
  'deploy/locks': ['Math.max(0, this.leftMs())', 'ms'],
  'deploy/process/watchdog': ['leftMs'],
  'feeds/core/history': ['cursorIntervalMs / REFRESH_GROUPS'],
  'feeds/core/leases': ['kind.renewMs / 4'],
  'feeds/rows/rerun': ['isSilent ? lookMs : clockMs', 'leftMs'],
  'p2p/certificates/certificate-proof': ['timeoutMs'],
  'p2p/handshakes': ['handshakeTimeoutMs', 'this.#gapMs'],
  'p2p/raft/raft-inbound': ['this.#init.helloTimeoutMs'],
  'p2p/raft/raft-link': ['timings.connectTimeoutMs', 'this.#init.timings.pingIntervalMs', 'delayMs'],
  'p2p/raft/raft-transport': ['this.#timings.connectTimeoutMs'],
  'p2p/raft/snapshot-sender': ['init.openTimeoutMs'],
  'server/client-protocol/delivery-pacer': ['Math.max(INTERVAL_MS, this.#servedBefore * DELIVERY_MS)'],
  'console/connection': ['ms', 'pauseMs'],
  'server/http/half-close': ['delayMs'],
  'services/imports/load-steps': ['delayMs'],
  'services/queue/queued-writes': ['drainMs / 2', 'drainMs'],
  'services/sql/backups': ['this.#init.idleMs'],
  'sql/threads/worker-host': ['pauseMs'],
  'wire/rpc/messages': ['pauseMsMax'],
}

/** Delays that were limited earlier: in the same function, by `limitsOf`, by a service's schema, or by `HttpServer`. */
const LIMITED_EARLIER = {
  'auth/watches': ['delayMs'],
  'backup/first-start/auto-restore': ['timeoutMs'],
  'base/system/certificate-files': ['this.#init.pollMs'],
  'client/link/token-source': ['waitMs'],
  'feeds/cdc/change-sender': ['Math.ceil(dueMs - now)', 'config.transmitTimeoutMs'],
  'server/gateway/hrana/link': ['timeoutMs'],
  'server/gateway/sockets/shared-socket': ['Math.max(0, delayMs)'],
  'server/http/body': ['delayMs'],
  'server/http/http2': ['ms'],
  'server/http/http2-stream': ['this.#limits.sendTimeoutMs', 'ms'],
  'server/http/raw-url': ['timeoutMs'],
  'server/http/send': ['timeoutMs', 'lingerMs', 'options.timeoutMs'],
  'server/http/server': ['this.limits.stopGraceMs'],
  'services/kv/storage-service': ['Math.max(0, ms)'],
  'services/sql/local-reads': ['Math.max(1, Math.ceil(timeoutMs - (performance.now() - began)))'],
  'wire/rpc/caller': ['timeoutMs'],
}

test('timers - every delay is a constant, goes through timerMs, or is listed here', () => {
  const listed = [INTERNAL, LIMITED_EARLIER]
    .flatMap((files) => Object.entries(files))
    .flatMap(([file, delays]) => delays.map((delay) => `src/${file}.ts: ${delay}`))
  const found = sourceFiles().flatMap(unlimitedTimers)
  expect(found.filter((timer) => !listed.includes(timer))).toEqual([])
})

const SLEEP = "import { setTimeout as sleep } from 'node:timers/promises'\n"

test.each([
  ["setTimeout(() => end(a, ')'), ttlMs)", ['ttlMs']],
  ['setInterval(run, ttlMs / BEATS)', ['ttlMs / BEATS']],
  ['AbortSignal.timeout(timerMs(a) + timerMs(b))', ['timerMs(a) + timerMs(b)']],
  ['socket.setTimeout(idleMs, end)', ['idleMs']],
  [`${SLEEP}await sleep(waitMs, undefined, { signal })`, ['waitMs']],
  ['setTimeout(run, isSlow ? waitMs : 0)', ['isSlow ? waitMs : 0']],
  ['setTimeout(run, timerMs(endMs - performance.now()))', []],
  ['setTimeout(run, Math.min(ttlMs, POLL_MS))', []],
  ['setTimeout(run, 2 * LIMITS.helloMs)', []],
])('timers - the check itself: %s', (text, delays) => {
  expect(unlimitedTimers({ path: 'x.ts', text })).toEqual(delays.map((delay) => `x.ts: ${delay}`))
})
