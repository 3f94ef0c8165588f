/**
 * Keeps out nodes without a trusted certificate. Two nodes share one connection, whoever dialed it. Each of them
 * verifies the other before it opens or accepts other streams there:
 *
 * ```
 *   this node                                  the other one
 *   opens a certificate stream --------------> proves its certificate
 *   verifies that, and the name in it
 *   proves its own, if it is asked ----------> verifies it as that of a client (verifyClient)
 * ```
 *
 * In rqlite, a node that accepts a connection verifies nothing by default. But as a member it also has to connect to
 * the other node, which is then verified.
 *
 * If verification fails, the connection is closed. So an untrusted peer has one attempt per connection.
 */
import { checkServerIdentity, type PeerCertificate, type TLSSocket } from 'node:tls'
import type { Connection, Stream } from '@libp2p/interface'
import { DebrosError, errorMessage, type Logger, toError } from '../../base/index.ts'
import { CertificateFiles, type CertificatePaths } from '../../base/system/index.ts'
import { PeerWarnings } from '../warnings.ts'
import { DistrustError, proveAsClient, proveAsServer, StreamDuplex } from './certificate-proof.ts'

export const CERTIFICATE_PROTOCOL = '/debros/certificate/1.0.0'

/** One stream is enough, because each end proves its certificate once per connection. */
export const CERTIFICATE_STREAM_LIMITS = Object.freeze({ streamsMax: 1 })

const PROOF_TIMEOUT_MS = 5_000
/** The size limit of a certificate proof, with room for the longest chain that OpenSSL accepts (100 KiB). */
const PROOF_BYTES_MAX = 128 * 1024

const AUTHORITY_UNKNOWN =
  'its authority is not known: give the certificate of that with -node-ca-cert (cluster.tls_ca_file)'

/** Explanations of certificate chain errors, by OpenSSL error code. */
const CHAIN_PROBLEMS: Readonly<Record<string, string>> = Object.freeze({
  DEPTH_ZERO_SELF_SIGNED_CERT:
    'it is self-signed: make it known with -node-ca-cert (cluster.tls_ca_file), or let an authority sign it',
  SELF_SIGNED_CERT_IN_CHAIN: AUTHORITY_UNKNOWN,
  UNABLE_TO_GET_ISSUER_CERT: AUTHORITY_UNKNOWN,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: AUTHORITY_UNKNOWN,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: AUTHORITY_UNKNOWN,
  CERT_HAS_EXPIRED: 'it has expired',
  CERT_NOT_YET_VALID: 'it is not valid yet',
  INVALID_PURPOSE: 'it was issued for another purpose',
})

/** The node's certificate settings. The PEM files are reloaded when they change, without closing open connections. */
export interface NodeCertificateInit extends CertificatePaths {
  /** Trust all nodes, even those without a certificate. `verifyClient` still applies. @default false */
  readonly noVerify?: boolean
  /** Require that certificates of connecting nodes are also valid for TLS clients. @default false */
  readonly verifyClient?: boolean
  /** The name that other nodes' certificates must be valid for. @default the host that was dialed */
  readonly verifyServerName?: string
  /** The common name that connecting nodes must have; implies `verifyClient`. @default any */
  readonly verifyCommonName?: string
}

export interface CertificateGuardInit extends NodeCertificateInit {
  /** How often to look for changed files. @default 10_000 */
  readonly pollMs?: number
}

interface CertificateGuardComponents {
  /** This node's identity. */
  readonly identity: { readonly peerId: string }
  readonly logger: Logger
}

interface Proof {
  /** Resolves with the reason why the peer's certificate is not trusted, or with undefined if it is. */
  readonly judged: Promise<string | undefined>
  /**
   * Resolves with the peer's certificate once both ends trust each other, or with undefined if the peer has none and
   * needs none.
   */
  readonly proven: Promise<PeerCertificate | undefined>
}

export class CertificateGuard {
  readonly #peerId: string
  readonly #logger: Logger
  readonly #init: CertificateGuardInit
  readonly #files: CertificateFiles
  readonly #warnings: PeerWarnings
  /** This node's verification of the peer's certificate, per connection. */
  readonly #proofs = new WeakMap<Connection, Proof>()
  /** The exchange in which this node proves its own certificate to the peer, per connection. */
  readonly #inboundProofs = new WeakMap<Connection, Promise<void>>()
  /** Connections whose other end may open streams. */
  readonly #admitted = new WeakSet<Connection>()

  private constructor(
    { identity, logger }: CertificateGuardComponents,
    init: CertificateGuardInit,
    files: CertificateFiles,
  ) {
    this.#peerId = identity.peerId
    this.#logger = logger
    this.#init = init
    this.#files = files
    this.#warnings = new PeerWarnings({ logger })
  }

  /** Reads the files, and watches them until `stop`. Throws `P2P_CERTIFICATE_INVALID`, naming the file. */
  static async open(
    components: CertificateGuardComponents,
    init: CertificateGuardInit,
  ): Promise<CertificateGuard> {
    const { certFile, keyFile, caFile, pollMs = 10_000 } = init
    const paths = { certFile, keyFile, caFile }
    try {
      const files = await CertificateFiles.open(components, { ...paths, pollMs })
      files.watch()
      const { validTo } = files
      components.logger.info({ certFile, validTo }, 'loaded the certificate for node-to-node connections')
      return new CertificateGuard(components, init, files)
    } catch (cause) {
      throw new DebrosError('P2P_CERTIFICATE_INVALID', errorMessage(cause), { cause })
    }
  }

  stop(): void {
    this.#files.stop()
  }

  /**
   * Call this before opening a stream. Rejects if the peer is not trusted or the signal aborts. `host` is the peer's
   * name or IP address.
   */
  async verify(connection: Connection, host: string, signal: AbortSignal): Promise<void> {
    const certificate = await unlessAborted(this.#proof(connection, host).proven, signal)
    // Check the host name on every call. The connection's certificate may not have been verified against this name,
    // because the peer may have dialed us, or been dialed by another name.
    const problem = certificate && this.#nameProblem(certificate, host)
    if (problem === undefined) return
    const error = new DistrustError('theirs', problem)
    this.#failed(connection, error)
    throw described(error)
  }

  /** Whether to accept streams from the other end. */
  admits(connection: Connection): boolean {
    if (this.#admitted.has(connection)) return true
    if (this.#init.noVerify === true && !this.#verifiesClients) return true
    const fields = { address: String(connection.remoteAddr) }
    this.#warnings.warn(
      String(connection.remotePeer),
      fields,
      'rejected a peer that presented no certificate; start that node with -node-cert (cluster.tls_cert_file)',
    )
    return false
  }

  /** Serves the certificate stream of another node. */
  async accept(stream: Stream, connection: Connection): Promise<void> {
    const answered = this.#serveProof(stream, connection)
    this.#inboundProofs.set(connection, answered)
    await answered.catch((error: unknown) => this.#failed(connection, error))
  }

  async #serveProof(stream: Stream, connection: Connection): Promise<void> {
    if (this.#admitted.has(connection)) throw new Error('it proves itself twice')
    await proveAsServer(duplexOf(stream), {
      material: this.#files.material,
      client: connection.remotePeer.toString(),
      server: this.#peerId,
      asks: this.#verifiesClients,
      judge: async (socket) => {
        const problem = this.#verifiesClients ? this.#clientProblem(socket) : undefined
        if (problem !== undefined || this.#init.noVerify === true) return problem
        return await this.#proof(connection, undefined).judged
      },
      onTrusted: () => this.#admitted.add(connection),
    })
  }

  /** Verifies the peer's certificate, once per connection. All callers share the result. */
  #proof(connection: Connection, host: string | undefined): Proof {
    const begun = this.#proofs.get(connection)
    if (begun !== undefined) return begun
    const judged = Promise.withResolvers<string | undefined>()
    const proven = this.#prove(connection, host, judged.resolve)
    // Settle `judged` even if the exchange ends without a verdict, because it failed or no proof was required.
    proven.then(
      () => judged.resolve(undefined),
      (error: unknown) => judged.resolve(errorMessage(error)),
    )
    const proof = { proven, judged: judged.promise }
    this.#proofs.set(connection, proof)
    return proof
  }

  async #prove(
    connection: Connection,
    host: string | undefined,
    onJudged: (problem: string | undefined) => void,
  ): Promise<PeerCertificate | undefined> {
    try {
      const stream = await this.#openStream(connection)
      if (stream === undefined) return undefined
      return await proveAsClient(duplexOf(stream), {
        material: this.#files.material,
        client: this.#peerId,
        server: connection.remotePeer.toString(),
        judge: (socket) => {
          const problem = this.#serverProblem(socket, host)
          onJudged(problem)
          return problem
        },
      })
    } catch (error) {
      this.#failed(connection, error)
      throw error instanceof DistrustError ? described(error) : error
    }
  }

  async #openStream(connection: Connection): Promise<Stream | undefined> {
    try {
      return await connection.newStream(CERTIFICATE_PROTOCOL, {
        signal: AbortSignal.timeout(PROOF_TIMEOUT_MS),
        maxOutboundStreams: CERTIFICATE_STREAM_LIMITS.streamsMax,
      })
    } catch (error) {
      if (!(error instanceof Error) || error.name !== 'UnsupportedProtocolError') throw error
      if (this.#init.noVerify === true) return undefined
      throw new DistrustError(
        'theirs',
        'there is none: start that node with -node-cert (cluster.tls_cert_file), too',
      )
    }
  }

  get #verifiesClients(): boolean {
    return this.#init.verifyClient === true || this.#init.verifyCommonName !== undefined
  }

  #clientProblem(socket: TLSSocket): string | undefined {
    const { verifyCommonName: expected } = this.#init
    return (
      chainProblem(socket) ??
      (expected === undefined ? undefined : commonNameProblem(socket.getPeerCertificate(), expected))
    )
  }

  #serverProblem(socket: TLSSocket, host: string | undefined): string | undefined {
    if (this.#init.noVerify === true) return undefined
    return chainProblem(socket) ?? this.#nameProblem(socket.getPeerCertificate(), host)
  }

  #nameProblem(certificate: PeerCertificate, host: string | undefined): string | undefined {
    const name = this.#init.verifyServerName ?? host
    return this.#init.noVerify === true || name === undefined ? undefined : nameProblem(certificate, name)
  }

  #failed(connection: Connection, error: unknown): void {
    const peerId = connection.remotePeer.toString()
    const address = String(connection.remoteAddr)
    if (!(error instanceof DistrustError)) {
      this.#logger.debug(
        { peerId, address, error: errorMessage(error) },
        'an exchange of certificates failed',
      )
    } else {
      const message =
        error.whose === 'theirs'
          ? 'the certificate of a peer is not trusted; closing the connection'
          : 'a peer rejected the certificate of this node; closing the connection'
      this.#warnings.warn(peerId, { address, reason: error.message }, message)
    }
    // Before closing, let the certificate exchange that the peer started finish, so that the peer learns why it was
    // rejected.
    const answered = this.#inboundProofs.get(connection) ?? Promise.resolve()
    void answered.catch(() => {}).then(() => connection.abort(toError(error)))
  }
}

function duplexOf(stream: Stream): StreamDuplex {
  return new StreamDuplex(stream, { bytesMax: PROOF_BYTES_MAX, timeoutMs: PROOF_TIMEOUT_MS })
}

function described({ whose, message }: DistrustError): Error {
  return new Error(
    whose === 'theirs'
      ? `its certificate is not trusted: ${message}`
      : `it does not trust the certificate of this node: ${message}`,
  )
}

function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason)
    signal.addEventListener('abort', onAbort, { once: true })
    if (signal.aborted) onAbort()
    promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort))
  })
}

/**
 * Explains why the peer's certificate does not chain to a known authority, for the logs of both nodes. Returns
 * undefined if the chain is valid.
 */
function chainProblem(socket: TLSSocket): string | undefined {
  if (socket.authorized) return undefined
  if (socket.getPeerX509Certificate() === undefined) return 'there is none'
  const code = String(socket.authorizationError)
  return CHAIN_PROBLEMS[code] ?? `it cannot be verified (${code})`
}

/** Explains why the certificate is not valid for `name`, a host name or IP address. Returns undefined if it is valid. */
function nameProblem(certificate: PeerCertificate, name: string): string | undefined {
  if (checkServerIdentity(name, certificate) === undefined) return undefined
  const names = certificate.subjectaltname ?? 'no host'
  return `it is for ${names}, not for ${name}: if all nodes have one name, give that with -node-verify-server-name (cluster.tls_verify_server_name)`
}

function commonNameProblem(certificate: PeerCertificate, expected: string): string | undefined {
  const name = certificate.subject?.CN
  return name === expected
    ? undefined
    : `its common name is ${JSON.stringify(name)}, not ${JSON.stringify(expected)}`
}
