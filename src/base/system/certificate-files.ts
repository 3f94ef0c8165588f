/**
 * A certificate, its key and the CA certificates, read again when their files change. Changes are found by
 * polling size, time and inode rather than by watching, which also works for renamed files, mounted volumes
 * and symlinks that are redirected.
 */
import { X509Certificate } from 'node:crypto'
import { readFile, stat } from 'node:fs/promises'
import { checkServerIdentity, createSecureContext } from 'node:tls'
import { decodeKeyFile } from '../decode-text.ts'
import { errorMessage } from '../errors.ts'
import type { Logger } from '../logger.ts'

export interface CertificatePaths {
  /** The path of the certificate and its chain, in PEM format. */
  readonly certFile: string
  readonly keyFile: string
  /** @default the root certificates of Node */
  readonly caFile?: string
}

/** Options of Node's TLS servers and clients. */
export interface TlsMaterial {
  readonly cert: Buffer
  readonly key: Buffer
  readonly ca?: Buffer
  readonly minVersion: 'TLSv1.2'
}

interface CertificateFilesInit extends CertificatePaths {
  /** How often to look for changes. */
  readonly pollMs: number
}

/** How often to repeat the warning about an expiring certificate. */
const REMIND_MS = 86_400_000

/** The certificates that this process watches. */
const inUse = new Set<CertificateFiles>()

interface CertificateInUse extends Validity {
  readonly file: string
  /** A warning if the certificate is not valid now, or expires soon. See {@link describeValidity}. */
  readonly problem: string | undefined
}

/** The certificates that this process presents to peers and clients, deduplicated by file. */
export function certificatesInUse(): readonly CertificateInUse[] {
  const byFile = new Map([...inUse].map((files) => [files.file, files.validity]))
  return [...byFile].map(([file, validity]) => ({ file, ...validity, problem: describeValidity(validity) }))
}

/** Why browsers would reject the certificate that was loaded from this file, at this host. */
export function certificateFault(file: string, host: string): 'validity' | 'name' | undefined {
  const files = [...inUse].find((one) => one.file === file)
  if (files === undefined) return undefined
  if (!isValid(files.validity)) return 'validity'
  const certificate = new X509Certificate(files.material.cert).toLegacyObject()
  return checkServerIdentity(host, certificate) === undefined ? undefined : 'name'
}

/**
 * Reloads TLS material when its files change. If the files are unusable, such as a new certificate whose key has not
 * been written yet, the current material stays in use until they change again. An expired or not yet valid certificate
 * is also ignored while the current one is valid.
 */
export class CertificateFiles {
  /** Called with the new TLS material after a reload. */
  onChange: (material: TlsMaterial) => void = () => {}

  readonly #logger: Logger
  readonly #init: CertificateFilesInit
  #material: TlsMaterial
  #validity: Validity
  /** The files' metadata fingerprint ({@link signatureOf}) from just before they were last read. */
  #seen: string
  /** When to reload the files even if unchanged. Set if their certificate was not yet valid. */
  #retryAtMs = Number.POSITIVE_INFINITY
  #remindedMs = Number.NEGATIVE_INFINITY
  #timer: NodeJS.Timeout | undefined
  #stopped = false

  private constructor(logger: Logger, init: CertificateFilesInit, seen: string, material: TlsMaterial) {
    this.#logger = logger
    this.#init = init
    this.#seen = seen
    this.#material = material
    this.#validity = validityOf(material.cert)
  }

  /** Reads the files once. Rejects with an error that names the file. */
  static async open(
    { logger }: { readonly logger: Logger },
    init: CertificateFilesInit,
  ): Promise<CertificateFiles> {
    const seen = await signatureOf(init)
    const material = await readMaterial(init)
    const { keyFile } = init
    if (await isExposed(keyFile)) {
      logger.warn({ keyFile }, 'the TLS private key is world-readable; restrict it with chmod 600')
    }
    return new CertificateFiles(logger, init, seen, material)
  }

  get material(): TlsMaterial {
    return this.#material
  }

  get file(): string {
    return this.#init.certFile
  }

  get validity(): Validity {
    return this.#validity
  }

  /** When the certificate expires, for logs. */
  get validTo(): string {
    return new Date(this.#validity.endsMs).toISOString()
  }

  /** Starts watching for changes, and for the certificate's expiry. */
  watch(): void {
    if (this.#stopped) return
    inUse.add(this)
    this.#warnOfExpiry()
    this.#timer = setTimeout(
      () => void this.#reloadIfChanged().finally(() => this.watch()),
      this.#init.pollMs,
    )
    this.#timer.unref()
  }

  stop(): void {
    this.#stopped = true
    inUse.delete(this)
    clearTimeout(this.#timer)
  }

  #warnOfExpiry(): void {
    const problem = describeValidity(this.#validity)
    if (problem === undefined || Date.now() - this.#remindedMs < REMIND_MS) return
    this.#remindedMs = Date.now()
    const fields = { certFile: this.file, validTo: this.validTo }
    const next = 'Replace its files; they are reloaded without a restart'
    if (isValid(this.#validity))
      this.#logger.warn(fields, `a TLS certificate must be renewed: ${problem}. ${next}`)
    else
      this.#logger.error(
        fields,
        `a TLS certificate is invalid, so clients and peers will reject it: ${problem}. ${next}`,
      )
  }

  async #reloadIfChanged(): Promise<void> {
    const signature = await signatureOf(this.#init)
    if (this.#stopped || (signature === this.#seen && Date.now() < this.#retryAtMs)) return
    this.#seen = signature
    this.#retryAtMs = Number.POSITIVE_INFINITY
    const { certFile } = this.#init
    try {
      const material = await readMaterial(this.#init)
      if (this.#stopped) return
      const validity = validityOf(material.cert)
      if (isValid(this.#validity) && !isValid(validity)) {
        if (validity.beginsMs > Date.now())
          this.#retryAtMs = Math.min(validity.beginsMs, this.#validity.endsMs)
        throw new Error(`${certFile} is not valid now: ${describeValidity(validity)}`)
      }
      this.#material = material
      this.#validity = validity
      this.#remindedMs = Number.NEGATIVE_INFINITY
      this.onChange(material)
      this.#logger.info({ certFile, validTo: this.validTo }, 'reloaded the TLS certificate')
    } catch (error) {
      const message = 'TLS certificate reload failed; the previous certificate stays in use'
      this.#logger.error({ certFile, error: errorMessage(error) }, message)
    }
  }
}

async function readMaterial({ certFile, keyFile, caFile }: CertificatePaths): Promise<TlsMaterial> {
  const material: TlsMaterial = {
    cert: await read(certFile, 'certificate'),
    key: await read(keyFile, 'key'),
    ...(caFile !== undefined && { ca: await read(caFile, 'CA certificate') }),
    minVersion: 'TLSv1.2',
  }
  checkCertificate(material.cert, certFile)
  if (material.ca !== undefined && caFile !== undefined) checkCertificate(material.ca, caFile)
  try {
    createSecureContext(material)
  } catch (cause) {
    throw new Error(`${keyFile} is not the key of ${certFile}: ${errorMessage(cause)}`, { cause })
  }
  return material
}

async function read(file: string, what: string): Promise<Buffer> {
  try {
    return Buffer.from(decodeKeyFile(await readFile(file)))
  } catch (cause) {
    throw new Error(`the ${what} cannot be read: ${errorMessage(cause)}`, { cause })
  }
}

function checkCertificate(pem: Buffer, file: string): void {
  try {
    new X509Certificate(pem)
  } catch (cause) {
    throw new Error(`${file} is not a PEM certificate: ${errorMessage(cause)}`, { cause })
  }
}

/** Whether the file is world-readable. Group access is common, so it does not count. */
async function isExposed(file: string): Promise<boolean> {
  return process.platform !== 'win32' && ((await stat(file)).mode & 0o004) !== 0
}

/** A fingerprint of the files' metadata, which changes whenever a file or its permissions change. */
async function signatureOf({ certFile, keyFile, caFile }: CertificatePaths): Promise<string> {
  const files = [certFile, keyFile, ...(caFile === undefined ? [] : [caFile])]
  const signatures = files.map((file) =>
    stat(file, { bigint: true }).then(
      ({ ino, size, mtimeNs, ctimeNs }) => [ino, size, mtimeNs, ctimeNs].join('.'),
      () => 'missing',
    ),
  )
  return (await Promise.all(signatures)).join(' ')
}

const DAY_MS = 86_400_000
/**
 * How long before a certificate expires to start warning. Most certificates are renewed earlier, and never cause a
 * warning.
 */
const SOON_MS = 21 * DAY_MS
/** For short-lived certificates, warnings begin when this fraction of the validity period is left. */
const SOON_PART = 1 / 4

interface Validity {
  /** Milliseconds since the epoch. */
  readonly beginsMs: number
  readonly endsMs: number
}

/**
 * The validity period of the first certificate in the file. The rest of the chain is ignored: an expired CA certificate
 * can be harmless, because clients often have a newer one for the same CA.
 */
function validityOf(pem: Buffer): Validity {
  const { validFromDate, validToDate } = new X509Certificate(pem)
  return { beginsMs: validFromDate.getTime(), endsMs: validToDate.getTime() }
}

function isValid({ beginsMs, endsMs }: Validity, nowMs = Date.now()): boolean {
  return beginsMs <= nowMs && nowMs < endsMs
}

/** A warning if the certificate is not valid now, or expires soon. */
export function describeValidity({ beginsMs, endsMs }: Validity, nowMs = Date.now()): string | undefined {
  if (nowMs >= endsMs) return `it ended on ${dateOf(endsMs)}`
  if (nowMs < beginsMs) return `it is only valid from ${dateOf(beginsMs)}`
  const soonMs = Math.min(SOON_MS, (endsMs - beginsMs) * SOON_PART)
  return endsMs - nowMs < soonMs ? `it ends on ${dateOf(endsMs)}` : undefined
}

function dateOf(ms: number): string {
  return new Date(ms).toISOString().replace(/:\d\d\.000Z$/, 'Z')
}
