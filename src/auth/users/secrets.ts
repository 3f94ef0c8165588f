/**
 * The secrets that all nodes share: the keys that sign access tokens, and the root secret, from which nonces and
 * wallets' API keys are derived. The first node that needs them creates them.
 *
 * A signing key is rotated after a month. The new key is published an hour before its first use, because verifiers
 * cache the list of keys. The old key stays published for a day.
 */
import { randomBytes } from 'node:crypto'
import type { CryptoKey, JWK } from 'jose'
import type { TokenKey } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import { limitsOf } from '../../cluster/index.ts'
import type { SqlResult } from '../../sql/index.ts'
import type { CatchUp } from '../freshness.ts'
import { SIGNING_KEY_ANNOUNCED_MS, SIGNING_KEY_MS } from '../limits.ts'
import { namedRows, type SystemRow } from '../statements.ts'
import type { SystemDatabase } from '../system-database.ts'
import { addSigningKey, keepSecret, READ_SECRETS } from './login-statements.ts'

const ROOT = 'root'
const ALGORITHM = 'RS256'
/**
 * How long secrets are cached. Caching is safe, because secrets change less often than this, and a cache miss triggers
 * an immediate reload.
 */
const CACHED_MS = 60_000

export interface SigningKey {
  readonly id: string
  readonly createdMs: number
  readonly publicKey: TokenKey
  readonly verify: CryptoKey
  readonly sign: CryptoKey
}

interface Content {
  readonly readMs: number
  readonly root: string | undefined
  /** Newest last. */
  readonly signingKeys: readonly SigningKey[]
}

export interface SecretsComponents {
  readonly system: Pick<SystemDatabase, 'read' | 'write'>
  readonly catchUp: CatchUp
}

export class Secrets {
  readonly #components: SecretsComponents
  #content: Promise<Content> | undefined
  #making: Promise<void> | undefined

  constructor(components: SecretsComponents) {
    this.#components = components
  }

  /**
   * Invalidates the cache when secrets change, as they do when a backup is restored. Call this with the results of
   * every log entry for `_system`.
   */
  applied(results: readonly SqlResult[]): void {
    const isChange = results.some(
      (result) => result.kind === 'rows' && result.columns.includes('secret_name'),
    )
    if (isChange) this.#content = undefined
  }

  /** The secret from which nonces and API keys of wallets are derived. */
  async root(): Promise<string> {
    const create = async (): Promise<void> => {
      const value = randomBytes(32).toString('base64url')
      await this.#components.system.write(keepSecret({ name: ROOT, value }), limitsOf({}))
    }
    return (await this.#find(({ root }) => root, create)) as string // `create` ensures that it exists
  }

  /** The root secret, without creating it. If undefined, no nonce or wallet API key has been derived yet. */
  async existingRoot(): Promise<string | undefined> {
    return await this.#find(({ root }) => root)
  }

  async signingKey(): Promise<SigningKey> {
    await this.root() // also creates the tables
    const signer = ({ signingKeys: keys }: Content): SigningKey | undefined =>
      keys.findLast(({ createdMs }) => createdMs <= Date.now() - SIGNING_KEY_ANNOUNCED_MS) ?? keys[0]
    const key = await this.#find(signer, () => this.#addSigningKey())
    const { signingKeys } = await this.#read()
    const newest = signingKeys.at(-1)
    if (newest !== undefined && Date.now() - newest.createdMs > SIGNING_KEY_MS) {
      // Rotate the signing key in the background. If that fails, the next login retries.
      this.#make(() => this.#addSigningKey()).catch(() => {})
    }
    return key as SigningKey // a key is added if none exists
  }

  async verifier(id: string): Promise<CryptoKey | undefined> {
    return await this.#find(({ signingKeys }) => signingKeys.find((key) => key.id === id)?.verify)
  }

  async publicKeys(): Promise<readonly TokenKey[]> {
    return (await this.#read()).signingKeys.map(({ publicKey }) => publicKey)
  }

  /**
   * Looks up a secret. If it is missing, catches up with the log in case another node has just stored it. If it is
   * still missing, creates it with `make`, if given.
   */
  async #find<T>(
    look: (content: Content) => T | undefined,
    make?: () => Promise<void>,
  ): Promise<T | undefined> {
    const known = look(await this.#read())
    if (known !== undefined) return known
    await this.#components.catchUp.appliedForAll()
    this.#content = undefined
    const found = look(await this.#read())
    if (found !== undefined || make === undefined) return found
    await this.#make(make)
    const made = look(await this.#read())
    if (made !== undefined) return made
    throw new DebrosError('SIGNING_KEY_UNAVAILABLE', 'signing key unavailable', { retryable: true })
  }

  async #make(make: () => Promise<void>): Promise<void> {
    this.#making = (this.#making ?? Promise.resolve()).catch(() => {}).then(make)
    await this.#making
    this.#content = undefined
  }

  async #addSigningKey(): Promise<void> {
    const { exportJWK, generateKeyPair } = await import('jose')
    const { privateKey } = await generateKeyPair(ALGORITHM, { modulusLength: 2_048, extractable: true })
    const value = JSON.stringify(await exportJWK(privateKey))
    const name = `gw-${Math.floor(Date.now() / 1_000)}`
    await this.#components.system.write(addSigningKey({ name, value }), limitsOf({}))
  }

  async #read(): Promise<Content> {
    const current = await this.#content?.catch(() => undefined)
    if (current !== undefined && Date.now() - current.readMs < CACHED_MS) return current
    const reading = this.#load()
    this.#content = reading
    return await reading
  }

  async #load(): Promise<Content> {
    const readMs = Date.now()
    const rows = ((await this.#components.system.read([READ_SECRETS])) ?? []).flatMap(namedRows)
    const root = rows.find((row) => row.secret_name === ROOT)?.value?.toString()
    const signingKeys = await Promise.all(rows.filter((row) => row.secret_name !== ROOT).map(signingKeyOf))
    return { readMs, root, signingKeys }
  }
}

async function signingKeyOf(row: SystemRow): Promise<SigningKey> {
  const [id, createdMs] = [String(row.secret_name), Number(row.created)]
  const { n = '', e = '', ...secret } = JSON.parse(String(row.value)) as JWK
  const { importJWK } = await import('jose') // imported here, because it would delay the start of a node
  const publicKey: TokenKey = { kty: 'RSA', use: 'sig', alg: ALGORITHM, kid: id, n, e }
  const [verify, sign] = await Promise.all([
    importJWK({ ...publicKey }, ALGORITHM),
    importJWK({ ...secret, n, e }, ALGORITHM),
  ])
  // Both are RSA keys.
  return { id, createdMs, publicKey, verify: verify as CryptoKey, sign: sign as CryptoKey }
}
