/**
 * Origins of web pages, and of apps and extensions made of pages, as settings name them: `https://app.example.org`,
 * `capacitor://localhost`, `chrome-extension://…`. `https://*.example.org` stands for all subdomains, and
 * `http://localhost:*` for any port.
 */
interface Origin {
  readonly scheme: string
  readonly host: string
  /** Empty: the default one. */
  readonly port: string
  readonly subdomains: boolean
}

const FORM = /^([a-z][a-z0-9+.-]*):\/\/(\*\.)?(\[[0-9a-f:.]+\]|[^\s/?#@:*[\]\\%]+)(?::(\d{1,5}|\*))?$/i
const DEFAULT_PORTS: Readonly<Record<string, string>> = { http: '80', https: '443' }

/** Normalizes host and port as browsers send them: in lower case and ASCII, without a default port. */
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
  /** `*` is on the list. */
  readonly isOpen: boolean
  readonly #listed: readonly Origin[]

  /** Ignores text that {@link isOriginPattern} rejects. */
  constructor(listed: readonly string[]) {
    this.isOpen = listed.includes('*')
    this.#listed = listed.map(parse).filter((origin) => origin !== undefined)
  }

  /** Whether the list names this origin, other than by `*`. */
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

/** Whether the headers show that a proxy has forwarded the request. Its sender may then be anywhere. */
export function isProxied(headers: Readonly<Record<string, unknown>>): boolean {
  return Object.keys(headers).some((name) => HEADER.test(name) && headers[name] !== undefined)
}
