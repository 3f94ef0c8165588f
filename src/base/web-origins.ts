/**
 * Origin patterns in settings, for web pages, web-based apps and browser extensions: `https://app.example.org`,
 * `capacitor://localhost`, `chrome-extension://…`. `https://*.example.org` matches all subdomains, and
 * `http://localhost:*` any port.
 */
interface Origin {
  readonly scheme: string
  readonly host: string
  /** Empty for the scheme's default port. */
  readonly port: string
  readonly subdomains: boolean
}

const FORM = /^([a-z][a-z0-9+.-]*):\/\/(\*\.)?(\[[0-9a-f:.]+\]|[^\s/?#@:*[\]\\%]+)(?::(\d{1,5}|\*))?$/i
const DEFAULT_PORTS: Readonly<Record<string, string>> = { http: '80', https: '443' }

/** Parses an origin, normalized as browsers send it: lower case, ASCII, and without a default port. */
function parse(text: string): Origin | undefined {
  const [, scheme = '', wildcard, name = '', port = ''] = FORM.exec(text.toLowerCase()) ?? []
  if (!URL.canParse(`http://${name}`)) return undefined
  return {
    scheme,
    host: scheme in DEFAULT_PORTS ? new URL(`http://${name}`).hostname : name,
    port: port === DEFAULT_PORTS[scheme] ? '' : port,
    subdomains: wildcard !== undefined,
  }
}

export function isOriginPattern(text: string): boolean {
  return parse(text) !== undefined
}

/** The origin as browsers send it. Undefined if `text` is invalid or has a wildcard. */
export function singleOrigin(text: string): string | undefined {
  const origin = parse(text)
  if (origin === undefined || origin.subdomains || origin.port === '*') return undefined
  return `${origin.scheme}://${origin.host}${origin.port && `:${origin.port}`}`
}

export class OriginList {
  /** Whether the list contains `*`, which allows every origin. */
  readonly isOpen: boolean
  readonly #listed: readonly Origin[]

  /** Ignores entries that {@link isOriginPattern} rejects. */
  constructor(listed: readonly string[]) {
    this.isOpen = listed.includes('*')
    this.#listed = listed.map(parse).filter((origin) => origin !== undefined)
  }

  /** Whether the origin matches a list entry other than the catch-all `*`. */
  names(text: string): boolean {
    const origin = parse(text)
    if (origin === undefined) return false
    return this.#listed.some(({ scheme, host, port, subdomains }) => {
      const isHost = subdomains ? origin.host.endsWith(`.${host}`) : origin.host === host
      return isHost && origin.scheme === scheme && (port === '*' || origin.port === port)
    })
  }
}

const HEADER = /^(?:forwarded|via|x-real-ip|x-client-ip|x-forwarded-.+)$/

/** Whether the headers show that a proxy forwarded the request, in which case the real client could be anywhere. */
export function isProxied(headers: Readonly<Record<string, unknown>>): boolean {
  return Object.keys(headers).some((name) => HEADER.test(name) && headers[name] !== undefined)
}
