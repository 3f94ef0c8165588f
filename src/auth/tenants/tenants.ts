/** Tells services whose fair share a request uses, and which limits apply to it. */
import { ownerName, type Principal } from '../../api/access/index.ts'
import type { LimitName, NamespaceLimits } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import type { LoginRights } from '../users/login-rights.ts'
import { Usage } from './usage.ts'

/** The share of all namespaces that wallets have claimed by logging in. No namespace can have this name. */
export const WALLETS_SHARE = '_wallets'

export interface Tenant {
  readonly namespace: string
  /** The namespace, or {@link WALLETS_SHARE}. */
  readonly share: string
  /** Unique within the share. Empty for the node itself, and for anonymous callers. */
  readonly caller: string
  /** Whether row-level security applies to the request. */
  readonly isRestricted: boolean
  /** Includes the limits for callers only if the caller is restricted. */
  readonly limits: NamespaceLimits
}

export class Tenants {
  readonly usage = new Usage()
  readonly #logins: Pick<LoginRights, 'claimIn'>

  constructor(logins: Pick<LoginRights, 'claimIn'>) {
    this.#logins = logins
  }

  /** Synchronous and cheap, because every request needs it. */
  of(principal: Principal, namespace: string, isRestricted = false): Tenant {
    const share = this.#logins.claimIn(namespace) === undefined ? namespace : WALLETS_SHARE
    return { namespace, share, caller: ownerName(principal) ?? '', isRestricted, limits: {} }
  }

  /** Counts the rejection. The error names the limit, and who can raise it. */
  exceeded({ namespace, limits }: Tenant, name: LimitName): DebrosError {
    this.usage.add(namespace, 'rejections')
    return new DebrosError('LIMIT_EXCEEDED', `the limit ${name} of ${limits[name]} was exceeded`)
  }
}
