/**
 * Turns input into actions. Each is checked and bound to its chat before the first `await`, so bad input throws at
 * once, and stays with the user.
 */
import { type Chat, LOBBY } from './chat.ts'
import { ChatError } from './errors.ts'
import { checkNick, textOf } from './names.ts'
import { TEXT_LENGTH_MAX } from './room.ts'
import type { Session } from './session.ts'
import { harmlessLine } from './text.ts'
import { safetyNumber } from './wallet.ts'

const DESCRIPTION_LENGTH_MAX = 200

export type Outcome = 'done' | 'failed' | 'quit'

interface Input {
  readonly session: Session
  /** Where it was typed. */
  readonly chat: Chat
  /** The word after the command, and what follows it. */
  readonly first: string
  readonly more: string
  /** Both of them. */
  readonly rest: string
}

/** `act` gives false if it has failed, and the outbox shows why. */
type Command = readonly [usage: string, what: string, act: (input: Input) => unknown]

export const COMMANDS: readonly Command[] = [
  ['/list', 'rooms on this cluster', list],
  [
    '/join ROOM',
    'enter a room, or go back to it',
    ({ session, first }) => session.join(checkRoomName(first)),
  ],
  ['/create ROOM [DESCRIPTION]', 'make a room that anybody may join', (input) => create(input, true)],
  ['/private ROOM [DESCRIPTION]', 'make a room by invitation', (input) => create(input, false)],
  ['/invite USER', 'invite somebody to this room', (input) => changeMembers(input, 'invite')],
  [
    '/kick USER',
    'remove somebody; only for the longest-standing member',
    (input) => changeMembers(input, 'remove'),
  ],
  ['/leave', 'leave this room, or hide this direct chat', leave],
  ['/msg USER [TEXT]', 'write to one person; without a text, switch to a chat with them', message],
  [
    '/me ACTION',
    'say what you do',
    ({ session, chat, rest }) => session.post(chat, 'action', checkText(rest)),
  ],
  ['/users', 'who belongs to this room, and who is here', listPeople],
  ['/who [USER]', 'the address, and the number to compare with them', who],
  ['/nick NAME', 'change your name', rename],
  ['/back', 'show older messages', ({ session, chat }) => session.back(chat)],
  ['/debug', 'state of the connection and the encryption', debug],
  ['/help', 'this list', help],
  ['/quit', 'close Anchat', () => {}],
]

/** A space before a slash makes it a message, unless a command follows: that may be private, and the space a slip. */
export function isCommand(text: string): boolean {
  return /^\/(?!\/)/.test(text) || commandOf(/^\s*(\S*)/.exec(text)?.[1] ?? '') !== undefined
}

function commandOf(word: string): Command | undefined {
  return COMMANDS.find(([usage]) => usage.split(' ')[0] === word.normalize('NFKC').toLowerCase())
}

export function run(session: Session, chat: Chat, text: string): Promise<Outcome> {
  const outcomeOf = (result: unknown): Outcome => (result === false ? 'failed' : 'done')
  if (text.trim() === '') return Promise.resolve('done')
  if (!isCommand(text)) return session.post(chat, 'text', checkText(text)).then(outcomeOf)
  const [, word = '', rest = ''] = /^\s*(\S*)\s?(.*)$/s.exec(text) ?? []
  const [usage, , act] = commandOf(word) ?? []
  if (usage === undefined || act === undefined) {
    const advice = '/help lists the commands; to send this as a message, begin with a space'
    throw new ChatError('COMMAND_INVALID', `there is no ${harmlessLine(word).slice(0, 40)}; ${advice}`)
  }
  const [, first = '', more = ''] = /^\s*(\S*)\s?(.*)$/s.exec(rest) ?? []
  const [, firstName, moreName] = usage.split(' ')
  // Surplus words would be lost. `/nick` explains that itself.
  const takesMore = moreName !== undefined || firstName === 'ACTION' || firstName === 'NAME'
  const isSurplus = (firstName === undefined && first !== '') || (!takesMore && more.trim() !== '')
  if (isSurplus || (first === '' && firstName?.startsWith('[') === false))
    throw new ChatError('COMMAND_INVALID', `usage: ${usage}`)
  if (usage === '/quit') return Promise.resolve('quit')
  return Promise.resolve(act({ session, chat, first, more, rest })).then(outcomeOf)
}

function help({ chat }: Input): void {
  for (const [usage, what] of COMMANDS) chat.say(`${usage.padEnd(28)} ${what}`)
}

async function list({ session, chat }: Input): Promise<void> {
  const { rows } = await session.client
    .database()
    .query<{ name: string; about: string }>(
      "SELECT name, about FROM rooms WHERE name NOT LIKE '@%' ORDER BY name LIMIT 2000",
    )
  const lines = rows.flatMap(({ name, about }) => describe(name, about) ?? [])
  for (const line of lines) chat.say(line)
  if (lines.length === 0) chat.say('there are no rooms yet: /create ROOM makes one')
}

/** Undefined if `about`, which anybody may have written, is malformed. */
function describe(name: string, about: string): string | undefined {
  try {
    const { description, isOpen, members } = JSON.parse(about) as Record<string, unknown>
    if (typeof description !== 'string' || typeof members !== 'number') return undefined
    const people = `${members === 1 ? '1 member' : `${members} members`}${isOpen === true ? '' : ', by invitation'}`
    return `#${harmlessLine(name).padEnd(16)} ${people}  ${harmlessLine(description.slice(0, DESCRIPTION_LENGTH_MAX))}`
  } catch {
    return undefined
  }
}

function create({ session, first, more }: Input, isOpen: boolean): Promise<void> {
  const [name, description] = [checkRoomName(first), more.trim()]
  if (description.length > DESCRIPTION_LENGTH_MAX)
    throw new ChatError('ROOM_INVALID', `a description has up to ${DESCRIPTION_LENGTH_MAX} characters`)
  const created = session.create(name, { description, isOpen })
  const chat = session.current
  return created.then(() =>
    chat.say(isOpen ? `others can enter with /join ${name}` : 'invite others with /invite USER'),
  )
}

function changeMembers({ session, chat, first }: Input, kind: 'invite' | 'remove'): Promise<boolean> {
  if (chat.partner !== undefined)
    throw new ChatError('NOT_ALLOWED', 'a direct chat is for two; /private ROOM makes a room for more')
  return session.post(chat, kind, find(session, first))
}

function leave({ session, chat }: Input): Promise<boolean> {
  if (chat.name === LOBBY) throw new ChatError('ROOM_UNKNOWN', 'you are not in a room')
  const left = session.leave(chat)
  const lobby = session.current
  const text =
    chat.partner === undefined
      ? `you have left ${chat.title}`
      : `${chat.title} is hidden until one of you writes`
  return left.then((hasLeft) => {
    if (hasLeft) lobby.say(text)
    return hasLeft
  })
}

function message({ session, chat, first, more }: Input): Promise<boolean> {
  const [address, text] = [find(session, first), checkText(more)]
  const direct = session.directChat(address)
  const sent = text.trim() === '' ? direct.whenOpen().then(() => true) : session.post(direct, 'text', text)
  if (text.trim() === '' || chat.name === LOBBY) session.select(direct)
  return sent
}

async function listPeople({ session, chat }: Input): Promise<void> {
  await chat.whenOpen()
  for (const { isHere, ...person } of (await chat.presence?.people()) ?? [])
    chat.say(`${isHere ? '●' : '○'} ${textOf(person)}${person.address === session.address ? ' (you)' : ''}`)
}

function who({ session, chat, first }: Input): void {
  const address = first === '' ? session.address : find(session, first)
  chat.say(`${textOf(session.names.person(address))} has the address ${address}`)
  if (address === session.address) return
  chat.say('Both of you see the same number, unless somebody pretends to be one of you:')
  chat.say(safetyNumber(session.address, address))
}

function rename({ session, chat, rest }: Input): Promise<boolean> | undefined {
  const [before, nick] = [session.nick, checkNick(rest)]
  session.rename(nick)
  if (chat.room !== undefined && chat.problem === undefined && nick !== before)
    return session.post(chat, 'nick', before)
  chat.say(`you are now called ${nick}`)
  return undefined
}

async function debug({ session, chat }: Input): Promise<void> {
  const { status, responseTimeMs, checks } = await session.client.health()
  chat.say(`network: ${status}, answers in ${Math.round(responseTimeMs)} ms (${checks.connection})`)
  chat.say(`nodes: ${session.client.config().bootstrapPeers.join(', ')}`)
  for (const { title, room } of session.rooms) {
    if (room === undefined) continue
    const { change, messages } = room.bookmark
    chat.say(
      `${title}: ${messages} messages, key ${change}${room.number === undefined ? '' : `, number ${room.number}`}`,
    )
  }
}

function find(session: Session, text: string): string {
  const members = session.rooms.flatMap(({ room }) => room?.members ?? []).map(({ address }) => address)
  return session.names.find(text, members)
}

function checkText(text: string): string {
  if (text.length <= TEXT_LENGTH_MAX) return text
  const [max, length] = [TEXT_LENGTH_MAX, text.length].map((count) => count.toLocaleString('en'))
  throw new ChatError(
    'MESSAGE_TOO_LARGE',
    `a message has up to ${max} characters, and this one has ${length}`,
  )
}

export function checkRoomName(text: string): string {
  const name = text.replace(/^#/, '').normalize('NFKC').toLowerCase()
  if (/^[\p{L}\p{N}][\p{L}\p{M}\p{N}_-]{0,31}$/u.test(name)) return name
  throw new ChatError('ROOM_INVALID', 'the name of a room has up to 32 letters, digits, - and _')
}
