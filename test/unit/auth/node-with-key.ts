/** A node that knows one API key. The clock, the leader and the log are the test's. */
import { onTestFinished } from 'vitest'
import { createAuthorizer, type Principal } from '../../../src/api/access/index.ts'
import { type Credential, makeApiKey } from '../../../src/api/index.ts'
import { Identity } from '../../../src/auth/identity.ts'
import { EndUsers } from '../../../src/auth/oidc/end-users.ts'
import { DebrosError, silentLogger } from '../../../src/base/index.ts'
import type { Clock } from '../../../src/raft/index.ts'

interface Surroundings {
  /** Advances the clock by a second at a time. */
  readonly pass: (ms: number) => void
  /** Advances the clock while the process is stopped, so that no timer fires. */
  readonly pause: (ms: number) => void
  /** Whether this node can reach the leader. */
  hasLeader: boolean
  /** Set while the node leads, but has not applied what earlier leaders committed. Catching up calls it. */
  inherit?: () => void
  /** What the node reports as its last contact: a node that leads, or has led, may report an old one. */
  heardMs: number | undefined
  /** How long the leader takes to answer. */
  answerMs: number
  /** The time of the last log entry. */
  logTimeMs: number
  /** Changes the key, as a log entry does. */
  readonly change: (column: 'revoked' | 'expires', timeMs: number) => void
}

export async function nodeWithKey() {
  let nowMs = 5_000
  const looks: (() => void)[] = []
  const around: Surroundings = {
    hasLeader: true,
    heardMs: undefined,
    answerMs: 0,
    logTimeMs: 0,
    change: (column, timeMs) => {
      const changed = { columns: [...columns, column], values: [[...stored.slice(0, -1), 2, timeMs]] }
      identity.applied([{ kind: 'rows', types: [], time: 0, ...changed }])
    },
    pause: (ms) => {
      nowMs += ms
    },
    pass: (ms) => {
      for (let left = ms; left > 0; left -= 1_000) {
        nowMs += 1_000
        if (around.hasLeader) around.heardMs = nowMs
        for (const look of looks) look()
      }
    },
  }
  const made = await makeApiKey('shop')
  const columns = ['id', 'hash', 'namespace', 'name', 'rights', 'created', 'version']
  const stored = [made.id, made.hash, 'shop', 'till', 'read', 1, 1]
  const clock: Pick<Clock, 'now' | 'every'> = {
    now: () => nowMs,
    every: (_ms, look) => {
      looks.push(look)
      return { cancel: () => void looks.splice(looks.indexOf(look), 1) }
    },
  }
  const system = {
    read: async () => [{ kind: 'rows', columns, types: [], values: [stored], time: 0 }],
    write: async () => [],
  }
  const identity = new Identity({
    featureLevel: { inForce: 8, isServed: true, untilServed: () => undefined },
    system,
    consensus: {
      readable: true,
      inherited: false,
      get isLeader() {
        return around.inherit !== undefined
      },
      get status() {
        return { lastContactMs: around.heardMs === undefined ? undefined : nowMs - around.heardMs }
      },
    } as never,
    catchUp: {
      appliedForAll: async () => {
        if (!around.hasLeader)
          throw new DebrosError('RAFT_NO_LEADER', 'leader not found', { retryable: true })
        nowMs += around.answerMs
        around.inherit?.()
      },
    } as never,
    namespaceChanges: { deletedMs: () => undefined, reopen: async () => {} },
    secrets: { applied: () => {} } as never,
    endUsers: new EndUsers({ logger: silentLogger, clock, fetch: async () => ({}) }, []),
    sql: { query: async () => [] },
    authorizer: createAuthorizer('[{"username": "bob", "password": "secret", "perms": ["all"]}]'),
    logger: silentLogger,
    clock,
    logTimeMs: () => around.logTimeMs,
  })
  identity.start()
  onTestFinished(() => identity.stop())
  const key: Credential = { kind: 'key', text: made.text }
  const ends: unknown[] = []
  const follow = (principal: Principal) => identity.watch(principal, (reason) => ends.push(reason))
  return { identity, system, around, key, ends, follow }
}
