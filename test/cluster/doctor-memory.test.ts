import { expect, onTestFinished, test } from 'vitest'
import { callerMemory } from '../../src/base/system/index.ts'
import { newClient } from '../../src/client/index.ts'
import { diagnose } from '../../src/cluster/doctor/index.ts'
import { createNode, MemoryDataDir } from '../../src/index.ts'
import { ownMemory } from '../caller-memory.ts'

const MIB = 2 ** 20

test('doctor - names who holds the memory for callers, and to a key only its own namespace', async () => {
  const node = await createNode({ dataDir: new MemoryDataDir() })
  onTestFinished(() => node.stop())
  const { text: apiKey } = await node.identity.issue({ rights: ['read'] })
  const client = newClient({ appName: 'default', apiKey, bootstrapPeers: node.multiaddrs })
  onTestFinished(() => client.disconnect())
  const problems = (checkups) =>
    diagnose(checkups).flatMap((one) => (one.kind === 'memory' ? one.problem : []))
  expect(problems(await node.cluster.checkups())).toEqual([])

  ownMemory(100 * MIB)
  const hold = (share, use, mib) => {
    const held = callerMemory.open({ use, holder: { share } })
    held.resize(mib * MIB)
    onTestFinished(() => held.release())
  }
  hold('default trusted', 'results', 20)
  hold('shop', 'feeds', 50)
  const summary = `${node.id} is short of memory: callers hold`
  expect(problems(await node.cluster.checkups())).toEqual([])

  // Work that waits is reported although the account is not full.
  const leaving = new AbortController()
  const waiting = callerMemory.reserve(40 * MIB, { use: 'results' }, leaving.signal)
  expect(problems(await node.cluster.checkups())).toEqual([
    expect.stringContaining(`${summary} 70 of 100 MiB, and 1 wait for more`),
  ])
  leaving.abort()
  await expect(waiting).rejects.toMatchObject({ code: 'CALL_ABORTED' })

  hold('_wallets', 'responses', 25)
  const full = `${summary} 95 of 100 MiB, and 0 wait for more. Largest use: feeds. Largest holders:`
  const own = 'trusted callers of "default" (20 MiB)'
  expect(problems(await node.cluster.checkups())).toEqual([
    `${full} end users of "shop" (50 MiB), end users of namespaces claimed by wallets (25 MiB), ${own}`,
  ])
  const seen = await client.network().getCheckups()
  expect(problems(seen)).toEqual([`${full} ${own}`])
  expect(JSON.stringify(seen)).not.toContain('shop')
})
