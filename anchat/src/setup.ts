/**
 * Anchat's tables and rules. Anyone can create a wallet, so wallets get only the `rows` right, and their only way to
 * change a room is the view `appends`. The cluster cannot verify records, so access to a room is never withdrawn: a
 * forged record could otherwise lock the members out.
 */
import { DebrosError, type NetworkClient, type NetworkDatabase, sql } from 'debros/client'
import { copyKeyValueRooms } from './key-value-rooms.ts'

const SCHEMA = [
  `CREATE TABLE rooms (name TEXT PRIMARY KEY, is_open INTEGER NOT NULL, about TEXT NOT NULL,
  changes INTEGER NOT NULL, messages INTEGER NOT NULL) STRICT`,
  'CREATE TABLE admitted (wallet TEXT, room TEXT, PRIMARY KEY (wallet, room)) STRICT, WITHOUT ROWID',
  'CREATE TABLE changes (room TEXT, number INTEGER, record BLOB, door BLOB, PRIMARY KEY (room, number)) STRICT',
  'CREATE TABLE messages (room TEXT, number INTEGER, record BLOB, PRIMARY KEY (room, number)) STRICT',
  'CREATE TABLE inbox (wallet TEXT, room TEXT, PRIMARY KEY (wallet, room)) STRICT, WITHOUT ROWID',
  'CREATE TABLE settings (wallet TEXT PRIMARY KEY, sealed TEXT) STRICT',
]
/** Earlier versions have created this table, with the same text. */
const TRANSCRIPTS = `CREATE TABLE transcripts (wallet TEXT, room TEXT, message INTEGER, change INTEGER,
  is_message INTEGER, sealed TEXT, PRIMARY KEY (wallet, room, message, change, is_message)) WITHOUT ROWID`

/** Created last, so that nobody appends before the history is copied. */
const APPENDS = [
  `CREATE VIEW appends (room, author, changes, messages, change, message, door, about, ring)
  AS SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0`,
  `CREATE TRIGGER append INSTEAD OF INSERT ON appends BEGIN
    INSERT INTO rooms SELECT NEW.room, NEW.about ->> 'isOpen' AND NEW.room NOT LIKE '@%', NEW.about, 0, 0
      WHERE NEW.change NOT NULL AND NOT EXISTS (SELECT 1 FROM rooms WHERE name = NEW.room);
    UPDATE rooms SET about = coalesce(NEW.about, about),
      changes = changes + (NEW.change NOT NULL), messages = messages + (NEW.message NOT NULL)
      WHERE name = NEW.room AND changes = NEW.changes AND messages = NEW.messages;
    SELECT RAISE(ABORT, 'the room has changed') WHERE changes() = 0;
    INSERT INTO changes SELECT NEW.room, NEW.changes, NEW.change, NEW.door WHERE NEW.change NOT NULL;
    INSERT INTO messages SELECT NEW.room, NEW.messages, NEW.message WHERE NEW.message NOT NULL;
    INSERT INTO admitted VALUES (NEW.author, NEW.room) ON CONFLICT DO NOTHING;
    INSERT INTO admitted SELECT value, NEW.room FROM json_each(NEW.ring) WHERE 1 ON CONFLICT DO NOTHING;
    INSERT INTO inbox SELECT value, NEW.room FROM json_each(NEW.ring) WHERE 1 ON CONFLICT DO NOTHING;
  END`,
]

const OWN = 'wallet = caller()'
const isAdmitted = (room: string): string =>
  `EXISTS (SELECT 1 FROM admitted WHERE wallet = caller() AND admitted.room = ${room})`
const mayEnter = (room: string): string =>
  `${isAdmitted(room)} OR EXISTS (SELECT 1 FROM rooms WHERE name = ${room} AND is_open)`
/** Only one of its two people can create a direct conversation, which is named after their addresses. */
const MAY_CREATE = `NOT EXISTS (SELECT 1 FROM rooms WHERE name = appends.room)
  AND (room NOT LIKE '@%' OR instr(room, caller()) > 0)`
const IS_WELL_FORMED = `typeof(room) = 'text' AND length(room) <= 100 AND octet_length(ring) <= 10000
  AND ifnull(octet_length(about), 0) <= 2000 AND ifnull(octet_length(message), 0) <= 100000
  AND ifnull(octet_length(change), 0) <= 500000 AND ifnull(octet_length(door), 0) <= 500000`
const MAY_APPEND = `author = caller() AND ${IS_WELL_FORMED} AND (${mayEnter('appends.room')} OR ${MAY_CREATE})`

const RULES = [
  ['rooms', 'read', `name NOT LIKE '@%' OR ${isAdmitted('rooms.name')}`],
  ['changes', 'read', mayEnter('changes.room')],
  ['messages', 'read', mayEnter('messages.room')],
  ['inbox', 'read', OWN],
  ['inbox', 'delete', OWN],
  ...['settings', 'transcripts'].flatMap((table) =>
    ['read', 'insert', 'delete'].map((action) => [table, action, OWN]),
  ),
]

/** `subscribe` is for presence. */
export const WALLET_RIGHTS = ['rows', 'subscribe'] as const

/** Prepares the namespace, which needs the `admin` right. Can resume after a failure. False if there was nothing to do. */
export async function setUp(client: NetworkClient): Promise<boolean> {
  const database = client.database()
  // Rules mark the steps that are done, because the strangers who could write to this database could not write rules.
  const step = async (ruled: string, run: () => Promise<unknown>): Promise<boolean> => {
    if (await hasRule(database, ruled)) return false
    try {
      await run()
      return true
    } catch (error) {
      if (await hasRule(database, ruled)) return false // another program was faster
      throw error
    }
  }
  await step('rooms', async () => {
    await client.logins().grants() // rejects without the right, before anything has changed
    await expectOnly(database, [TRANSCRIPTS])
    const transcripts = TRANSCRIPTS.replace('TABLE', 'TABLE IF NOT EXISTS')
    await database.transaction([...SCHEMA, transcripts, sql`REPLACE INTO debros_rules VALUES ${RULES}`])
  })
  return await step('appends', async () => {
    // Before the copy, so that earlier versions of Anchat cannot write during it.
    if (await isPublic(client)) await client.logins().grant('*', WALLET_RIGHTS)
    await expectOnly(database, [...SCHEMA, TRANSCRIPTS])
    await copyKeyValueRooms(client)
    await database.transaction([
      ...APPENDS,
      sql`REPLACE INTO debros_rules VALUES ('appends', 'insert', ${MAY_APPEND})`,
    ])
  })
}

/** A new chat is for everybody. One that was closed stays closed. */
async function isPublic(client: NetworkClient): Promise<boolean> {
  const grants = await client.logins().grants()
  if (grants.size > 0)
    return grants.get('*')?.some((right) => right === 'write' || right === 'admin') === true
  for await (const _ of client.storage().entries({ prefix: 'heads/', limit: 1 })) return false
  return true
}

async function hasRule(database: NetworkDatabase, table: string): Promise<boolean> {
  try {
    return (await database.query(sql`SELECT 1 FROM debros_rules WHERE on_table = ${table}`)).rows.length > 0
  } catch (error) {
    if (error instanceof DebrosError && /no such table/.test(error.message)) return false
    throw error
  }
}

/** A stranger's trigger would run unrestricted, and a stranger's rows would replace the history. */
async function expectOnly(database: NetworkDatabase, known: readonly string[]): Promise<void> {
  const { rows } = await database.query<{ name: string; sql: string }>(
    "SELECT name, sql FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*' AND NOT (type = 'table' AND name = 'debros_rules')",
  )
  const foreign = rows.filter((row) => !known.includes(row.sql)).map(({ name }) => name)
  if (foreign.length > 0)
    throw new Error(`Anchat needs a database of its own. Drop these, and retry: ${foreign.join(', ')}`)
}
