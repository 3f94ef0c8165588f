/** Names for display. Anybody can choose any name, so a part of the address is always shown next to it. */
import { ChatError } from './errors.ts'
import { NICK_LENGTH_MAX } from './room.ts'
import { harmlessLine } from './text.ts'
import { isAddress } from './wallet.ts'

const TAG_LENGTH = 6
/** How many people's names are remembered between sessions. */
const PINS_MAX = 500

export interface Person {
  readonly address: string
  /** Empty if the name is unknown, or already belonged to somebody else. */
  readonly name: string
  /** The beginning of the address. */
  readonly tag: string
}

export class Names {
  /** Each person's newest name. */
  readonly #nicks = new Map<string, { readonly name: string; readonly timeMs: number }>()
  /** Who has used a name, keyed by its appearance. The first person keeps it. */
  readonly #claims = new Map<string, Set<string>>()
  readonly #pins = new Map<string, string>()
  readonly #onPin: (address: string, name: string) => void

  /** `onPin` is called with each name to give to {@link restore} in later sessions. */
  constructor(onPin: (address: string, name: string) => void = () => {}) {
    this.#onPin = onPin
  }

  restore(pins: Readonly<Record<string, string>>): void {
    for (const [address, name] of Object.entries(pins)) {
      if (!this.#pins.has(address)) this.#pins.set(address, name)
      this.learn(address, name, 0)
    }
  }

  /** `timeMs` is when the person used the name. */
  learn(address: string, nick: string, timeMs = Date.now()): void {
    const name = plain(nick)
    if (name === '') return
    const key = looksOf(name)
    this.#claims.set(key, (this.#claims.get(key) ?? new Set<string>()).add(address))
    if (timeMs < (this.#nicks.get(address)?.timeMs ?? 0)) return
    this.#nicks.set(address, { name, timeMs })
    const hasRoom = this.#pins.has(address) || this.#pins.size < PINS_MAX
    if (!hasRoom || this.#pins.get(address) === name || this.person(address).name === '') return
    this.#pins.set(address, name)
    this.#onPin(address, name)
  }

  /** `nick` is a name that the person has used; by default, the newest. */
  person(address: string, nick = this.#nicks.get(address)?.name ?? ''): Person {
    const name = plain(nick)
    const [owner] = this.#claims.get(looksOf(name)) ?? []
    return { address, name: owner === address ? name : '', tag: address.slice(0, TAG_LENGTH) }
  }

  /** Finds a person by a name, an address or its beginning, or `NAME·TAG`. Throws unless that can only be one. */
  find(text: string, members: Iterable<string> = []): string {
    if (isAddress(text)) return text
    const [name = '', tag = ''] = text.replace(/^@/, '').split('·')
    const byName = [...(this.#claims.get(looksOf(name)) ?? [])].filter((address) => address.startsWith(tag))
    const byAddress = [...this.#nicks.keys(), ...members].filter(
      (one) => name.length >= 4 && one.startsWith(name),
    )
    const found = [...new Set([...byName, ...byAddress])]
    const [first] = found
    const quoted = `"${harmlessLine(text)}"`
    if (first === undefined)
      throw new ChatError('USER_UNKNOWN', `nobody called ${quoted} is known here; an address works, too`)
    // A name that is not remembered may have been somebody else's in the last session.
    if (found.length === 1 && (this.#pins.has(first) || tag !== '' || byName.length === 0)) return first
    const choices = found
      .slice(0, 5)
      .map((address, i) => (i === 0 && byName.length > 1 ? `${address} (had it first)` : address))
    throw new ChatError(
      'USER_AMBIGUOUS',
      `who is ${quoted}? Use the beginning of their address: ${choices.join(' or ')}`,
    )
  }

  get known(): readonly Person[] {
    return [...this.#nicks.keys()].map((address) => this.person(address))
  }
}

function plain(nick: string): string {
  return harmlessLine(nick).replace(/[\s·@#]/g, '')
}

/** The same for names that are easily confused. */
function looksOf(name: string): string {
  const letters = name.normalize('NFKD').replace(/\p{M}/gu, '').toLowerCase()
  return letters
    .replace(/[^\p{L}\p{N}]/gu, '')
    .replace(/[i1|]/g, 'l')
    .replaceAll('0', 'o')
}

export function textOf({ name, tag }: Person): string {
  return name === '' ? tag : `${name}·${tag}`
}

export function checkNick(text: string): string {
  const nick = text.trim().normalize('NFC')
  if (nick.length <= NICK_LENGTH_MAX && /^[\p{L}\p{N}][\p{L}\p{M}\p{N}_.-]*$/u.test(nick)) return nick
  throw new ChatError(
    'COMMAND_INVALID',
    `a name has up to ${NICK_LENGTH_MAX} letters, digits, - . and _, and no spaces`,
  )
}
