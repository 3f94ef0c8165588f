/** Draws a session. It keeps no state of the chat, so the room on display is always the one that input goes to. */
import type { Chat } from '../core/chat.ts'
import type { Line } from '../core/lines.ts'
import { inputOf, type Waiting } from '../core/outbox.ts'
import type { Session } from '../core/session.ts'
import { harmless } from '../core/text.ts'
import { find, KeyedList, make } from './dom.ts'

/** Messages of one person within this time are grouped. */
const TOGETHER_MS = 5 * 60_000
const NEAR_END = 80
const STATUS = {
  connecting: 'Connecting…',
  connected: '',
  'no-leader': 'Waiting for the cluster…',
  unreachable: 'Waiting for the network…',
}

type Entry = readonly [key: unknown, create: () => HTMLElement]

const scroller = find('section')
const input = find<HTMLTextAreaElement>('textarea')
const rooms = new KeyedList(find('nav ul'))
const lines = new KeyedList(find('[role=log]'))
const posts = new KeyedList(find('#outbox'))
/** What was drawn last, for the scroll position. */
let drawn: { readonly chat: Chat; readonly first: Line | undefined } | undefined

export function draw(session: Session): void {
  const chat = session.current
  const fromEnd = scroller.scrollHeight - scroller.scrollTop
  const isOther = chat !== drawn?.chat
  const title = chat.name === '' ? 'Anchat' : chat.title
  document.title = chat.name === '' ? title : `${title} – Anchat`
  setText('#title', title)
  setText('#state', STATUS[session.status] || chat.problem || (chat.isOpening ? 'Opening…' : ''))
  setText('#me', session.nick)
  find('#older').hidden = !chat.hasOlder
  input.placeholder = chat.name === '' ? '/join ROOM, or /help' : 'Message, or /help'
  if (input.value !== chat.draft) input.value = chat.draft
  drawRooms(session, isOther)
  drawLines(chat, session.address)
  posts.draw(
    session.outbox
      .postsIn(chat.name)
      .map((post) => [`${post.id} ${post.failure}`, () => postElement(session, chat, post)]),
  )

  if (isOther || fromEnd - scroller.clientHeight < NEAR_END) scroller.scrollTop = scroller.scrollHeight
  else if (chat.lines[0] !== drawn?.first) scroller.scrollTop = scroller.scrollHeight - fromEnd
  drawn = { chat, first: chat.lines[0] }
}

/** Screen readers announce each change of a status, even to the same text. */
function setText(selector: string, text: string): void {
  const element = find(selector)
  if (element.textContent !== text) element.textContent = text
}

function drawRooms(session: Session, isOther: boolean): void {
  const create = (chat: Chat): HTMLElement => {
    const onclick = (): void => {
      session.select(chat)
      input.focus()
    }
    return make('li', {}, make('button', { type: 'button', onclick }))
  }
  const elements = rooms.draw(session.rooms.map((chat) => [chat, () => create(chat)]))
  const failed = new Set(session.outbox.posts.flatMap(({ room, failure }) => (failure ? [room] : [])))
  for (const chat of session.rooms) {
    const button = elements.get(chat)?.firstElementChild as HTMLElement // `create` has made it
    const { title, unread } = chat
    const marks = [
      ...(unread > 0 ? [' ', make('b', { title: 'Unread' }, String(unread))] : []),
      ...(failed.has(chat.name) ? [' ', make('b', { className: 'error', title: 'Not sent' }, '!')] : []),
    ]
    const content = make('div', {}, make('span', {}, title), ...marks)
    if (button.textContent !== content.textContent) button.replaceChildren(...content.childNodes)
    button.ariaCurrent = chat === session.current ? 'true' : null
    if (isOther && chat === session.current) button.scrollIntoView({ block: 'nearest', inline: 'nearest' })
  }
}

function drawLines(chat: Chat, self: string): void {
  const entries: Entry[] = []
  let day = ''
  for (const line of chat.lines) {
    const time = new Date(line.timeMs)
    if (line.place !== undefined && time.toDateString() !== day) {
      day = time.toDateString()
      const text = (): string => time.toLocaleDateString([], { dateStyle: 'full' })
      entries.push([`${chat.name} ${line.place} ${day}`, () => make('li', { className: 'day' }, text())])
    }
    entries.push([line, () => lineElement(line, self)])
  }
  const elements = lines.draw(entries)
  for (const [i, [line]] of entries.entries())
    elements.get(line)?.classList.toggle('same', continues(line, entries[i - 1]?.[0]))
}

function continues(key: unknown, keyBefore: unknown): boolean {
  const [line, before] = [key, keyBefore] as [Partial<Line>, Partial<Line> | undefined] // days have no `kind`
  if (line.kind !== 'message' || before?.kind !== 'message' || line.from?.address !== before.from?.address)
    return false
  return Number(line.timeMs) - Number(before.timeMs) < TOGETHER_MS
}

function lineElement({ kind, from, text, timeMs }: Line, self: string): HTMLElement {
  const name = from === undefined ? '' : from.name || from.tag
  if (from === undefined || kind === 'event')
    return make('li', { className: kind }, make('p', { dir: 'auto' }, name === '' ? text : `${name} ${text}`))
  const time = new Date(timeMs)
  const header = make(
    'header',
    {},
    make('strong', { dir: 'auto' }, name),
    make('small', { title: from.address }, from.name === '' ? '' : from.tag),
    make(
      'time',
      { title: time.toLocaleString() },
      time.toLocaleTimeString([], { hour: '2-digit', minute: '2-digit' }),
    ),
  )
  const item = make('li', { className: kind }, header, make('p', { dir: 'auto' }, text))
  item.style.setProperty('--hue', String(hueOf(from.address)))
  if (from.address === self)
    item.append(make('span', { className: 'sent', role: 'img', ariaLabel: 'Sent', title: 'Sent' }))
  return item
}

function postElement(session: Session, chat: Chat, post: Waiting): HTMLElement {
  const { id, failure } = post
  const state = make('small', {}, failure ?? 'Sending…')
  const item = make(
    'li',
    { className: failure ? 'failed' : 'sending' },
    make('p', { dir: 'auto' }, harmless(inputOf(post))),
    state,
  )
  if (failure === undefined) return item
  item.append(
    make('button', { type: 'button', onclick: () => session.retry(chat, id) }, 'Retry'),
    make('button', { type: 'button', onclick: () => session.outbox.remove(id) }, 'Discard'),
  )
  return item
}

function hueOf(address: string): number {
  return [...address].reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0)) % 360, 7)
}
