/**
 * Handles the rights that a caller gets merely by logging in. Anybody can create a wallet and log in, so these rights
 * are suspended once the namespace is protected by row-level security or a login provider.
 */

import {
  type ForwardedPerson,
  isVisitor,
  ownerName,
  type Policy,
  type Principal,
  rowCallerOf,
} from '../../api/access/index.ts'
import type { CheckupFindings, SqlRequest } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import { RULES_TABLE } from '../../sql/index.ts'
import { type RowCaller, VISITOR } from '../../sql/portable/index.ts'
import { EVERY_WALLET, type Grant, type KeyRing } from '../keys/key-ring.ts'
import type { EndUsers } from '../oidc/end-users.ts'
import type { RuledNamespaces } from '../ruled-namespaces.ts'
import { GATEWAY_RESERVATION, LOGIN_CLAIM } from '../statements.ts'

const WALLET = 'wallet:'

interface LoginRightsComponents {
  readonly ring: KeyRing
  readonly ruled: RuledNamespaces
  readonly endUsers: Pick<EndUsers, 'serves' | 'rightsOf'>
}

export class LoginRights {
  readonly #components: LoginRightsComponents

  constructor(components: LoginRightsComponents) {
    this.#components = components
  }

  /**
   * The grant which records that the owner claimed this namespace by logging in. Undefined if there was no such claim,
   * or an administrator has since confirmed the claim.
   */
  claimIn(namespace: string): Grant | undefined {
    const claim = this.#components.ring.grantTo(namespace, LOGIN_CLAIM)
    return claim?.isByLogin ? claim : undefined
  }

  hasOwnerOrGrants(namespace: string): boolean {
    const { ring } = this.#components
    return ring.owner(namespace) !== undefined || ring.grants(namespace).size > 0
  }

  /** Whether a login could claim the namespace if it held no data. */
  isFree(namespace: string): boolean {
    const { ring } = this.#components
    const isReserved = [LOGIN_CLAIM, GATEWAY_RESERVATION].some((name) => ring.grantTo(namespace, name))
    return !isReserved && !this.hasOwnerOrGrants(namespace) && ring.in(namespace).length === 0
  }

  /** The wallet that owns the namespace only because it logged in first. */
  claimantOf(namespace: string): string | undefined {
    return this.claimIn(namespace) && this.#components.ring.owner(namespace)?.slice(WALLET.length)
  }

  /** The namespaces that a login has opened to every wallet, without an owner or an administrator deciding so. */
  get opened(): string[] {
    return [...this.#components.ring.namespaces].filter((namespace) => this.#isOpened(namespace))
  }

  /** Whether the wallet's rights come from such an opening, which nobody meant as a grant to strangers. */
  hasOnlyOpened(wallet: string, namespace: string): boolean {
    return this.#isOpened(namespace) && this.#components.ring.grantTo(namespace, wallet) === undefined
  }

  #isOpened(namespace: string): boolean {
    const { ring } = this.#components
    const all = ring.grantTo(namespace, EVERY_WALLET)
    const isClaimed = ring.owner(namespace)?.startsWith(WALLET) === true
    return all?.isByLogin === true && all.rights.length > 0 && !isClaimed
  }

  /** Whether this wallet became the namespace's owner by logging in, and no administrator has confirmed that claim yet. */
  isClaimant(wallet: string, namespace: string): boolean {
    return this.#components.ring.owner(namespace) === WALLET + wallet && this.claimIn(namespace) !== undefined
  }

  /**
   * Whether the caller got its rights merely by logging in. If so, any rights that it delegates count as login rights
   * too.
   */
  isByLogin(principal: Principal, namespace: string): boolean {
    const { ring } = this.#components
    if (principal.kind === 'key') return ring.get(principal.id)?.isByLogin === true
    if (principal.kind === 'wallet' && this.isClaimant(principal.wallet, namespace)) return true
    return this.#grantOf(principal, namespace)?.isByLogin === true
  }

  /**
   * Returns the identity of a wallet or end user that has only the rights that anybody gets by logging in, and is
   * therefore untrusted. Undefined for all other callers.
   */
  publicCaller(principal: Principal, namespace: string): RowCaller | undefined {
    if (principal.kind !== 'wallet' && principal.kind !== 'person') return undefined
    const { ring } = this.#components
    const own = ring.grantTo(namespace, principal.kind === 'wallet' ? principal.wallet : principal.name)
    return own?.isByLogin === false || ring.owner(namespace) === ownerName(principal)
      ? undefined
      : rowCallerOf(principal)
  }

  policyFor(principal: Principal, namespace: string): Pick<Policy, 'owner' | 'granted' | 'isSuspended'> {
    const { ring, endUsers } = this.#components
    const owner = ring.owner(namespace)
    const grant = this.#grantOf(principal, namespace)
    if (this.isByLogin(principal, namespace) && this.#isSuspended(namespace)) {
      // An administrator's explicit grant still applies while the owner's login rights are suspended.
      if (grant?.isByLogin === false) return { owner: undefined, granted: grant.rights }
      const granted = owner === ownerName(principal) ? (['admin'] as const) : grant?.rights
      return { owner: undefined, granted, isSuspended: true }
    }
    if (grant !== undefined || principal.kind !== 'person' || isVisitor(principal))
      return { owner, granted: grant?.rights }
    // The grant to `*` gives end users only the right `rows`. Its other rights are ignored, because in earlier versions
    // a wallet could create that grant merely by logging in.
    const all = ring.grantTo(namespace, EVERY_WALLET)
    const hasRows = all?.isByLogin === false && all.rights.includes('rows')
    const usual = (principal as ForwardedPerson).providerRights ?? endUsers.rightsOf(principal.name)
    return { owner, granted: [...usual, ...(hasRows ? (['rows'] as const) : [])] }
  }

  #grantOf(principal: Principal, namespace: string): Grant | undefined {
    const { ring } = this.#components
    if (principal.kind === 'wallet') return ring.granted(namespace, principal.wallet)
    if (isVisitor(principal)) return ring.grantTo(namespace, VISITOR)
    return principal.kind === 'person' ? ring.grantedToEndUser(namespace, principal.name) : undefined
  }

  #isSuspended(namespace: string): boolean {
    const { endUsers, ruled } = this.#components
    return endUsers.serves(namespace) || ruled.has(namespace)
  }

  /**
   * Throws if a caller that got its rights merely by logging in sends a write that mentions the rules table. Such
   * callers are normally suspended once rules exist, but a lagging node may not know of the rules yet, and would let
   * the caller drop them. A substring search suffices, because SQL has no other way to spell a table's name.
   */
  checkWrite(principal: Principal, request: SqlRequest): void {
    if (request.mode === 'query' || request.caller || !this.isByLogin(principal, request.namespace)) return
    if (!request.statements.some(({ sql }) => sql.toLowerCase().includes(RULES_TABLE))) return
    const message = `rights that come from a login do not extend to ${RULES_TABLE}; an administrator can confirm an owner with "debros grant WALLET admin"`
    throw new DebrosError('NOT_AUTHORIZED', message)
  }

  /**
   * Lists the grants that an operator should review: suspended grants, and grants from older versions, which did not
   * record whether rights were obtained merely by logging in.
   */
  async findings(): Promise<Required<Pick<CheckupFindings, 'openToWallets' | 'claimedByWallets'>>> {
    const { ring, endUsers, ruled } = this.#components
    const [openToWallets, claimedByWallets]: [string[], string[]] = [[], []]
    for (const namespace of ring.namespaces) {
      const all = ring.grantTo(namespace, EVERY_WALLET)
      const isOpen = all?.isByLogin === false && (all.rights.includes('read') || all.rights.includes('write'))
      if (isOpen && (endUsers.serves(namespace) || (await ruled.ask(namespace).catch(() => false))))
        openToWallets.push(namespace)
      const owner = ring.owner(namespace)
      if (!owner?.startsWith(WALLET)) continue
      const wallet = owner.slice(WALLET.length)
      const isDoubtful =
        this.claimIn(namespace) === undefined
          ? endUsers.serves(namespace) && !ring.grantTo(namespace, wallet)?.rights.includes('admin')
          : this.#isSuspended(namespace)
      if (isDoubtful) claimedByWallets.push(`${namespace} ${wallet}`)
    }
    return { openToWallets, claimedByWallets }
  }
}
