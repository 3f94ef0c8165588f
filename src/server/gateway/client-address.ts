/** Determines a caller's IP address, even behind proxies. */
import type { IncomingHttpHeaders } from 'node:http'
import { isIP } from 'node:net'
import { isProxied } from '../../base/index.ts'
import { inNetworks } from '../networks.ts'

interface CallerPlace {
  /** The IP address of the caller or, if that is unknown, of the proxy closest to it. For limits and logs. */
  readonly ip: string
  /** Whether the request came through a proxy. Its caller then never counts as local, whatever its address. */
  readonly isProxied: boolean
}

export class ClientAddresses {
  readonly #isTrusted: (address: string) => boolean

  constructor(proxies: readonly string[]) {
    this.#isTrusted = inNetworks(proxies)
  }

  /**
   * Finds the caller's IP address. Each proxy appends the address from which it received the request, so the caller is
   * the last address that is not a trusted proxy. Earlier addresses can be spoofed.
   */
  find(peer: string, headers: IncomingHttpHeaders): CallerPlace {
    let ip = plain(peer)
    if (!this.#isTrusted(ip)) return { ip, isProxied: isProxied(headers) }
    for (const text of forwardedFor(headers).toReversed()) {
      const next = readAddress(text)
      if (next === undefined) break
      ip = next
      if (!this.#isTrusted(ip)) break
    }
    return { ip, isProxied: true }
  }
}

function forwardedFor(headers: IncomingHttpHeaders): readonly string[] {
  const { forwarded, 'x-forwarded-for': list, 'x-real-ip': single } = headers
  if (list === undefined && forwarded !== undefined) return forwarded.split(',').map(forIn)
  return String(list ?? single ?? '').split(',')
}

/**
 * Returns the `for` parameter of one element of the `Forwarded` header (RFC 7239), or '' if it has none. Also returns
 * '' for a malformed element: the header is split at every comma, so the element may be part of a quoted string that
 * the HTTP client forged.
 */
function forIn(element: string): string {
  const pairs = element.split(';').map((pair) => {
    const [, name = '', quoted, token = ''] = /^\s*([\w-]+)=(?:"([^"\\]*)"|([^\s"\\]*))\s*$/.exec(pair) ?? []
    return { name: name.toLowerCase(), value: quoted ?? token }
  })
  if (pairs.some(({ name }) => name === '')) return ''
  return pairs.find(({ name }) => name === 'for')?.value ?? ''
}

/**
 * Extracts the IP address, allowing a port and bracketed IPv6. Returns undefined for `unknown`, obfuscated identifiers
 * and anything else.
 */
function readAddress(text: string): string | undefined {
  const [, inBrackets, beforePort] = /^(?:\[([^\]]+)\]|([\d.]+))(?::[\w.-]+)?$/.exec(text.trim()) ?? []
  const address = plain(inBrackets ?? beforePort ?? text.trim())
  return isIP(address) === 0 ? undefined : address
}

/** Strips the IPv6 zone id, and the `::ffff:` prefix with which dual-stack listeners report IPv4 addresses. */
function plain(address: string): string {
  return address.replace(/%.*$/, '').replace(/^::ffff:(?=\d+\.)/i, '')
}
