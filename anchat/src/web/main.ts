/** The chat as a web page: a client of the cluster like any other, over a WebSocket. */
import { DebrosError, newClient } from 'debros/client'
import { errorText, type Line, Session } from '../core/session.ts'
import { newWallet, type Wallet, walletFromFile, walletToFile } from '../core/wallet.ts'
import type { ReadRoom } from '../transcript.ts'
import { Recorder } from './recorder.ts'

const WALLET = 'anchat wallet'
const RETRY_MS = 2_000
const LINES_MAX = 2_000
/** Messages of one person within this time are grouped. */
const TOGETHER_MS = 5 * 60_000
const NEAR_END = 80

function find<Type extends Element>(selector: string): Type {
  const element = document.querySelector<Type>(selector)
  if (element === null) throw new Error(`the page has no ${selector}`)
  return element
}

const welcome = find<HTMLElement>('#welcome')
const chat = find<HTMLElement>('#chat')
const rooms = find<HTMLElement>('nav ul')
const scroller = find<HTMLElement>('section')
const state = find<HTMLElement>('#state')
const log = find<HTMLElement>('ol')
const older = find<HTMLButtonElement>('#older')
const form = find<HTMLFormElement>('#input')
const input = find<HTMLTextAreaElement>('textarea')

/** Undefined until it has started. Meanwhile, the page shows what was read before. */
let session: Session | undefined
/** By room. Lines without a room are added to the current one. */
const lines = new Map<string, Line[]>()
const typed: string[] = []
let typedAt = 0

function make<Name extends keyof HTMLElementTagNameMap>(
  name: Name,
  ...children: readonly (Node | string)[]
): HTMLElementTagNameMap[Name] {
  const element = document.createElement(name)
  element.append(...children)
  return element
}

function elementOf(line: Line, before: Line | undefined): HTMLElement {
  const { kind, from, timeMs } = line
  const text = make('p', line.text)
  text.dir = 'auto'
  const item = make('li')
  item.className = kind
  if (kind === 'message' || kind === 'action') {
    const name = make('strong', from?.name || (from?.tag ?? ''))
    name.dir = 'auto'
    item.style.setProperty('--hue', String(hueOf(from?.address ?? '')))
    const time = new Date(timeMs)
    const clock = make('time', time.toLocaleTimeString([], { hour: '2-digit', minute: '2-digit' }))
    clock.title = time.toLocaleString()
    const tag = make('small', from?.name ? from.tag : '')
    tag.title = from?.address ?? ''
    item.append(make('header', name, tag, clock))
    const isSame = before?.kind === 'message' && kind === 'message' && before.from?.address === from?.address
    if (isSame && timeMs - before.timeMs < TOGETHER_MS) item.classList.add('same')
  } else if (from !== undefined) {
    text.prepend(`${from.name || from.tag} `)
  }
  item.append(text)
  return item
}

function hueOf(address: string): number {
  return [...address].reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0)) % 360, 7)
}

let shown: string | undefined

function add(line: Line, place = line.room ?? session?.current ?? shown ?? ''): void {
  const all = lines.get(place) ?? []
  lines.set(place, all)
  const isAtEnd = scroller.scrollHeight - scroller.scrollTop - scroller.clientHeight < NEAR_END
  if (place === shown) log.append(elementOf(line, all.at(-1)))
  all.push(line)
  if (all.length > LINES_MAX) all.shift()
  if (isAtEnd) scroller.scrollTop = scroller.scrollHeight
}

function drawRoom(): void {
  const all = lines.get(shown ?? '') ?? []
  log.replaceChildren(...all.map((line, i) => elementOf(line, all[i - 1])))
}

function drawRooms(all: Session['rooms'], current: string | undefined, open: (name: string) => void): void {
  const buttons = all.map(({ name, title, unread }) => {
    const button = make('button', title, ...(unread > 0 ? [' ', make('b', String(unread))] : []))
    button.type = 'button'
    if (name === current) button.setAttribute('aria-current', 'true')
    button.onclick = () => {
      open(name)
      input.focus()
    }
    return make('li', button)
  })
  rooms.replaceChildren(...buttons)
  const title = all.find(({ name }) => name === current)?.title
  document.title = title === undefined ? 'Anchat' : `${title} – Anchat`
  if (shown === (current ?? '')) return
  shown = current ?? ''
  drawRoom()
  scroller.scrollTop = scroller.scrollHeight
}

function draw(): void {
  if (session === undefined) return
  older.hidden = !session.hasOlder
  drawRooms(session.rooms, session.current, (name) => void session?.join(name))
}

/** Begins with the room in which somebody spoke last. */
function drawRead(read: readonly ReadRoom[]): void {
  for (const room of read) lines.set(room.name, [...room.lines])
  const all = read.map(({ name, title }) => ({ name, title, unread: 0 }))
  const open = (name: string | undefined): void => drawRooms(all, name, open)
  const lastMs = (room: ReadRoom): number => room.lines.at(-1)?.timeMs ?? 0
  open(read.toSorted((a, b) => lastMs(b) - lastMs(a))[0]?.name)
}

older.onclick = async () => {
  if (session === undefined) return
  const found = await session.older().catch(() => [])
  older.hidden = !session.hasOlder
  lines.get(shown ?? '')?.unshift(...found)
  const height = scroller.scrollHeight
  drawRoom()
  scroller.scrollTop += scroller.scrollHeight - height
}

form.onsubmit = async (event) => {
  event.preventDefault()
  const text = input.value
  if (text.trim() === '') return
  if (session === undefined) {
    say('Nothing was sent: there is no connection yet. Your text stays where it is.', 'error')
    return
  }
  typed.push(text)
  typedAt = typed.length
  input.value = ''
  scroller.scrollTop = scroller.scrollHeight
  const outcome = await session.type(text)
  if (outcome === 'failed') input.value = input.value === '' ? text : `${text}\n${input.value}`
  if (outcome === 'quit') {
    await session.stop()
    location.reload()
  }
}

input.onkeydown = (event) => {
  if (event.isComposing) return
  if (event.key === 'Enter' && !event.shiftKey) {
    event.preventDefault()
    form.requestSubmit()
  }
  const step = { ArrowUp: -1, ArrowDown: 1 }[event.key]
  const isRecalled = input.value === '' || input.value === typed[typedAt]
  if (step !== undefined && isRecalled && typed.length > 0) {
    event.preventDefault()
    typedAt = Math.min(typed.length, Math.max(0, typedAt + step))
    input.value = typed[typedAt] ?? ''
  }
}

// All typing goes into the message. Alt and an arrow key switch rooms.
document.onkeydown = (event) => {
  if (chat.hidden || session === undefined) return
  const step = event.altKey ? { ArrowUp: -1, ArrowDown: 1 }[event.key] : undefined
  if (step !== undefined) {
    const names = session.rooms.map(({ name }) => name)
    const next = names.at((names.indexOf(session.current ?? '') + step) % names.length)
    if (next !== undefined) void session.join(next)
    event.preventDefault()
  } else if (event.key.length === 1 && !event.ctrlKey && !event.metaKey && !event.altKey) {
    if (!(event.target instanceof HTMLButtonElement)) input.focus()
  }
}

async function start(wallet: Wallet, nick: string | undefined): Promise<void> {
  const query = new URLSearchParams(location.search)
  const [bootstrapPeers, url] = [query.get('peers')?.split(','), query.get('url')?.split(',')]
  const client = newClient({
    appName: 'anchat',
    ...(bootstrapPeers && { bootstrapPeers }),
    ...(url && { url }),
    onStatus: (status) => session?.showStatus(status),
  })
  welcome.hidden = true
  chat.hidden = false
  older.hidden = true
  state.textContent = 'Connecting…'
  shown = ''
  const recorder = new Recorder(client, wallet)
  void recorder.read().then((read) => session === undefined && drawRead(read))

  // These replace what was read before, all at once.
  const early: Line[] = []
  const onLine = (line: Line): void => {
    if (session === undefined) return void early.push(line)
    add(line)
    recorder.add(line, session)
  }
  const onChange = (): void => {
    if (session !== undefined) recorder.forgetLeftRooms(session)
    draw()
  }
  const opened = new Session({ client, wallet, nick, onLine, onChange, showsOld: 'all' })
  await connect(opened)
  session = opened
  window.addEventListener('pagehide', () => void opened.stop())
  recorder.start(opened)
  state.textContent = ''
  lines.clear()
  shown = undefined
  for (const line of early) onLine(line)
  draw()

  if (opened.current === undefined) {
    say(`Hello ${opened.nick}. These are the rooms:`)
    await opened.type('/list')
    say('/join ROOM enters one, /create ROOM makes one.')
  }
  input.focus()
}

/** Tries until the network is there. */
async function connect(opened: Session): Promise<void> {
  for (;;) {
    try {
      return await opened.start()
    } catch (error) {
      if (!(error instanceof DebrosError) || !error.retryable) throw error
      state.textContent = `Connecting… ${errorText(error)}`
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS))
    }
  }
}

function say(text: string, kind: Line['kind'] = 'notice'): void {
  add({ kind, room: undefined, text, timeMs: Date.now() })
}

function fail(error: unknown): void {
  state.textContent = ''
  say(errorText(error), 'error')
}

// Only pages that came over https, or from this machine, can have one.
navigator.serviceWorker?.register('offline.js').catch(console.warn)

const stored = localStorage.getItem(WALLET)
if (stored === null) {
  welcome.hidden = false
  find<HTMLInputElement>('[name=nick]').focus()
  const entry = find<HTMLFormElement>('#welcome form')
  entry.onsubmit = async (event) => {
    event.preventDefault()
    const data = new FormData(entry)
    const file = data.get('file')
    try {
      const wallet = file instanceof File && file.size > 0 ? walletFromFile(await file.text()) : newWallet()
      localStorage.setItem(WALLET, walletToFile(wallet))
      await start(wallet, String(data.get('nick'))).catch(fail)
    } catch (error) {
      find('[role=alert]').textContent = errorText(error)
    }
  }
} else {
  start(walletFromFile(stored), undefined).catch(fail)
}
