/** This version opens data directories written by released versions, and gets exactly the same bytes. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import { createAuthorizer, createNode } from '../../src/index.ts'
import { copied } from '../fixtures/released/copied.ts'
import { type Kept, USERS } from '../fixtures/released/everything.ts'
import { type Replayed, replay, sha256, textOf } from '../fixtures/released/replay.ts'
import { seenOf } from '../fixtures/released/seen.ts'

const RELEASED = join(import.meta.dirname, '../fixtures/released')

interface Recorded extends Replayed {
  readonly foreignKeys: boolean
  /** Undefined: only the state and the results were recorded. */
  readonly kept?: Kept
  readonly seen?: unknown
}

/** `5bd3c95/log` and so on. */
const DIRECTORIES = readdirSync(RELEASED, { recursive: true })
  .map(String)
  .filter((path) => path.endsWith('.jsonl'))
  .map((path) => path.replace(/\.jsonl$/, ''))

function recordOf(directory: string): Recorded {
  const lines = readFileSync(join(RELEASED, `${directory}.jsonl`), 'utf8')
    .trimEnd()
    .split('\n')
  const [state, ...answers] = lines.map((line) => JSON.parse(line))
  return { ...state, answers }
}

const WAYS = [
  ['entry by entry', { batches: [1], trustsKv: false }, []],
  ['in batches, with the stored keys', { batches: [2, 310, 5], trustsKv: true }, ['ci']],
] as const

describe.each(DIRECTORIES)('released data - %s', (directory) => {
  const dataDir = join(RELEASED, directory)
  const { foreignKeys, kept, seen, answers, ...state } = recordOf(directory)
  const namespaces = Object.keys(state.files)

  // The longest logs take seconds either way.
  const isLong = ['0.4.0/log', '0.5.0/log'].includes(directory)

  for (const [way, how, tags] of WAYS)
    test(`the log gives the same result, applied ${way}`, { tags: isLong ? ['ci'] : tags }, async () => {
      const found = await copied(dataDir, (copy) => replay(copy, { foreignKeys, namespaces, ...how }))
      for (const [i, answer] of found.answers.entries()) {
        // The stored keys already include the entry, and its outcome may have been forgotten.
        const isForgotten = how.trustsKv && answer.outcome === undefined
        if (!isForgotten) expect(answer).toEqual(answers[i])
      }
      expect({ ...found, answers }).toEqual({ ...state, answers })
    })

  test('a node starts with it', { tags: 'ci' }, async ({ onTestFinished }) => {
    if (kept !== undefined) {
      // Otherwise logins and histories would have ended long ago.
      vi.useFakeTimers({ toFake: ['Date'], now: kept.timeMs, shouldAdvanceTime: true })
      onTestFinished(() => void vi.useRealTimers())
    }
    await copied(dataDir, async (copy) => {
      const raft = { heartbeatMs: 50, electionTimeoutMs: 150 }
      const authorizer = createAuthorizer(USERS)
      // As it was written. Wallets sign in to a namespace that a sign-in has opened.
      const options = { foreignKeys, raft, authorizer, openToWallets: true }
      await using node = await createNode({ dataDir: copy, ...options })
      await expect.poll(() => node.cluster.ready).toBe(true)
      for (const namespace of namespaces.filter((name) => name !== '_system')) {
        const { chunks } = await node.database.backup({ namespace, format: 'delete' })
        expect(await sha256(chunks), namespace).toBe(state.files[namespace])
        const { entries } = await node.storage.list({ namespace })
        const keys = entries.map(({ key, value, revision }) => [textOf(key), textOf(value), revision])
        expect(keys, namespace).toEqual(state.keys[namespace])
      }
      // These bytes are also the backup that the release made, which up to b52e9654 was its only kind.
      const { chunks } = await node.database.backup({ format: 'delete' })
      await node.database.load(chunks, { namespace: 'restored' })
      const dumpOf = async (namespace: string) =>
        await sha256((await node.database.backup({ namespace, format: 'sql' })).chunks)
      expect(await dumpOf('restored')).toBe(await dumpOf('default'))
      if (kept !== undefined) expect(await seenOf(node, kept)).toEqual(seen)
      const { results } = await node.database.execute(['INSERT INTO spare VALUES (1)'])
      expect(results).toMatchObject([{ rowsAffected: 1 }])
    })
  })
})
