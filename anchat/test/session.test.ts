/** What a user finds after drops, reloads and other people's actions. */
import { emitKeypressEvents } from 'node:readline'
import { PassThrough } from 'node:stream'
import { startCluster } from 'debros/testing'
import { describe, expect, test, vi } from 'vitest'
import { temporaryDirectory } from '../../test/unit/cli/temporary-directory.ts'
import { Device } from '../src/core/device.ts'
import { encodeRecord } from '../src/core/records.ts'
import { encrypt, ownKey } from '../src/core/seal.ts'
import { Session } from '../src/core/session.ts'
import { NetworkRoomLog } from '../src/network-log.ts'
import { setUp } from '../src/setup.ts'
import { fileStore } from '../src/terminal/file-store.ts'
import { inputHandler } from '../src/terminal/input.ts'
import { fromOneLine, pasteJoiner } from '../src/terminal/paste.ts'
import { TestDevice, useCluster } from './devices.ts'

useCluster()

let count = 0

/** Anna and Bert in an open room of their own. */
async function pair(display?: 'screen') {
  const [anna, bert, room] = [
    new TestDevice('anna', undefined, display),
    new TestDevice('bert'),
    `room${count++}`,
  ]
  await anna.type(`/create ${room}`)
  await bert.type(`/join ${room}`)
  return { anna, bert, room }
}

const listed = (device: TestDevice) => device.session.rooms.map(({ name }) => name).sort()

const saved = ({ store, wallet }: TestDevice) =>
  expect.poll(() => new Device(store, wallet).get('changes')).toEqual([])

describe('a session', { tags: 'ci' }, () => {
  test('asks who is meant if a newcomer has taken a known name, also after a reload', async () => {
    const { anna, bert, room } = await pair()
    await bert.type('hello')
    await expect.poll(() => anna.messages(room)).toEqual(['hello'])
    await anna.type('/leave')
    await saved(anna)
    // As a version without names saves it.
    const sealed = encrypt({ nick: 'former', rooms: {} }, ownKey(anna.wallet, 'settings'), 'settings')
    await anna.session.client
      .database()
      .query('REPLACE INTO settings VALUES (?, ?)', [anna.wallet.address, sealed])
    await expect.poll(() => anna.session.nick).toBe('former')
    const other = new TestDevice('bert')
    await other.type('/create busy', 'it is me')
    await anna.reload()
    expect(await anna.type('/join busy')).toEqual(['done'])
    await other.type('really')
    await expect.poll(() => anna.messages('busy')).toEqual(['really'])
    for (const command of ['/msg bert secret', '/invite bert', '/kick bert']) {
      expect(await anna.type(command)).toEqual(['failed'])
      expect(anna.texts('busy', 'error').at(-1)).toContain(`${bert.wallet.address} (had it first)`)
    }
  })

  test('finds a message whose reply was lost, after a reload and later messages', async () => {
    const { anna, bert, room } = await pair()
    await anna.type('first')
    anna.fate = (isWrite) => {
      if (isWrite) anna.fate = () => 'down'
      return isWrite ? 'reply lost' : 'fine'
    }
    void anna.session.type('once')
    await expect.poll(() => bert.messages(room)).toEqual(['first', 'once'])
    await bert.type('later')
    expect([...anna.store.values()].join()).not.toContain('once')
    expect(anna.session.outbox.posts).toMatchObject([{ text: 'once' }])
    anna.fate = () => 'fine'
    await anna.reload()
    await anna.type('last')
    expect(anna.messages(room)).toEqual(['first', 'once', 'later', 'last'])
  })

  test('does not let a message overtake a kick, or outlive one that fails', async () => {
    const { anna, bert, room } = await pair()
    const typed = (device: TestDevice, other: TestDevice) =>
      Promise.all([`/kick ${other.wallet.address}`, 'secret'].map((text) => device.session.type(text)))
    expect(await typed(bert, anna)).toEqual(['failed', 'failed'])
    expect(await typed(anna, bert)).toEqual(['done', 'done'])
    await expect.poll(() => bert.chat(room)?.problem).toContain('removed')
    expect([anna.messages(room), bert.messages(room)]).toEqual([['secret'], []])
  })

  test('opens a direct chat again that one side has left', async () => {
    const { anna, bert, room } = await pair()
    const [toAnna, toBert] = [anna.wallet.address, bert.wallet.address]
    await anna.type(`/msg ${toBert} one`)
    await expect.poll(() => bert.messages(toAnna)).toEqual(['one'])
    await bert.type(`/msg ${toAnna}`, '/leave')
    await bert.reload()
    expect(listed(bert)).toEqual([room])
    await anna.type(`/msg ${toBert} two`)
    await expect.poll(() => bert.messages(toAnna)).toEqual(['one', 'two'])
    expect(bert.chat(toAnna)?.unread).toBe(1)
  })

  test('shows a first direct message that arrives while it looks at the empty chat, and after a malformed room', async () => {
    const [anna, bert] = [new TestDevice('anna'), new TestDevice('bert')]
    await Promise.all([anna.started, bert.started])
    await saved(bert)
    const { address } = anna.wallet
    const record = { type: 'change', room: '0bad', number: 0, author: address, timeMs: 1, body: '' }
    const change = encodeRecord(record as never, anna.wallet)
    const log = new NetworkRoomLog(anna.session.client, '0bad', address)
    await log.append(undefined, { change, about: '{"isOpen":true}', ring: [bert.wallet.address] })
    const database = bert.session.client.database()
    using _slow = vi.spyOn(bert.session.client, 'database').mockReturnValue({
      ...database,
      query: async (...call: Parameters<typeof database.query>) => {
        if (JSON.stringify(call[0]).includes('DELETE FROM inbox')) await anna.type('hi')
        return await database.query(...call)
      },
    } as never)
    await anna.type(`/msg ${bert.wallet.address}`)
    await expect.poll(() => bert.messages(address)).toEqual(['hi'])
  })

  test('takes neither posts nor rooms to another cluster', async () => {
    const { anna, bert, room } = await pair()
    await saved(anna)
    await anna.type('/create unsaved')
    anna.fate = () => 'down'
    void anna.session.type(`/msg ${bert.wallet.address} hi`)
    anna.crash()
    await using other = await startCluster({ nodes: 1 })
    const client = other.client({ appName: 'anchat' })
    await setUp(client)
    const session = new Session({ client, wallet: anna.wallet, display: 'page', store: anna.store })
    await session.start()
    expect(await session.type(`/create ${room}`)).toBe('done')
    await session.stop()
    expect(session.outbox.posts).toMatchObject([
      { text: 'hi', failure: expect.stringContaining('another cluster') },
    ])
    expect(session.rooms.flatMap(({ name, partner }) => (partner ? [] : name))).toEqual([room])
  })

  test('keeps a room that was joined again while another device could not save its removal', async () => {
    const { bert, room } = await pair()
    await saved(bert)
    const second = new TestDevice(undefined, bert.wallet)
    await second.type('/create second')
    second.fate = (isWrite) => (isWrite ? 'down' : 'fine')
    await bert.type('/leave')
    await expect.poll(() => listed(second)).toEqual(['second'])
    second.crash()
    await bert.type(`/join ${room}`)
    await saved(bert)
    second.fate = () => 'fine'
    await second.reload()
    expect(listed(second)).toEqual([room, 'second'])
  })

  test('in a terminal, leaves the posts of another terminal alone', async () => {
    const { anna, room } = await pair('screen')
    const second = new TestDevice(undefined, anna.wallet, 'screen')
    second.store = anna.store
    await second.reload()
    anna.session.outbox.add({ room, kind: 'text', text: 'held' }, new Promise(() => {}))
    await anna.type('/create news')
    await expect.poll(() => listed(second)).toContain('news')
    expect(second.printed.filter(({ kind }) => kind === 'error')).toEqual([])
  })

  test('keeps the rooms of all browsers, however many', async () => {
    const { anna, bert, room } = await pair()
    const second = new TestDevice(undefined, anna.wallet)
    const rooms = Array.from({ length: 22 }, (_, i) => `many${i}`)
    await Promise.all([second.type(...rooms.map((name) => `/create ${name}`)), bert.type('meanwhile')])
    await anna.type('/create mine')
    const all = [...rooms, room, 'mine'].sort()
    for (const device of [anna, second]) await expect.poll(() => listed(device)).toEqual(all)
    const third = new TestDevice(undefined, anna.wallet)
    await third.started
    expect(third.session.rooms.filter((chat) => chat.room)).toHaveLength(all.length)
    await second.type('/join many0', '/leave')
    for (const device of [anna, third]) await expect.poll(() => listed(device)).not.toContain('many0')
  })

  test('shows who joined, and counts what was written, while it was closed', async () => {
    const { anna, bert, room } = await pair()
    await anna.type('/create elsewhere')
    anna.crash()
    await bert.type('one', 'two')
    await new TestDevice('carl').type(`/join ${room}`)
    for (const _ of ['the first reload', 'the second']) {
      await anna.reload()
      expect(anna.chat(room)?.unread).toBe(2)
      expect(anna.chat(room)?.lines.at(-1)).toMatchObject({ from: { name: 'carl' }, text: 'joined' })
    }
    await anna.type(`/join ${room}`, '/join elsewhere')
    await anna.reload()
    expect(anna.chat(room)?.unread).toBe(0)
  })

  test('stays in a room that it has left and joined again', async () => {
    const { anna, bert, room } = await pair()
    await bert.type('/leave')
    expect([listed(bert), await bert.type('where to?')]).toEqual([[], ['failed']])
    await expect.poll(() => anna.texts(room, 'event').at(-1)).toBe('left')
    await bert.type(`/join ${room}`)
    await anna.type('one')
    expect(anna.texts(room, 'event').slice(-2)).toEqual(['left', 'joined'])
    // Without waiting in between.
    await Promise.all(['/leave', `/join ${room}`].map((text) => bert.session.type(text)))
    await anna.type('two')
    await expect.poll(() => bert.messages(room)).toEqual(['one', 'two'])
    await bert.reload()
    expect(listed(bert)).toEqual([room])
  })

  test('says what the name was, and keeps the new one, even without a network', async () => {
    const { anna, bert, room } = await pair()
    await bert.type('old', '/nick robert')
    const changed = { from: { name: 'robert' }, text: 'changed their name from bert' }
    await expect.poll(() => anna.chat(room)?.lines.at(-1)).toMatchObject(changed)
    bert.fate = () => 'down'
    void bert.reload()
    expect(bert.session.nick).toBe('robert')
  })

  test('keeps the input if the device cannot store it', async () => {
    const { anna, room } = await pair()
    using _full = vi.spyOn(anna.store, 'set').mockImplementation(() => {
      throw new Error('the disk is full')
    })
    expect(anna.session.submit('text')).toBeUndefined()
    expect(anna.texts(room, 'error')).toEqual(['the disk is full'])
  })

  test('in a terminal, holds back the pasted lines after a rejected command, and prints what fails', async () => {
    const { anna, room } = await pair('screen')
    const screen = { print: vi.fn(), restore: vi.fn(), close: vi.fn(), isTyping: false }
    const input = inputHandler(anna.session, () => screen)
    for (const line of [`/private ${room}`, 'secret']) input(line)
    await expect.poll(() => screen.print.mock.calls).toEqual([[`Not sent:\n/private ${room}\nsecret`]])
    input(' /msg nobody secret')
    await expect.poll(() => screen.print).toHaveBeenLastCalledWith('Not sent:\n /msg nobody secret')
    for (const line of ['/join nowhere', 'typed ahead']) input(line)
    await expect
      .poll(() => anna.printed.map(({ text }) => text).join())
      .toMatch(/#nowhere: Not sent: .*\ntyped ahead/)
    await anna.type(`/join ${room}`, 'end')
    expect(anna.messages(room)).toEqual(['end'])
  })
})

test('a paste reaches the prompt in one piece, and comes back as it was', () => {
  const [keys, write] = [new PassThrough(), vi.fn()]
  emitKeypressEvents(keys)
  keys.on('keypress', pasteJoiner(write))
  for (const chunk of ['\x1b[200~/msg carl a\r\tb', '\r/leave\x1b[201~\r'])
    keys.emit('data', Buffer.from(chunk))
  expect(write.mock.calls).toEqual([
    ['/msg carl a␤␉b␤/leave'],
    ['\r', expect.objectContaining({ name: 'return' })],
  ])
  expect(fromOneLine(write.mock.calls[0]![0])).toBe('/msg carl a\n\tb\n/leave')
})

test("a terminal's store outlasts its process", () => {
  const folder = temporaryDirectory()
  const store = fileStore(folder)
  for (const key of ['post 1', 'draft @a+b/..']) store.set(key, key)
  store.delete('post 1')
  const again = fileStore(folder)
  expect([...again.keys()].map(again.get)).toEqual(['draft @a+b/..'])
  expect(again.get('post 1')).toBeUndefined()
})
