/**
 * The members of a room, and who may change them. Everybody applies the same changes in the same order, so all agree
 * without asking a server.
 */
import { fromBase64, utf8 } from './bytes.ts'
import { isAddress, isSignedBy, type Wallet } from './wallet.ts'

export const MEMBERS_MAX = 200

export interface Member {
  readonly address: string
  /** The number of the change that added the member. */
  readonly since: number
}

export interface Membership {
  /** Not encrypted: nodes can read it, like the room's name. */
  readonly description: string
  /** Anybody may join, except for removed people. Otherwise an invitation is required. */
  readonly isOpen: boolean
  /** In the order in which they joined. The first one may remove others. */
  readonly members: readonly Member[]
  /** Only the first member can invite them again. */
  readonly removed: readonly string[]
}

export type Change =
  /** `with`: members besides the author. */
  | {
      readonly type: 'create'
      readonly description: string
      readonly isOpen: boolean
      readonly with: readonly string[]
    }
  /** A device of the author enters. If the author is not a member yet, it becomes one. */
  | { readonly type: 'enter' }
  | { readonly type: 'invite'; readonly address: string }
  /** `goodbye`: the signature of a member who wants to leave. With it, any member may remove them. */
  | { readonly type: 'remove'; readonly address: string; readonly goodbye?: string }

export interface ChangeInit {
  readonly room: string
  readonly number: number
  readonly author: string
  readonly change: Change
}

/** Undefined if the author may not make this change. */
export function membershipAfter(
  before: Membership | undefined,
  { room, number, author, change }: ChangeInit,
): Membership | undefined {
  if (before === undefined) {
    if (change.type !== 'create' || number !== 0) return undefined
    const addresses = [...new Set([author, ...change.with])]
    if (addresses.length > MEMBERS_MAX || !addresses.every(isAddress)) return undefined
    const members = addresses.map((address) => ({ address, since: 0 }))
    return { description: change.description, isOpen: change.isOpen, members, removed: [] }
  }
  const { members, removed, isOpen } = before
  const isMember = isIn(before, author)
  const isFirst = members[0]?.address === author
  switch (change.type) {
    case 'create':
      return undefined
    case 'enter':
      if (isMember) return before
      return isOpen && !removed.includes(author) ? added(before, author, number) : undefined
    case 'invite': {
      const { address } = change
      if (!isMember || isIn(before, address) || !isAddress(address)) return undefined
      return removed.includes(address) && !isFirst ? undefined : added(before, address, number)
    }
    case 'remove': {
      const { address, goodbye } = change
      const member = members.find((one) => one.address === address)
      if (!isMember || member === undefined || address === author) return undefined
      const rest = { ...before, members: members.filter((one) => one !== member) }
      if (goodbye !== undefined) return isGoodbye(room, member, goodbye) ? rest : undefined
      return isFirst ? { ...rest, removed: [...removed, address] } : undefined
    }
  }
}

/** Explains why {@link membershipAfter} rejects a change. */
export function whyNot(before: Membership, { room, author, change }: ChangeInit): string {
  const full = `a room has up to ${MEMBERS_MAX} members`
  if (change.type === 'invite' || change.type === 'remove') {
    const isMember = isIn(before, change.address)
    if (change.type === 'invite' && isMember) return 'they are in this room already'
    if (change.type === 'invite' && before.members.length >= MEMBERS_MAX) return full
    if (change.type === 'remove' && !isMember) return 'they are not in this room'
    if (change.address === author) return 'use /leave for that'
    return 'only the member who has been in the room longest can do this'
  }
  if (room.startsWith('@')) return 'you have left this chat; it opens again when they write to you'
  if (before.removed.includes(author)) return `you were removed from "${room}"`
  return before.isOpen ? full : `"${room}" is by invitation, and you have none`
}

export function isIn({ members }: Membership, address: string): boolean {
  return members.some((member) => member.address === address)
}

function added(before: Membership, address: string, since: number): Membership | undefined {
  if (before.members.length >= MEMBERS_MAX) return undefined
  return {
    ...before,
    members: [...before.members, { address, since }],
    removed: before.removed.filter((one) => one !== address),
  }
}

const GOODBYE = 'goodbye'

/** Only valid for the current stay, so nobody can use it again after the member has come back. */
export function goodbyeOf(room: string, { since }: Member, wallet: Wallet): Uint8Array {
  return wallet.sign(GOODBYE, utf8(`${room} ${since}`))
}

export function isGoodbye(room: string, { address, since }: Member, goodbye: string): boolean {
  try {
    const signature = fromBase64(goodbye)
    return isSignedBy(address, { purpose: GOODBYE, bytes: utf8(`${room} ${since}`), signature })
  } catch {
    return false
  }
}
