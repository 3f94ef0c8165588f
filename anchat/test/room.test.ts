import { describe, expect, test } from 'vitest'
import { type Item, type Post, Room, type RoomInit, type RoomOptions } from '../src/core/room.ts'
import { newWallet, type Wallet } from '../src/core/wallet.ts'
import { MemoryLog } from './memory-log.ts'

const texts = (items: readonly Item[]): string[] =>
  items.map(({ type, body }) => (type !== 'message' ? type : body.kind === 'goodbye' ? 'left' : body.text))

const [anna, bert, carl] = [newWallet(), newWallet(), newWallet()]

function initOf(log: MemoryLog, wallet: Wallet, name = 'tea') {
  return { name, log, wallet, nick: () => wallet.address.slice(0, 4) }
}

type Init = Omit<RoomInit, 'onItem'>

/** A room whose methods resolve with what has happened since the last of them. */
async function device(init: Init, get: (init: RoomInit) => Promise<Room>) {
  const items: Item[] = []
  const room = await get({ ...init, onItem: (item) => void items.push(item) })
  items.length = 0
  const send = async (kind: Post['kind'], text = '', id: string = crypto.randomUUID()) => {
    await room.post({ id, kind, text })
    return items.splice(0)
  }
  return Object.assign(room, {
    send,
    read: () => room.next(new AbortController().signal).then(() => items.splice(0)),
    invite: (address: string) => send('invite', address),
    remove: (address: string) => send('remove', address),
    leave: () => send('goodbye'),
  })
}

const open = (init: Init) => device(init, Room.open)
const create = (init: Init, options?: RoomOptions) => device(init, (all) => Room.create(all, options))

describe('a room', () => {
  test('members talk, and newcomers cannot read older messages', async () => {
    const log = new MemoryLog()
    const ofAnna = await create(initOf(log, anna))
    await ofAnna.send('text', 'before')
    const ofBert = await open(initOf(log, bert))
    expect(ofBert.isMember).toBe(false)
    await ofBert.enter()
    expect(texts(await ofBert.send('text', 'hello'))).toEqual(['joined', 'hello'])
    expect(texts(await ofAnna.read())).toEqual(['joined', 'hello'])
    await ofAnna.send('action', 'waves')
    expect(texts(await ofBert.read())).toEqual(['waves'])
    expect(ofAnna.number).toBe(ofBert.number)
    const { items, hasMore } = await ofBert.history(3, 3)
    expect([texts(items), hasMore]).toEqual([['joined', 'hello', 'waves'], false])
    expect(texts((await ofAnna.history(3, 3)).items)).toEqual([
      'joined',
      'before',
      'joined',
      'hello',
      'waves',
    ])
  })

  test('a wallet alone is enough to read what was said while it was away', async () => {
    const log = new MemoryLog()
    const ofAnna = await create(initOf(log, anna))
    const ofBert = await open(initOf(log, bert))
    await ofBert.enter()
    const { bookmark } = ofBert
    await ofAnna.send('text', 'one')
    await ofAnna.invite(carl.address)
    await ofAnna.send('text', 'two')
    const again = await open({ ...initOf(log, bert), bookmark })
    expect(texts((await again.history(2, 2)).items)).toEqual(['joined', 'one', 'joined', 'two'])
    expect(texts(await again.send('text', 'three'))).toEqual(['three'])
    expect(texts(await ofAnna.read())).toEqual(['three'])
  })

  test('a removed member cannot read new messages or post any', async () => {
    const log = new MemoryLog()
    const ofAnna = await create(initOf(log, anna))
    const ofBert = await open(initOf(log, bert))
    await ofBert.send('text', 'hello')
    await ofAnna.read()
    await ofAnna.remove(bert.address)
    await ofAnna.send('text', 'secret')
    expect(texts(await ofBert.read())).toEqual(['left'])
    await expect(ofBert.send('text', 'still here')).rejects.toThrow('you were removed')
    await expect(ofBert.enter()).rejects.toMatchObject({ code: 'NOT_ALLOWED' })
    expect(texts((await (await open(initOf(log, bert))).history(2, 2)).items)).not.toContain('secret')
  })

  test('nobody enters an invitation-only room without an invitation', async () => {
    const log = new MemoryLog()
    const ofAnna = await create(initOf(log, anna), { isOpen: false })
    const ofBert = await open(initOf(log, bert))
    await expect(ofBert.enter()).rejects.toThrow('by invitation')
    await ofAnna.invite(bert.address)
    expect(texts(await ofBert.send('text', 'thanks'))).toEqual(['joined', 'thanks'])
    await expect(ofBert.remove(anna.address)).rejects.toThrow('longest')
  })

  test('a member who leaves is removed before anybody says more', async () => {
    const log = new MemoryLog()
    const ofAnna = await create(initOf(log, anna))
    const ofBert = await open(initOf(log, bert))
    await ofBert.send('text', 'hello')
    expect(texts(await ofBert.leave())).toEqual(['left'])
    await expect(ofBert.send('text', 'one more')).rejects.toThrow('you have left')
    expect(texts(await ofAnna.send('text', 'gone?'))).toEqual(['joined', 'hello', 'left', 'gone?'])
    expect(texts(await ofBert.read())).toEqual([])
    expect(ofAnna.members).toHaveLength(1)
  })

  test('that is also so for a member who was away, unless the other has come back', async () => {
    for (const comesBack of [false, true]) {
      const log = new MemoryLog()
      await create(initOf(log, anna))
      const ofBert = await open(initOf(log, bert))
      await ofBert.enter()
      await ofBert.leave()
      if (comesBack) await ofBert.enter()
      const ofAnna = await open(initOf(log, anna))
      await ofAnna.history(1, 1)
      expect(texts(await ofAnna.send('text', 'hi'))).toEqual(['hi'])
      expect(ofAnna.members).toHaveLength(comesBack ? 2 : 1)
      expect(texts(await ofBert.read()).includes('hi')).toBe(comesBack)
    }
  })

  test('a direct chat that one side has left gets that side back with the next message', async () => {
    const log = new MemoryLog()
    const ofAnna = await create(initOf(log, anna), { isOpen: false, with: [bert.address] })
    const ofBert = await open(initOf(log, bert))
    await ofBert.enter()
    await ofBert.leave()
    await ofAnna.send('text', 'lost')
    await (await open({ ...initOf(log, anna), partner: bert.address })).send('text', 'again')
    expect(texts(await ofBert.read())).toEqual(['joined', 'again'])
  })

  test('a post is added once, whichever device repeats it', async () => {
    const log = new MemoryLog()
    const post = async (room: Awaited<ReturnType<typeof open>>) => {
      await room.send('text', 'once', 'message')
      await room.send('invite', bert.address, 'invitation')
    }
    const first = await create(initOf(log, anna))
    const beside = await open(initOf(log, anna))
    await Promise.all([post(first), post(beside)])
    await post(await open(initOf(log, anna)))
    await first.read()
    expect(texts((await first.history(9, 9)).items)).toEqual(['joined', 'once', 'joined'])
  })

  test('a post does not go to another room of the same name', async () => {
    const { bookmark: after } = await create(initOf(new MemoryLog(), anna))
    const other = await create(initOf(new MemoryLog(), anna))
    await expect(other.post({ id: 'id', kind: 'text', text: 'secret', after })).rejects.toThrow('was changed')
  })

  test('messages that are forged, moved, repeated or changed are never shown', async () => {
    const log = new MemoryLog()
    const ofAnna = await create(initOf(log, anna))
    await ofAnna.send('text', 'one')
    await ofAnna.send('text', 'two')
    const [one, two] = log.storedMessages as [Uint8Array, Uint8Array]
    const other = new MemoryLog()
    await (await create(initOf(other, carl))).send('text', 'of a stranger')
    const changed = one.slice()
    changed[changed.length - 20] = (changed[changed.length - 20] ?? 0) ^ 1
    const read = async (messages: readonly Uint8Array[]): Promise<string[]> => {
      const spoiled = Object.assign(new MemoryLog(), log)
      Object.assign(spoiled, { storedMessages: messages, now: { changes: 1, messages: messages.length } })
      const room = await open(initOf(spoiled, anna))
      return texts((await room.history(messages.length, messages.length)).items).slice(1)
    }
    expect(await read([one, two])).toEqual(['one', 'two'])
    expect(await read([two, one])).toEqual([])
    expect(await read([one, one, two])).toEqual(['one'])
    expect(await read([changed, two])).toEqual(['two'])
    expect(await read([other.storedMessages[0] ?? one, two])).toEqual(['two'])
  })

  test('strangers who can write to the log open no door and hide no message', async () => {
    const log = new MemoryLog()
    const ofAnna = await create(initOf(log, anna), { isOpen: false, with: [bert.address] })
    const ofBert = await open(initOf(log, bert))
    const { storedDoor } = log
    const forged = new MemoryLog()
    await create(initOf(forged, carl))
    log.storedDoor = forged.storedDoor
    await expect(ofBert.enter()).rejects.toThrow('busy')
    log.storedDoor = storedDoor

    // A change that claims to come after the next message.
    const strange = new MemoryLog()
    const ofCarl = await create(initOf(strange, carl))
    await ofCarl.send('text', 'nothing')
    await ofCarl.invite(bert.address)
    log.storedChanges.push(strange.storedChanges[1] as Uint8Array)
    log.now = { changes: 2, messages: 0 }
    await ofAnna.send('text', 'hello')
    await ofBert.send('text', 'hi')
    expect(texts(await ofAnna.read())).toEqual(['hi'])
  })

  test('a returning member notices that the past was replaced', async () => {
    const log = new MemoryLog()
    const { bookmark } = await create(initOf(log, anna))
    const forged = new MemoryLog()
    await create(initOf(forged, carl), { with: [anna.address] })
    await expect(open({ ...initOf(forged, anna), bookmark })).rejects.toThrow('was changed')
  })

  test('several people with several devices each talk at once', { tags: 'ci' }, async () => {
    const log = new MemoryLog()
    await create(initOf(log, anna))
    const rooms = await Promise.all([anna, bert, carl, bert].map((one) => open(initOf(log, one))))
    await Promise.all(rooms.map((room, i) => room.send('text', `${i}`)))
    const room = rooms[0]!
    await room.read()
    const { items } = await room.history(4, 4)
    expect(
      texts(items)
        .filter((text) => text !== 'joined')
        .sort(),
    ).toEqual(['0', '1', '2', '3'])
  })
})
