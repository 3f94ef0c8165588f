/**
 * Copies the rooms that Anchat kept in the key-value store up to debros 0.3.0. The keys stay as they are:
 *
 *   heads/ROOM              number of changes and messages, such as `3/120`
 *   changes/ROOM/NUMBER, messages/ROOM/NUMBER
 *   doors/ROOM              the door of the latest change
 *   inbox/ADDRESS/ROOM
 *   own/ADDRESS             settings
 */
import { type NetworkClient, sql } from 'debros/client'
import { type Membership, membershipAfter } from './core/membership.ts'
import { decodeRecord, hashOf } from './core/records.ts'
import { aboutOf } from './core/room.ts'

type Statement = ReturnType<typeof sql>

const BATCH = 50

/** Never overwrites a row, so it can run again, and beside itself. */
export async function copyKeyValueRooms(client: NetworkClient): Promise<void> {
  const batch: Statement[] = []
  for await (const statement of insertsOf(client)) {
    if (batch.push(statement) === BATCH) await client.database().transaction(batch.splice(0))
  }
  if (batch.length > 0) await client.database().transaction(batch)
}

async function* entriesOf(
  client: NetworkClient,
  prefix: string,
): AsyncGenerator<[name: string, value: Uint8Array]> {
  for await (const { key, value } of client.storage().entries({ prefix }))
    yield [key.slice(prefix.length), value]
}

async function* insertsOf(client: NetworkClient): AsyncGenerator<Statement> {
  for await (const [room, head] of entriesOf(client, 'heads/')) {
    const [, changes, messages] = /^(\d{1,12})\/(\d{1,12})$/.exec(new TextDecoder().decode(head)) ?? []
    if (changes !== undefined) yield* insertsOfRoom(client, room, Number(changes), Number(messages))
  }
  for await (const [name] of entriesOf(client, 'inbox/')) {
    const [wallet = '', room = ''] = name.split('/')
    yield sql`INSERT OR IGNORE INTO inbox VALUES (${wallet}, ${room})`
  }
  for await (const [wallet, sealed] of entriesOf(client, 'own/'))
    yield sql`INSERT OR IGNORE INTO settings VALUES (${wallet}, ${new TextDecoder().decode(sealed)})`
}

async function* insertsOfRoom(
  client: NetworkClient,
  room: string,
  changes: number,
  messages: number,
): AsyncGenerator<Statement> {
  const door = (await client.storage().get(`doors/${room}`)) ?? new Uint8Array()
  const doorHash = hashOf(door)
  const isBelow = (digits: string, end: number): boolean => /^\d+$/.test(digits) && Number(digits) < end
  let membership: Membership | undefined
  for await (const [digits, bytes] of entriesOf(client, `changes/${room}/`)) {
    if (!isBelow(digits, changes)) continue
    const number = Number(digits)
    const record = decodeRecord(bytes, { type: 'change', room, number })
    try {
      membership = (record && membershipAfter(membership, record)) ?? membership
    } catch {
      // A stranger has written a malformed record.
    }
    yield sql`INSERT OR IGNORE INTO changes VALUES (${room}, ${number}, ${bytes}, ${record?.door === doorHash ? door : null})`
    for (const { address, since } of membership?.members ?? [])
      if (since === number) yield sql`INSERT OR IGNORE INTO admitted VALUES (${address}, ${room})`
  }
  for await (const [digits, bytes] of entriesOf(client, `messages/${room}/`)) {
    if (isBelow(digits, messages))
      yield sql`INSERT OR IGNORE INTO messages VALUES (${room}, ${Number(digits)}, ${bytes})`
  }
  const [isOpen, about] = [Number(membership?.isOpen === true), membership ? aboutOf(membership) : '']
  yield sql`INSERT OR IGNORE INTO rooms VALUES (${room}, ${isOpen}, ${about}, ${changes}, ${messages})`
}
