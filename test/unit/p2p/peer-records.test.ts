import { expect, test } from 'vitest'
import { Cleanup, startHost } from './support.ts'

async function connected(cleanup) {
  const [node, client] = [await startHost(cleanup), await startHost(cleanup)]
  const connection = await client.connectAddress(node.nodeAddress, { signal: AbortSignal.timeout(30_000) })
  await connection.newStream('/ipfs/ping/1.0.0')
  const isRecorded = () => node.libp2p.peerStore.has(client.libp2p.peerId)
  await expect.poll(isRecorded).toBe(true)
  return { node, client, connection, isRecorded }
}

test('peer records - a client that has left has none, even if it is written late', async () => {
  await using cleanup = new Cleanup()
  const { node, client, connection, isRecorded } = await connected(cleanup)
  connection.abort(new Error('left'))
  await expect.poll(isRecorded).toBe(false)
  await node.libp2p.peerStore.merge(client.libp2p.peerId, { protocols: ['/late'] })
  await expect.poll(isRecorded).toBe(false)
  expect(await client.libp2p.peerStore.has(node.libp2p.peerId)).toBe(true)
})

test('peer records - retain no larger buffer', async () => {
  await using cleanup = new Cleanup()
  const { node } = await connected(cleanup)
  const records = await Array.fromAsync(node.libp2p.components.datastore.query({}))
  expect(records.map(({ value }) => value.buffer.byteLength - value.byteLength)).toEqual([0, 0])
})
