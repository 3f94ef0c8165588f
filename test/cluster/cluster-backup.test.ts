/** Backups of a whole cluster, and what comes back. The same with processes: test/operations/all-nodes-lost.test.ts. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { AccessCopy } from '../../src/auth/access-copy.ts'
import { CONFIGURED_KEY_NAME, NamespaceChanges } from '../../src/auth/index.ts'
import { createNode, MemoryDataDir } from '../../src/index.ts'
import { RepairingKvMachine } from '../../src/kv/machine/repair.ts'
import { KvService } from '../../src/services/index.ts'
import { startCluster } from '../../src/testing/index.ts'
import { debrosWith } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

const bytes = (text: string): Uint8Array => Buffer.from(text)

async function bytesOf(chunks: AsyncIterable<Uint8Array>): Promise<Buffer> {
  return Buffer.concat(await Array.fromAsync(chunks))
}

async function* once(file: Uint8Array): AsyncGenerator<Uint8Array> {
  yield file
}

const backupOf = async (node, options = {}) => bytesOf((await node.cluster.backup(options)).chunks)

test('cluster backup - brings everything back into another cluster', { tags: 'ci' }, async () => {
  await using cluster = await startCluster({ nodes: 1 })
  const { node } = cluster.nodes[0]!
  await node.database.execute(['CREATE TABLE t (v)', 'INSERT INTO t VALUES (1)'])
  await node.database.execute(['CREATE TABLE orders (v BLOB)', "INSERT INTO orders VALUES (x'00ff')"], {
    namespace: 'shop',
  })
  await node.storage.put(bytes('a'), bytes('1'))
  await node.storage.put(Buffer.of(255), Buffer.of(254), { namespace: 'shop' })
  await node.storage.put(bytes('lease'), bytes('x'), { namespace: 'shop', ttlMs: 3_600_000 })
  await node.pubsub.keep('news', { count: 10 }, { namespace: 'blog' })
  for (const text of ['one', 'two', 'three'])
    await node.pubsub.publish('news', bytes(text), { namespace: 'blog' })
  const { id, text } = await node.identity.issue({ rights: ['read'] }, { namespace: 'shop' })
  const revoked = await node.identity.issue({}, { namespace: 'shop' })
  await node.identity.revoke(revoked.id, { namespace: 'shop' })
  const before = await node.pubsub.history('news', { namespace: 'blog' })

  const file = await backupOf(node)
  await using other = await startCluster({ nodes: 1 })
  const { node: next } = other.nodes[0]!
  await next.database.execute(['CREATE TABLE own (v)'], { namespace: 'mine' })
  expect(await next.cluster.restore(once(file))).toMatchObject({
    namespaces: ['blog', 'default', 'shop'],
    keys: 3,
    messages: 3,
    access: 'taken',
  })
  expect((await next.database.query(['SELECT * FROM t'])).results).toMatchObject([{ values: [[1]] }])
  const orders = await next.database.query(['SELECT * FROM orders'], { namespace: 'shop' })
  expect(orders.results).toMatchObject([{ values: [[Uint8Array.of(0, 255)]] }])
  expect((await next.storage.get(Buffer.of(255), { namespace: 'shop' }))?.value).toEqual(Uint8Array.of(254))
  const after = await next.pubsub.history('news', { namespace: 'blog' })
  const plain = ({ messages }) =>
    messages.map(({ data, publishedMs }) => [String(Buffer.from(data)), publishedMs])
  expect(plain(after)).toEqual(plain(before))
  expect(plain(after)).toHaveLength(3)
  const holder = await next.identity.authenticate({ kind: 'key', text }, '127.0.0.1')
  expect(holder).toMatchObject({ kind: 'key', id, rights: ['read'] })
  await expect(
    next.identity.authenticate({ kind: 'key', text: revoked.text }, '127.0.0.1'),
  ).rejects.toMatchObject({ code: 'AUTH_INVALID' })
  expect((await next.database.query(['SELECT * FROM own'], { namespace: 'mine' })).results[0]?.kind).toBe(
    'rows',
  )
  // It does not begin anew.
  const { entries } = await next.storage.list({ namespace: 'shop', prefix: bytes('lease') })
  expect(entries).toMatchObject([{ ttlMs: expect.any(Number) }])
  expect(entries[0]!.ttlMs).toBeLessThanOrEqual(3_600_000)
})

test('cluster backup - what was revoked since stays revoked, and other namespaces stay as they are', async () => {
  await using cluster = await startCluster({ nodes: 1 })
  const { node } = cluster.nodes[0]!
  const { id, text } = await node.identity.issue({}, { namespace: 'shop' })
  await node.storage.put(bytes('a'), bytes('old'), { namespace: 'shop' })
  await node.storage.put(bytes('a'), bytes('old'), { namespace: 'blog' })
  await node.pubsub.keep('news', { count: 10 }, { namespace: 'shop' })
  const file = await backupOf(node)

  await node.identity.revoke(id, { namespace: 'shop' })
  await node.storage.put(bytes('a'), bytes('new'), { namespace: 'shop' })
  await node.storage.put(bytes('b'), bytes('new'), { namespace: 'shop' })
  await node.storage.put(bytes('a'), bytes('new'), { namespace: 'blog' })
  await node.database.execute(['CREATE TABLE later (v)'], { namespace: 'shop' })
  await node.pubsub.keep('later', { count: 10 }, { namespace: 'shop' })
  const textAt = async (namespace: string, key: string) =>
    String(Buffer.from((await node.storage.get(bytes(key), { namespace }))?.value ?? bytes('none')))

  const refusal = { code: 'RESTORE_REFUSED', outcome: 'not-applied' }
  await expect(node.cluster.restore(once(file))).rejects.toMatchObject(refusal)
  await expect(node.cluster.restore(once(file), { namespace: 'nowhere' })).rejects.toMatchObject(refusal)
  expect(await textAt('shop', 'a')).toBe('new')

  const options = { namespace: 'shop', replace: true }
  expect(await node.cluster.restore(once(file), options)).toMatchObject({
    namespaces: ['shop'],
    access: 'kept',
  })
  expect([await textAt('shop', 'a'), await textAt('shop', 'b')]).toEqual(['old', 'none'])
  expect(await textAt('blog', 'a')).toBe('new')
  expect((await node.database.query(['SELECT * FROM later'], { namespace: 'shop' })).results[0]?.kind).toBe(
    'error',
  )
  await expect(node.pubsub.history('later', { namespace: 'shop' })).rejects.toMatchObject({
    code: 'PUBSUB_NOT_KEPT',
  })
  expect(await node.pubsub.history('news', { namespace: 'shop' })).toMatchObject({ messages: [] })
  await expect(node.identity.authenticate({ kind: 'key', text }, '127.0.0.1')).rejects.toThrow('revoked')
})

test.each(['another', 'the same'])(
  'cluster backup - subscribers continue from old cursors in %s cluster',
  async (where) => {
    await using cluster = await startCluster({ nodes: 1 })
    const { node } = cluster.nodes[0]!
    const cursors: string[] = []
    const publish = async (at, text: string) => {
      await at.pubsub.publish('news', bytes(text))
      cursors.push((await at.pubsub.history('news', { limit: 1 })).messages[0].cursor)
    }
    await node.pubsub.keep('news', { count: 3 })
    await node.pubsub.keep('news', { count: 3 }, { namespace: 'shop' })
    await node.pubsub.publish('news', bytes('other'), { namespace: 'shop' })
    for (const text of '01234') await publish(node, text)
    const file = await backupOf(node)
    await publish(node, '5')
    await using other = await startCluster({ nodes: 1 })
    const next = where === 'another' ? other.nodes[0]!.node : node
    await next.cluster.restore(once(file), { replace: true })

    /** What a subscriber gets that has seen the message with this number. */
    const after = async (seen: number) => {
      const events = []
      for await (const event of await next.pubsub.subscribe('news', { from: cursors[seen]! })) {
        if (event.type === 'live') break
        events.push(event.type === 'message' ? String(Buffer.from(event.data)) : event.type)
      }
      return events
    }
    expect(await after(0)).toEqual(['reset', '2', '3', '4'])
    expect(await after(1)).toEqual(['2', '3', '4'])
    expect(await after(3)).toEqual(['4'])
    expect(await after(4)).toEqual([])
    expect((await after(5))[0]).toBe('reset')
    const { messages } = await next.pubsub.history('news', { before: cursors[4]! })
    expect(messages.map(({ data }) => String(Buffer.from(data)))).toEqual(['2', '3'])

    await publish(next, 'a')
    expect(await after(1)).toEqual(['reset', '3', '4', 'a'])
    expect(await after(2)).toEqual(['3', '4', 'a'])
    expect(await after(4)).toEqual(['a'])
    await next.pubsub.keep('news', undefined)
    await next.pubsub.keep('news', { count: 3 })
    for (const text of 'xyz') await publish(next, text)
    expect((await after(3))[0]).toBe('reset')
  },
)

test('cluster backup - an interrupted restore says so, and can be repeated', { tags: 'ci' }, async () => {
  await using cluster = await startCluster({ nodes: 1 })
  const { node } = cluster.nodes[0]!
  await node.database.execute(['CREATE TABLE t (v)', 'INSERT INTO t VALUES (1)'])
  for (let from = 0; from < 10_000; from += 1_000) {
    const puts = Array.from({ length: 1_000 }, (_, i) => {
      return { kind: 'put', key: bytes(`k${from + i}`), value: bytes('x'.repeat(100)) } as const
    })
    await node.storage.batch(puts)
  }
  const file = await backupOf(node)
  await using other = await startCluster({ nodes: 1 })
  const { node: next } = other.nodes[0]!
  const stop = new AbortController()
  // The caller gives up after the first of ten batches of keys.
  const { batch } = KvService.prototype
  const spy = vi.spyOn(KvService.prototype, 'batch').mockImplementation(function (this: KvService, ...call) {
    return batch.apply(this, call).finally(() => stop.abort())
  })
  onTestFinished(() => spy.mockRestore())
  await expect(next.cluster.restore(once(file), { signal: stop.signal })).rejects.toMatchObject({
    ...{ code: 'RESTORE_INTERRUPTED', outcome: 'unknown' },
    message: expect.stringMatching(/restored so far: .*SQL of default\). Restore the same file again/),
  })
  await expect(next.cluster.restore(once(file))).rejects.toMatchObject({ code: 'RESTORE_REFUSED' })
  expect(await next.cluster.restore(once(file), { replace: true })).toMatchObject({ keys: 10_000 })
})

test('cluster backup - keys that another cluster took over stay ended there, too', {
  tags: 'ci',
}, async () => {
  await using cluster = await startCluster({ nodes: 1 })
  const { node } = cluster.nodes[0]!
  const { id, text } = await node.identity.issue({}, { namespace: 'shop' })
  const file = await backupOf(node, { namespace: 'shop' })
  await using other = await startCluster({ nodes: 1 })
  const { node: next } = other.nodes[0]!
  const knows = async () => {
    const known = await next.identity.authenticate({ kind: 'key', text }, '127.0.0.1').catch(() => undefined)
    return known !== undefined
  }
  expect((await next.cluster.restore(once(file))).access).toBe('taken')
  expect(await knows()).toBe(true)
  await next.identity.revoke(id, { namespace: 'shop' })
  expect((await next.cluster.restore(once(file))).access).toBe('kept')
  expect(await knows()).toBe(false)
})

const PHOTOS = { namespace: 'photos' }
const SHOP = { namespace: 'shop' }
const INVALID = { code: 'AUTH_INVALID' }
const REFUSED = { code: 'RESTORE_REFUSED', outcome: 'not-applied' }
const startNode = (options = {}) =>
  createNode({ dataDir: new MemoryDataDir(), http: { port: 0 }, ...options })
const authenticate = (node, credential) => node.identity.authenticate(credential, '127.0.0.1')

/** A backup of a cluster that has data in `photos`, with a key for that namespace and a token for `shop`. */
async function foreignBackup() {
  await using dev = await startNode()
  await dev.storage.put(bytes('a'), bytes('dev'), PHOTOS)
  const issue = async (at) => ({ kind: 'key', text: (await dev.identity.issue({}, at)).text })
  const key = await issue(PHOTOS)
  const { text } = await dev.login.issueToken({ principal: await authenticate(dev, await issue(SHOP)) })
  return { file: await backupOf(dev), key, token: { kind: 'token', text } }
}

test("cluster backup - a cluster in use takes another cluster's credentials only if told to", async () => {
  const { file, key, token } = await foreignBackup()
  const uses = [
    (node, at) => node.database.execute(['CREATE TABLE t (v)'], at),
    (node, at) => node.storage.put(bytes('a'), bytes('prod'), at),
    (node, at) => node.pubsub.keep('news', { count: 1 }, at),
    (node, at) => node.identity.issue({}, at),
    (node, at) => node.login.grant('anonymous', ['rows'], at),
  ]
  for (const use of uses) {
    await using prod = await startNode()
    await use(prod, PHOTOS)
    const restore = (options) => prod.cluster.restore(once(file), { replace: true, ...options })
    for (const scope of [{}, PHOTOS])
      await expect(restore(scope)).rejects.toMatchObject({
        ...REFUSED,
        message: expect.stringContaining('the namespace photos is in use'),
      })
    expect(String((await prod.storage.get(bytes('a'), PHOTOS))?.value)).not.toBe(String(bytes('dev')))
    expect(await restore({ access: 'keep' })).toMatchObject({ access: 'kept', keys: 1 })
    for (const credential of [key, token])
      await expect(authenticate(prod, credential)).rejects.toMatchObject(INVALID)
    expect(await restore({ access: 'import' })).toMatchObject({ access: 'taken' })
    for (const credential of [key, token]) await authenticate(prod, credential)
  }
})

test('cluster backup - signing keys concern every namespace, and the command passes the choice on', async () => {
  const { file, key, token } = await foreignBackup()
  await using prod = await startNode()
  await prod.database.execute(['CREATE TABLE t (v)'], { namespace: 'other' })
  const path = join(temporaryDirectory(), 'dev.tar')
  await writeFile(path, file)
  const restore = (...args) => debrosWith('', ['restore', path, '--api', prod.apiUrl, ...args])
  expect(await restore()).toMatchObject({
    code: 1,
    error: expect.stringMatching(/other is in use.*--access import.*--access keep/),
  })
  const misspelt = await fetch(`${prod.apiUrl}/restore?access=kep`, { method: 'POST', body: file })
  expect(misspelt.status).toBe(400)
  expect(await restore('--access', 'keep')).toMatchObject({ code: 0, error: '' })
  await expect(authenticate(prod, key)).rejects.toMatchObject(INVALID)
  // This namespace is unused, and its part of the backup has no signing keys.
  expect((await restore('--namespace', 'shop')).out).toContain('API keys and rights were restored')
  await expect(authenticate(prod, token)).rejects.toMatchObject(INVALID)
  expect(await restore('--replace', '--access', 'import')).toMatchObject({ code: 0 })
  for (const credential of [key, token]) await authenticate(prod, credential)
})

test('cluster backup - deleted namespaces and expired keys are no sign of use', async () => {
  const { file, key, token } = await foreignBackup()
  await using node = await startNode()
  const { text } = await node.identity.issue({ lifetimeMs: 1_000 }, SHOP)
  for (const namespace of ['probe', 'photos']) {
    await node.database.execute(['CREATE TABLE t (v)'], { namespace })
    await node.storage.put(bytes('a'), bytes('1'), { namespace })
    await node.namespaces.delete(namespace)
  }
  await expect(node.cluster.restore(once(file))).rejects.toMatchObject({
    ...REFUSED,
    message: expect.stringMatching(/photos was deleted.*--replace/),
  })
  await vi.waitFor(() => expect(authenticate(node, { kind: 'key', text })).rejects.toThrow(), 3_000)
  await node.cluster.restore(once(file), { replace: true })
  for (const credential of [key, token]) await authenticate(node, credential)
})

test("cluster backup - a deleted namespace gets nothing of another cluster's access data if told so", async () => {
  await using dev = await startNode()
  await using prod = await startNode()
  for (const node of [dev, prod]) await node.storage.put(bytes('a'), bytes('1'), PHOTOS)
  await dev.identity.issue({}, PHOTOS)
  await prod.namespaces.delete('photos')
  using reopen = vi.spyOn(NamespaceChanges.prototype, 'reopen')
  await prod.cluster.restore(once(await backupOf(dev)), { replace: true, access: 'keep' })
  expect(reopen.mock.calls.map(([name, rows]) => [name, rows])).toEqual([['photos', []]])
})

test('cluster backup - an automatic restore imports the credentials, whatever came first', async () => {
  const { file, key, token } = await foreignBackup()
  const directory = temporaryDirectory()
  await writeFile(join(directory, 'lost.tar'), file)
  const dataDir = new MemoryDataDir()
  {
    await using early = await startNode({ dataDir })
    await early.identity.issue({}, PHOTOS)
  }
  const autoRestore = { directory, name: 'lost.tar', timeoutMs: 30_000, continueOnFailure: false }
  await using node = await startNode({ dataDir, autoRestore })
  await expect.poll(() => node.cluster.ready, { timeout: 10_000 }).toBe(true)
  for (const credential of [key, token]) await authenticate(node, credential)
})

test('cluster backup - an automatic restore is not repeated in a cluster that has only keys', async () => {
  const directory = temporaryDirectory()
  await writeFile(join(directory, 'lost.tar'), (await foreignBackup()).file)
  const autoRestore = { directory, name: 'lost.tar', timeoutMs: 30_000, continueOnFailure: false }
  const dataDir = new MemoryDataDir()
  for (const [found, value] of [
    ['dev', 'new'],
    ['new', 'newer'],
  ]) {
    await using node = await startNode({ dataDir, autoRestore })
    await expect.poll(() => node.cluster.ready, { timeout: 10_000 }).toBe(true)
    expect(new TextDecoder().decode((await node.storage.get(bytes('a'), PHOTOS))?.value)).toBe(found)
    await node.storage.put(bytes('a'), bytes(value), PHOTOS)
  }
})

test("cluster backup - brings a signing key that is as old as the new cluster's own", async () => {
  using _clock = vi.spyOn(Date, 'now').mockReturnValue(Date.now())
  const { file, token } = await foreignBackup()
  await using fresh = await startNode()
  await fresh.login.tokenKeys()
  await fresh.cluster.restore(once(file))
  expect(await authenticate(fresh, token)).toMatchObject(SHOP)
})

test('cluster backup - an interrupted restore does not change whether a cluster is in use', async () => {
  const { file, key, token } = await foreignBackup()
  const interrupted = { code: 'RESTORE_INTERRUPTED' }
  await using fresh = await startNode()
  await fresh.login.tokenKeys()
  await fresh.identity.register(
    { id: 'ak_listedlisted', hash: new Uint8Array(32) },
    { name: CONFIGURED_KEY_NAME },
    PHOTOS,
  )
  using _taken = vi.spyOn(AccessCopy.prototype, 'taken').mockRejectedValueOnce(new Error('no leader'))
  await expect(fresh.cluster.restore(once(file))).rejects.toMatchObject(interrupted)
  expect((await fresh.cluster.restore(once(file))).access).toBe('taken')
  for (const credential of [key, token]) await authenticate(fresh, credential)

  // This restore stops when it has emptied the only namespace.
  await using prod = await startNode()
  await prod.database.execute(['CREATE TABLE t (v)'], PHOTOS)
  using _batch = vi.spyOn(KvService.prototype, 'batch').mockRejectedValueOnce(new Error('no leader'))
  const keep = { replace: true, access: 'keep' } as const
  await expect(prod.cluster.restore(once(file), keep)).rejects.toMatchObject(interrupted)
  await expect(prod.cluster.restore(once(file))).rejects.toMatchObject(REFUSED)
  await prod.cluster.restore(once(file), keep)
  for (const credential of [key, token])
    await expect(authenticate(prod, credential)).rejects.toMatchObject(INVALID)
})

test('cluster backup - has everything as of one log entry, while clients write', { tags: 'ci' }, async () => {
  await using cluster = await startCluster({ nodes: 1 })
  const { node } = cluster.nodes[0]!
  await node.pubsub.keep('log', { count: 100_000 })
  await node.database.execute(['CREATE TABLE t (n INTEGER PRIMARY KEY)'])
  let isOver = false
  const writing = (async () => {
    // Each row comes with its message, and then the key says so.
    for (let n = 1; !isOver; n++) {
      const messages = [{ topic: 'log', data: bytes(String(n)) }]
      await node.database.execute([{ sql: 'INSERT INTO t VALUES (?)', positional: [n] }], { messages })
      await node.storage.put(bytes('n'), bytes(String(n)))
    }
  })()
  await using other = await startCluster({ nodes: 1 })
  const { node: next } = other.nodes[0]!
  for (let round = 0; round < 5; round++) {
    await next.cluster.restore(once(await backupOf(node)), { replace: true })
    const { results } = await next.database.query(['SELECT count(*), max(n) FROM t'])
    const [count, newest] = (results[0] as { values: number[][] }).values[0]!
    const key = await next.storage.get(bytes('n'))
    const n = Number(Buffer.from(key?.value ?? bytes('0')).toString())
    const { messages } = await next.pubsub.history('log', { limit: 1 })
    expect(count).toBe(newest ?? 0)
    expect(Number(Buffer.from(messages[0]?.data ?? bytes('0')).toString())).toBe(count)
    expect([count! - 1, count]).toContain(n)
  }
  isOver = true
  await writing
})

test('cluster backup - two can overlap, such as a scheduled and a requested one, each with its own state', {
  tags: 'ci',
}, async () => {
  await using cluster = await startCluster({ nodes: 1 })
  const { node } = cluster.nodes[0]!
  await node.database.execute(['CREATE TABLE t (v)'])
  const [unread, older] = await Promise.all([node.cluster.backup(), node.cluster.backup()])
  await expect(node.cluster.backup()).rejects.toMatchObject({ code: 'BACKUP_BUSY', retryable: true })
  await unread.chunks[Symbol.asyncIterator]().return?.()
  await node.database.execute(['INSERT INTO t VALUES (1)'])
  await node.storage.put(bytes('a'), bytes('1'))
  const newer = await backupOf(node)

  for (const [count, file] of [await bytesOf(older.chunks), newer].entries()) {
    expect(await node.cluster.restore(once(file), { replace: true })).toMatchObject({ keys: count })
    expect((await node.database.query(['SELECT count(*) FROM t'])).results).toMatchObject([
      { values: [[count]] },
    ])
  }
})

test('cluster backup - releases its snapshots if it fails to start', async () => {
  await using cluster = await startCluster({ nodes: 1 })
  using snapshot = vi.spyOn(RepairingKvMachine.prototype, 'snapshot')
  let release: unknown
  using _origin = vi.spyOn(AccessCopy.prototype, 'origin').mockImplementation(async () => {
    release = vi.spyOn(await snapshot.mock.results.at(-1)!.value, 'release')
    throw new Error('the read failed')
  })
  await expect(cluster.nodes[0]!.node.cluster.backup()).rejects.toThrow('the read failed')
  expect(release).toHaveBeenCalledOnce()
})
