/** An ACME server in memory, on the monotonic clock. It checks no signatures, and takes a private key as the CSR. */
import { createPublicKey } from 'node:crypto'

export const DAY_MS = 86_400_000
export const trueTime = () => Date.UTC(2030, 0) + performance.now()

function der(tag: number, ...parts: (Buffer | string)[]) {
  const body = Buffer.concat(
    parts.map((part) => (typeof part === 'string' ? Buffer.from(part, 'hex') : part)),
  )
  const { length } = body
  const size = length < 128 ? [length] : length < 256 ? [0x81, length] : [0x82, length >> 8, length & 255]
  return Buffer.concat([Buffer.from([tag, ...size]), body])
}

function certificate(host: string, key: string, serial: number, lifetimeMs: number) {
  const sequence = (...parts: (Buffer | string)[]) => der(0x30, ...parts)
  const time = (ms: number) => der(0x18, Buffer.from(new Date(ms).toISOString().replace(/[-:T]|\.\d+/g, '')))
  const algorithm = sequence('06082a8648ce3d040302')
  const name = sequence(der(0x31, sequence('0603550403', der(0x0c, Buffer.from(host)))))
  const content = sequence(
    'a003020102',
    der(2, Buffer.from([0, 0x87, serial])),
    algorithm,
    name,
    sequence(time(trueTime()), time(trueTime() + lifetimeMs)),
    name,
    createPublicKey(key).export({ type: 'spki', format: 'der' }),
    der(0xa3, sequence(sequence('0603551d23', der(4, sequence(der(0x80, '010203')))))),
  )
  return `-----BEGIN CERTIFICATE-----\n${sequence(content, algorithm, '03020000').toString('base64')}\n-----END CERTIFICATE-----\n`
}

export class FakeCa {
  url: string
  lifetimeMs = 90 * DAY_MS
  validates = true
  /** Renewal windows by certificate id. Undefined if it offers none. */
  windows: Record<string, number[]> | undefined
  /** May return a response instead of the usual one. */
  intercept = (_resource: string, _payload): object | false => false
  orders = []
  issued = []

  constructor(name = 'ca') {
    this.url = `https://${name}.test/directory`
  }

  respond({ url, data }) {
    const [, resource, id] = new URL(url).pathname.split('/')
    const payload = data?.payload && JSON.parse(Buffer.from(data.payload, 'base64url').toString())
    const response = Object(this.intercept(resource, payload) || this.#usual(resource, id, payload))
    const headers = { date: new Date(trueTime()).toUTCString(), ...response.headers }
    return structuredClone({ status: 200, ...response, headers })
  }

  #usual(resource: string, id: string, payload) {
    const at = (path: string) => new URL(path, this.url).href
    const order = this.orders[id]
    switch (resource) {
      case 'directory':
        return {
          data: {
            newNonce: at('nonce'),
            newAccount: at('account'),
            newOrder: at('new'),
            renewalInfo: this.windows && at('info'),
          },
        }
      case 'account':
        return { headers: { location: at('account/own') } }
      case 'info': {
        const [start, end] = (this.windows[id] ?? []).map((ms) => new Date(ms).toISOString())
        return { data: { suggestedWindow: { start, end } }, headers: { 'retry-after': '600' } }
      }
      case 'new':
        return {
          headers: { location: at(`order/${this.orders.push({ ...payload, status: 'pending' }) - 1}`) },
        }
      case 'order':
        return {
          data: {
            ...order,
            authorizations: [at(`authz/${id}`)],
            finalize: at(`finalize/${id}`),
            certificate: at(`cert/${id}`),
          },
        }
      case 'authz': {
        const status = order.status === 'ready' ? 'valid' : order.status
        return {
          data: { status, challenges: [{ type: 'http-01', status, token: id, url: at(`challenge/${id}`) }] },
        }
      }
      case 'challenge':
        if (order.status === 'pending') order.status = this.validates ? 'ready' : 'invalid'
        return {}
      case 'finalize':
        if (order.status !== 'ready')
          return { status: 403, data: { type: 'urn:ietf:params:acme:error:orderNotReady' } }
        order.status = 'valid'
        order.cert = certificate(order.identifiers[0].value, payload.csr, this.issued.length, this.lifetimeMs)
        this.issued.push(trueTime())
        return { data: { status: 'processing' } }
      default:
        return { data: order?.cert }
    }
  }
}
