/** What a user interface shows. */
import { type Names, type Person, textOf } from './names.ts'
import { type Item, NICK_LENGTH_MAX } from './room.ts'
import { harmless, harmlessLine } from './text.ts'

export interface Line {
  readonly kind: 'message' | 'action' | 'event' | 'notice' | 'error' | 'divider'
  /** The room in which it happened. Undefined if it is not about a room. */
  readonly room: string | undefined
  /** Where in the room. Undefined for notices of this program. */
  readonly place?: Item['place']
  readonly from?: Person
  readonly text: string
  readonly timeMs: number
}

/** Undefined if there is nothing to show. `self` is the reader's address. */
export function lineOf(room: string, item: Item, names: Names, self: string): Line | undefined {
  const { type, place, author, address, timeMs, body } = item
  names.learn(author, body.nick, timeMs)
  const line = { room, place, from: names.person(author, body.nick || undefined), timeMs }
  const event = (text: string): Line => ({ ...line, kind: 'event', text })
  if (type === 'message') {
    if (body.kind === 'goodbye') return event('left')
    if (body.kind !== 'nick')
      return { ...line, kind: body.kind === 'action' ? 'action' : 'message', text: harmless(body.text) }
    return event(
      body.text === body.nick
        ? 'has a new name'
        : `changed their name from ${harmlessLine(body.text).slice(0, NICK_LENGTH_MAX)}`,
    )
  }
  const whom = address === self ? 'you' : textOf(names.person(address))
  if (type === 'left') return event(`removed ${whom} from this room`)
  if (body.kind === 'change' && body.text === 'create')
    return room.startsWith('@') ? undefined : event('made this room')
  return event(author === address ? 'joined' : `invited ${whom}`)
}
