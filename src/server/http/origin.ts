import type { IncomingHttpHeaders } from 'node:http'
import { isIP } from 'node:net'
import { hostname } from 'node:os'
import { HttpError } from './reply.ts'

/**
 * CSRF protection: rejects browser requests unless their origin is allowed. The API may be used without a password, and
 * a plain-text POST needs no preflight. So without this check, any web page could write to a database on its visitor's
 * machine. A page may even appear to be served from here (DNS rebinding), but this server has no pages. Programs other
 * than browsers send no Origin.
 */
export function checkOrigin({ origin }: IncomingHttpHeaders, allowOrigin: string | undefined): void {
  if (origin === undefined || allowOrigin === '*' || origin === allowOrigin) return
  throw new HttpError(403, 'requests from web pages of this origin are refused; see http.allow_origin')
}

interface KnownHosts {
  /** The address that the server listens on. */
  readonly bound: string
  /** `host:port` */
  readonly advertised: string
  readonly allowOrigin: string | undefined
}

/**
 * DNS rebinding protection. A rebound page has this server's origin, so its GETs carry no Origin header. They do carry
 * its Host, and Accept-Language, which only browsers send. Only needed without passwords, because a browser does not
 * send a password to another host. Skipped if the server listens on the network, where its valid host names are
 * unknown.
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
