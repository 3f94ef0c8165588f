/** Decides whether callers without a credential are admitted. */
import { isIPv4 } from 'node:net'
import type { Decision } from './rights.ts'
import type { Authorizer, Permission } from './users.ts'

/** The permissions in the credentials file that give access to a namespace's data. */
const DATA_PERMISSIONS: readonly Permission[] = ['query', 'execute']

/** Address prefixes that mark a caller as untrusted, even on the loopback interface. */
const PAGE = 'page@'
const PROXIED = 'proxied@'

/**
 * Marks an address as that of a web page, for {@link admitStranger} and rate limits. A page is untrusted even on this
 * machine, because anybody may have written it.
 */
export function pageAddress(address: string): string {
  return PAGE + address
}

/** Marks the address of a caller behind a proxy. The address may be the proxy's own, or spoofed by the caller. */
export function proxiedAddress(address: string): string {
  return PROXIED + address
}

export function isProxiedAddress(address: string): boolean {
  return address.startsWith(PROXIED)
}

/** Strips the prefix added by `pageAddress` or `proxiedAddress`. */
export function withoutPrefix(address: string): string {
  return address.slice(address.indexOf('@') + 1)
}

/**
 * Decides whether to admit an unauthenticated caller from this IP address. With a credentials file, such callers get
 * the permissions that the file gives to everybody. Without one, processes on this machine may do everything, and other
 * callers are denied. Untrusted web pages are always denied.
 */
export function admitStranger(address: string, authorizer: Authorizer): Decision {
  if (address.startsWith(PAGE)) {
    return {
      allowed: false,
      reason: 'web pages need an API key, unless node.trusted_origins has their origin',
    }
  }
  if (authorizer.enabled) {
    if (DATA_PERMISSIONS.some((permission) => authorizer.allows(undefined, permission)))
      return { allowed: true }
    return { allowed: false, reason: 'present an API key, or a user name and password' }
  }
  if (isLoopback(address)) return { allowed: true }
  const who = address.startsWith(PROXIED) ? 'callers behind a proxy' : 'callers on other machines'
  const reason = `${who} need an API key; to make one, run "debros key issue" on the machine of a node`
  return { allowed: false, reason }
}

/** Whether this is a loopback address, including the IPv4-mapped IPv6 form. False if it is not an IP address. */
export function isLoopback(address: string): boolean {
  const plain = address.toLowerCase().replace(/^::ffff:(?=\d+\.)/, '')
  return plain === '::1' || (isIPv4(plain) && plain.startsWith('127.'))
}
