import type { IncomingHttpHeaders } from 'node:http'
import { isIP } from 'node:net'
import { hostname } from 'node:os'
import { HttpError } from './reply.ts'

/**
 * CSRF protection: rejects browser requests unless their origin is allowed. The API may be used without a password, and
 * a plain-text POST needs no preflight, so any web page could otherwise write to a database on its visitor's machine.
 * Same-origin requests are not exempt: this API serves no pages, so they indicate DNS rebinding. Non-browser clients
 * send no Origin, and pass.
 */
export function checkOrigin({ origin }: IncomingHttpHeaders, allowOrigin: string | undefined): void {
  if (origin === undefined || allowOrigin === '*' || origin === allowOrigin) return
  throw new HttpError(403, 'requests from web pages of this origin are refused; see http.allow_origin')
}

interface KnownHosts {
  /** The address that the server listens on. */
  readonly bound: string
  /** The server's advertised `host:port`. */
  readonly advertised: string
  readonly allowOrigin: string | undefined
}

/**
 * DNS rebinding protection. After rebinding, a malicious page is same-origin with this server, so its GETs carry no
 * Origin header. They are recognized by an unknown Host together with Accept-Language, which only browsers send.
 *
 * A server that requires a password does not need this check, because a browser would not send the password to the
 * attacker's host name. A server that listens on the network skips the check, because it cannot know all the host names
 * by which clients may reach it.
 */
export function checkHost(headers: IncomingHttpHeaders, known: KnownHosts): void {
  const { bound, advertised, allowOrigin } = known
  if (headers['accept-language'] === undefined || headers.host === undefined || allowOrigin === '*') return
  if (!/^(?:127\.|::1$|::ffff:127\.)/i.test(bound)) return
  const name = hostOf(headers.host)
  const names = [
    hostOf(advertised),
    hostOf(allowOrigin?.replace(/^.*:\/\//, '') ?? ''),
    hostname().toLowerCase(),
  ]
  if (isIP(name) !== 0 || /^(?:.*\.)?localhost$/.test(name) || names.includes(name)) return
  throw new HttpError(403, 'browser requests to this host name are refused; see http.allow_origin')
}

/** Returns the host of `host:port`, without port, brackets and trailing dot. */
export function hostOf(host: string): string {
  const [, inBrackets, plain = ''] = /^(?:\[(.*)\]|([^:]*))(?::\d*)?$/.exec(host.trim()) ?? []
  return (inBrackets ?? plain).toLowerCase().replace(/\.$/, '')
}
