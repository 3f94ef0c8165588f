/** Devices that come back and send what they wrote while they were offline, while the cluster has troubles of its own. */
import { randomBytes } from 'node:crypto'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { DeviceWrite } from '../../src/api/index.ts'
import { newClient } from '../../src/client/index.ts'
import { ProcessCluster } from '../processes/cluster.ts'

const WRITES = 400

class Device {
  readonly id = randomBytes(16).toString('hex')
  readonly writes: DeviceWrite[] = [this.#write(1, [])]

  /** Every tenth write cannot be done. */
  write(number: number): void {
    const sql = number % 10 === 0 ? 'INSERT INTO missing VALUES (?)' : 'INSERT INTO notes (text) VALUES (?)'
    this.writes.push(this.#write(number, [{ sql, positional: [`${this.id} ${number}`], named: {} }]))
  }

  #write(number: number, statements: DeviceWrite['statements']): DeviceWrite {
    return { number, timeMs: Date.now(), seed: randomBytes(16), statements }
  }
}

test('device writes - all are applied once while the leader is killed, and refused ones are told', async () => {
  await using cluster = await ProcessCluster.start()
  const clientOf = (position: number) => {
    const nodes = [...cluster.nodes.slice(position), ...cluster.nodes.slice(0, position)]
    const client = newClient({
      ...{ appName: 'notes', namespace: 'default', timeoutMs: 60_000 },
      bootstrapPeers: nodes.map((node) => node.clientAddress),
    })
    onTestFinished(() => client.disconnect())
    return client
  }
  const [first, second] = [clientOf(0), clientOf(1)]
  await first.database().createTable('CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT UNIQUE)')

  const devices = [new Device(), new Device()]
  const clients = [first, second]
  let sent = 0
  const sending = devices.map(async (device, i) => {
    const { database } = clients[i].services()
    await database.writeFromDevice({ device: device.id, known: 0, writes: device.writes })
    for (let number = 2; number <= WRITES; number++) device.write(number)
    for (let at = 1; at < WRITES; at += 20) {
      // As after a lost answer: some of them again.
      const writes = device.writes.slice(Math.max(1, at - 7), at + 20)
      await database.writeFromDevice({ device: device.id, known: 0, writes })
      sent++
    }
  })
  await vi.waitUntil(() => sent > 6)
  const leader = await cluster.leader()
  await leader.kill()
  await Promise.all(sending)

  for (const { id, writes } of devices) {
    const { rows } = await second
      .database()
      .query('SELECT text FROM notes WHERE text LIKE ? ORDER BY rowid', [`${id}%`])
    const expected = writes.slice(1).filter(({ number }) => number % 10 !== 0)
    expect(rows.map(({ text }) => text).sort()).toEqual(
      expected.map(({ number }) => `${id} ${number}`).sort(),
    )
    const known = await second
      .database()
      .query('SELECT last, refused FROM debros_devices WHERE device = ?', [id])
    // The column also holds the tags that confine later writes.
    const refused = JSON.parse(String(known.rows[0].refused)).filter((one) => typeof one !== 'string')
    expect(known.rows[0].last).toBe(WRITES)
    expect(refused).toHaveLength(WRITES / 10)
    expect(refused[0]).toEqual({
      number: 10,
      code: 'SQL_FAILED',
      extendedCode: 1,
      reason: 'no-such-table',
      message: 'no such table: missing',
    })
  }
})

test('device writes - a device from before a restore is told what is missing, and cannot undo the restore', async () => {
  await using cluster = await ProcessCluster.start({ nodes: 1 })
  const client = newClient({
    ...{ appName: 'notes', namespace: 'default' },
    bootstrapPeers: [cluster.nodes[0].clientAddress],
  })
  onTestFinished(() => client.disconnect())
  await client.database().createTable('CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT)')
  const device = new Device()
  const send = (from: number, to: number) => {
    const writes = device.writes.slice(from - 1, to)
    return client.services().database.writeFromDevice({ device: device.id, known: 0, writes })
  }
  for (let number = 2; number <= 6; number++) device.write(number)
  await send(1, 1)
  await send(2, 3)
  const { url } = cluster.nodes[0]
  const backup = await (await fetch(`${url}/db/backup`)).arrayBuffer()
  await send(4, 5)
  const load = await fetch(`${url}/db/load`, { method: 'POST', body: backup })
  expect(load.ok).toBe(true)

  await expect(send(6, 6)).rejects.toMatchObject({
    code: 'DEVICE_GAP',
    message: expect.stringMatching(/ 3$/),
  })
  await send(4, 6)
  const { rows } = await client.database().query('SELECT text FROM notes')
  expect(rows).toHaveLength(3) // the restore undid 4 and 5

  // Larger than an entry of the log.
  const text = 'x'.repeat(5_000_000)
  const large = { sql: 'INSERT INTO notes (text) VALUES (?)', positional: [text], named: {} }
  device.writes.push({ number: 7, timeMs: 0, seed: randomBytes(16), statements: [large] })
  await send(7, 7)
  await send(7, 7)
  const sizes = await client.database().query('SELECT count(*) AS n FROM notes WHERE length(text) = 5000000')
  expect(sizes.rows).toEqual([{ n: 1 }])
  await expect(
    client
      .services()
      .database.writeFromDevice({ device: '0'.repeat(32), known: 0, writes: [device.writes[3]] }),
  ).rejects.toMatchObject({ code: 'DEVICE_UNKNOWN', outcome: 'not-applied', retryable: false })
})
