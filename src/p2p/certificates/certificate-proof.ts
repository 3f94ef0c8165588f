/**
 * Proves a node's X.509 certificate to another node, on a connection that Noise has already encrypted and authenticated
 * by key. One stream of that connection carries a TLS handshake, which proves possession of the certificate's private
 * key, and verifies chain, dates and purpose. (Replacing Noise with TLS would force all members to switch at the same
 * time.)
 *
 * For channel binding, the handshake's ALPN protocol name contains the peer ids of both ends. Each end builds that name
 * from the ids it knows, and TLS signatures cover it. So a man in the middle cannot relay a handshake, whether from
 * another node or from an HTTPS server with the same certificate.
 */
import { once } from 'node:events'
import { Duplex } from 'node:stream'
import { connect, createServer, type PeerCertificate, type TLSSocket } from 'node:tls'
import type { Stream, StreamCloseEvent, StreamMessageEvent } from '@libp2p/interface'
import { hasErrorCode, toError } from '../../base/index.ts'
import type { TlsMaterial } from '../../base/system/index.ts'
import { CertificateVerdict, decodeFrame, FrameDecoder, framePrefix } from '../../wire/index.ts'

const CLOSE_TIMEOUT_MS = 1_000
const VERDICT_BYTES_MAX = 2_048
const REASON_CHARS_MAX = 500

interface ProofInit {
  readonly material: TlsMaterial
  /** Peer id of the end that has opened the stream. */
  readonly client: string
  /** Peer id of the end that has accepted the stream. */
  readonly server: string
}

/** Returns why the other end's certificate is not trusted. Undefined if it is. */
type Judge<Verdict> = (socket: TLSSocket) => Verdict

interface ClientProofInit extends ProofInit {
  readonly judge: Judge<string | undefined>
}

interface ServerProofInit extends ProofInit {
  readonly judge: Judge<Promise<string | undefined>>
  /** Whether to ask the client for a certificate. */
  readonly asks: boolean
  /** Called before the client learns that it is trusted. */
  readonly onTrusted: () => void
}

/** One end does not trust the other's certificate. */
export class DistrustError extends Error {
  /** Which side's certificate was rejected. */
  readonly whose: 'ours' | 'theirs'

  constructor(whose: 'ours' | 'theirs', reason: string) {
    super(reason)
    this.whose = whose
  }
}

/**
 * Runs the proof on the end that opened the stream. Resolves with the peer's certificate once both ends trust each
 * other.
 */
export async function proveAsClient(stream: Duplex, init: ClientProofInit): Promise<PeerCertificate> {
  const protocol = protocolOf(init)
  const socket = connect({
    ...init.material,
    minVersion: 'TLSv1.3',
    socket: stream,
    ALPNProtocols: [protocol],
    // The certificate is verified below instead, so that the peer learns why it is not trusted.
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  })
  const verdicts = new Verdicts(socket)
  // If the peer ends the stream during the handshake, only `verdicts.received` rejects, so race against it to avoid
  // hanging.
  await Promise.race([once(socket, 'secureConnect'), verdicts.received]).catch(explained)
  const certificate = socket.getPeerCertificate()
  const problem = bindingProblem(socket, protocol) ?? init.judge(socket)
  verdicts.send(problem)
  if (problem !== undefined) {
    // Before closing, wait for the peer's response, which shows that it has read why we rejected its certificate.
    await verdicts.received.catch(() => {})
    socket.end()
    throw new DistrustError('theirs', problem)
  }
  const refusal = await verdicts.received
  socket.end()
  if (refusal !== undefined) throw new DistrustError('ours', refusal)
  return certificate
}

/** Runs the proof on the end that accepted the stream. */
export async function proveAsServer(stream: Duplex, init: ServerProofInit): Promise<void> {
  const protocol = protocolOf(init)
  const server = createServer({
    ...init.material,
    minVersion: 'TLSv1.3',
    ALPNProtocols: [protocol],
    requestCert: init.asks,
    rejectUnauthorized: false,
  })
  const { socket, verdicts } = await new Promise<{ socket: TLSSocket; verdicts: Verdicts }>(
    (resolve, reject) => {
      server.once('secureConnection', (socket) => resolve({ socket, verdicts: new Verdicts(socket) }))
      server.once('tlsClientError', reject)
      // The server never listens. This event is the way to give it a connection that does not come from the network.
      server.emit('connection', stream)
    },
  ).catch(explained)
  const refusal = await verdicts.received
  const problem =
    refusal === undefined ? (bindingProblem(socket, protocol) ?? (await init.judge(socket))) : undefined
  const isTrusted = refusal === undefined && problem === undefined
  if (isTrusted) init.onTrusted()
  verdicts.send(problem)
  socket.end()
  if (isTrusted) return
  // The caller may close the connection after this, so wait until the other end has read the answer.
  await new Promise((resolve) => stream.once('close', resolve))
  throw refusal === undefined
    ? new DistrustError('theirs', problem ?? '')
    : new DistrustError('ours', refusal)
}

/** The ALPN protocol name. Takes about 115 of the 255 bytes allowed. */
function protocolOf({ client, server }: ProofInit): string {
  return `debros ${client} ${server}`
}

const OTHER_CONNECTION = 'it was proven for a connection between other nodes'

function bindingProblem(socket: TLSSocket, protocol: string): string | undefined {
  return socket.alpnProtocol === protocol ? undefined : OTHER_CONNECTION
}

/** Converts an ALPN mismatch, which OpenSSL reports on both sides, into a `DistrustError`. */
function explained(error: unknown): never {
  const isOther =
    hasErrorCode(error, 'ERR_SSL_NO_APPLICATION_PROTOCOL') ||
    hasErrorCode(error, 'ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL')
  throw isOther ? new DistrustError('theirs', OTHER_CONNECTION) : error
}

/** Each end's verdict about the other's certificate, exchanged within the TLS session. */
class Verdicts {
  /** Resolves with the peer's reason for rejecting our certificate, or with undefined if the peer trusts it. */
  readonly received: Promise<string | undefined>
  readonly #socket: TLSSocket

  constructor(socket: TLSSocket) {
    this.#socket = socket
    const { promise, resolve, reject } = Promise.withResolvers<string | undefined>()
    promise.catch(() => {})
    this.received = promise
    const decoder = new FrameDecoder({ frameBytesMax: VERDICT_BYTES_MAX })
    socket.on('data', (data: Buffer) => {
      try {
        decoder.push(data, (frame) => resolve(decodeVerdict(frame)))
      } catch (error) {
        reject(error)
        socket.destroy()
      }
    })
    socket.on('error', reject)
    socket.on('close', () => reject(new Error('the other side has ended the stream')))
  }

  send(problem: string | undefined): void {
    const reason = problem?.slice(0, REASON_CHARS_MAX) ?? ''
    const frame = CertificateVerdict.encode({ trusted: problem === undefined, reason })
    this.#socket.write(Buffer.concat([framePrefix(frame.length), frame]))
  }
}

function decodeVerdict(frame: Uint8Array): string | undefined {
  const { trusted, reason } = decodeFrame('verdict', () => CertificateVerdict.decode(frame))
  return trusted ? undefined : reason || 'it does not say why'
}

interface StreamDuplexInit {
  /** The most bytes that the other side may send. */
  readonly bytesMax: number
  /** The time limit for the whole exchange, from the first byte to the last. */
  readonly timeoutMs: number
}

/** Adapts a libp2p stream to Node's interface, for short exchanges. */
export class StreamDuplex extends Duplex {
  readonly #stream: Stream
  readonly #timer: NodeJS.Timeout
  #bytesLeft: number

  constructor(stream: Stream, { bytesMax, timeoutMs }: StreamDuplexInit) {
    super()
    this.#stream = stream
    this.#bytesLeft = bytesMax
    this.#timer = setTimeout(() => this.destroy(new Error(`not complete within ${timeoutMs} ms`)), timeoutMs)
    // Callers get errors through the TLS layer. Ignore any that occur after they have finished.
    this.on('error', () => {})
    stream.addEventListener('message', this.#onMessage)
    stream.addEventListener('end', this.#onEnd)
    stream.addEventListener('close', this.#onClose)
    // 'end' fires only once, possibly before the listener was added.
    if (stream.readableEnded) this.#onEnd()
  }

  /** No backpressure: data is pushed as it arrives, and `bytesMax` bounds how much can be buffered. */
  override _read(): void {}

  override _write(chunk: Uint8Array, _encoding: string, done: (error?: Error) => void): void {
    try {
      if (this.#stream.send(chunk)) done()
      else this.#stream.onDrain().then(() => done(), done)
    } catch (error) {
      done(toError(error))
    }
  }

  override _final(done: (error?: Error) => void): void {
    this.#close().then(() => done(), done)
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    clearTimeout(this.#timer)
    this.#stream.removeEventListener('message', this.#onMessage)
    this.#stream.removeEventListener('end', this.#onEnd)
    this.#stream.removeEventListener('close', this.#onClose)
    // If there is no error, close gracefully, so that the peer still receives what was sent.
    if (error === null) this.#close().catch((reason: unknown) => this.#stream.abort(toError(reason)))
    else this.#stream.abort(error)
    done(error)
  }

  async #close(): Promise<void> {
    await this.#stream.close({ signal: AbortSignal.timeout(CLOSE_TIMEOUT_MS) })
  }

  readonly #onMessage = ({ data }: StreamMessageEvent): void => {
    this.#bytesLeft -= data.byteLength
    if (this.#bytesLeft < 0) this.destroy(new Error('the other side sends too much'))
    else this.push(data.subarray())
  }

  readonly #onEnd = (): void => {
    this.push(null)
  }

  readonly #onClose = ({ error }: StreamCloseEvent): void => {
    this.destroy(error)
  }
}
