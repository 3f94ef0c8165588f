/** The chat as a web page: a client of the cluster like any other, over a WebSocket. */
import { newClient } from 'debros/client'
import { isCommand } from '../core/commands.ts'
import { errorText } from '../core/errors.ts'
import { persist } from '../core/retry.ts'
import { Session } from '../core/session.ts'
import { getWallet, offerAccount } from './account.ts'
import { find } from './dom.ts'
import { Recorder } from './recorder.ts'
import { browserStore } from './storage.ts'
import { draw } from './view.ts'

const RETRY_MS = 2_000

const form = find<HTMLFormElement>('#input')
const input = find<HTMLTextAreaElement>('textarea')

function listen(session: Session): void {
  /** What was typed in each room, for the arrow keys. */
  const typed = new Map<string, string[]>()
  input.oninput = () => {
    session.current.draft = input.value
  }
  form.onsubmit = async (event) => {
    event.preventDefault()
    const [chat, text] = [session.current, input.value]
    if (text.trim() === '') return
    chat.draft = ''
    const outcome = session.submit(text)
    if (outcome === undefined) chat.draft = text
    typed.set(chat.name, [...(typed.get(chat.name) ?? []).filter((one) => one !== text), text])
    draw(session)
    // Otherwise the next message would be appended to it, and could become a public description.
    if (outcome === undefined && isCommand(text)) input.select()
    find('section').scrollTop = find('section').scrollHeight
    if ((await outcome) !== 'quit') return
    await session.stop()
    location.reload()
  }
  input.onkeydown = (event) => {
    // Safari reports the Enter that ends a composition only by this code.
    if (event.isComposing || event.keyCode === 229 || event.altKey) return
    if (event.key === 'Enter' && !event.shiftKey) {
      event.preventDefault()
      form.requestSubmit()
    }
    const step = { ArrowUp: -1, ArrowDown: 1 }[event.key]
    const earlier = typed.get(session.current.name) ?? []
    const at = input.value === '' ? earlier.length : earlier.indexOf(input.value)
    if (step === undefined || at === -1) return
    event.preventDefault()
    session.current.draft = earlier[Math.max(0, at + step)] ?? ''
    draw(session)
  }
  // All typing goes into the message. Alt and an arrow key switch rooms.
  document.onkeydown = (event) => {
    if (find<HTMLDialogElement>('#account').open) return
    const step = event.altKey ? { ArrowUp: -1, ArrowDown: 1 }[event.key] : undefined
    if (step !== undefined) {
      const { rooms, current } = session
      const next = rooms.at((rooms.indexOf(current) + step) % rooms.length)
      if (next !== undefined) session.select(next)
      event.preventDefault()
    } else if (event.key.length === 1 && !event.ctrlKey && !event.metaKey && !event.altKey) {
      if (!(event.target instanceof HTMLButtonElement)) input.focus()
    }
  }
  find('#older').onclick = () => {
    const chat = session.current
    chat.older().catch((error: unknown) => chat.say(errorText(error), 'error'))
  }
  addEventListener('storage', () => session.reload())
}

async function main(): Promise<void> {
  const { wallet, nick } = await getWallet()
  const query = new URLSearchParams(location.search)
  const [peers, url] = ['peers', 'url'].map((name) => query.get(name)?.split(','))
  const client = newClient({
    appName: 'anchat',
    ...(peers && { bootstrapPeers: peers }),
    ...(url && { url }),
    onStatus: (status) => session.showStatus(status),
  })
  const recorder = new Recorder(client, wallet)
  let isDue = false
  const session: Session = new Session({
    client,
    wallet,
    nick,
    display: 'page',
    store: browserStore(wallet.address),
    onLine: (line) => recorder.add(line),
    // A microtask runs before the next key or click, so the user never acts on an outdated page.
    onChange: () => {
      if (isDue) return
      isDue = true
      queueMicrotask(() => {
        isDue = false
        recorder.forgetLeftRooms(session)
        draw(session)
      })
    },
  })
  find('#chat').hidden = false
  listen(session)
  offerAccount(session, wallet, () => recorder.remove())
  draw(session)
  input.focus()
  void recorder.recall(session)

  try {
    const { signal } = new AbortController()
    await persist(() => session.start(), { signal, pauseMs: RETRY_MS, totalMs: Number.POSITIVE_INFINITY })
  } catch (error) {
    return session.current.say(`${errorText(error)}. Reload the page to try again.`, 'error')
  }
  recorder.start(session)
  const chat = session.current
  if (chat.name !== '') return
  chat.say(`Hello ${session.nick}. These are the rooms:`)
  await session.type('/list')
  chat.say('/join ROOM enters one, /create ROOM makes one.')
}

// Only pages that came over https, or from this machine, can have one.
navigator.serviceWorker?.register('offline.js').catch(console.warn)

main().catch((error: unknown) => {
  find('#failure').textContent = `Anchat cannot start: ${errorText(error)}`
})
