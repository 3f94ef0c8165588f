/**
 * The secrets that all nodes share: the keys that sign access tokens, and the root secret, from which nonces and
 * wallets' API keys are derived. The first node that needs them creates them.
 *
 * A signing key is rotated after a month. The new key is published an hour before its first use, because verifiers
 * cache the list of keys. The old key stays published for a day.
 *
 * After a leak, an operator replaces all secrets without an overlap, which begins a new generation. A principal carries
 * the generation that verified its credential, so that open connections end too, and a stale cache admits nobody.
 */
import { randomBytes, randomInt } from 'node:crypto'
import type { CryptoKey, JWK } from 'jose'
import type { TokenKey } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import { type CallLimits, limitsOf } from '../../cluster/index.ts'
import type { SqlResult } from '../../sql/index.ts'
import type { CatchUp } from '../freshness.ts'
import { SIGNING_KEY_ANNOUNCED_MS, SIGNING_KEY_MS } from '../limits.ts'
import { GENERATION, namedRows, type SystemRow } from '../statements.ts'
import type { SystemDatabase, SystemStatement } from '../system-database.ts'
import { readWalletKey, type WalletKey } from '../wallets/wallet-keys.ts'
import { addSigningKey, keepSecret, READ_SECRETS, replaceSecrets } from './login-statements.ts'

const ROOT = 'root'
const KEY_PREFIX = 'gw-'
/** Tokens allow twelve digits in a key's id. */
const KEY_NUMBER_MAX = 10 ** 12 - 1
const ALGORITHM = 'RS256'
/**
 * How long secrets are cached. Caching is safe, because secrets change less often than this, and a cache miss triggers
 * an immediate reload.
 */
const CACHED_MS = 60_000

export interface SigningKey {
  readonly id: string
  readonly generation: number
  readonly createdMs: number
  readonly publicKey: TokenKey
  readonly verify: CryptoKey
  readonly sign: CryptoKey
}

interface Content {
  readonly readMs: number
  readonly generation: number
  readonly root: string | undefined
  /** Newest last. */
  readonly signingKeys: readonly SigningKey[]
}

interface SecretsComponents {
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
      await this.#components.system.write(keepSecret({ name: ROOT, value: newRoot() }), limitsOf({}))
    }
    return (await this.#find(({ root }) => root, create)) as string // `create` ensures that it exists
  }

  /** The root secret, without creating it. If undefined, no nonce or wallet API key has been derived yet. */
  async existingRoot(): Promise<string | undefined> {
    return await this.#find(({ root }) => root)
  }

  /** Verifies and decodes a wallet's API key, without checking revocation. */
  async walletKey(text: string): Promise<(WalletKey & { readonly generation: number }) | undefined> {
    return await this.#find(({ root, generation }) => {
      const key = root === undefined ? undefined : readWalletKey(root, text)
      return key && { ...key, generation }
    })
  }

  /** Replaces all secrets, in one log entry with `audit`. */
  async replace(audit: readonly SystemStatement[], limits: CallLimits): Promise<void> {
    const values = { root: newRoot(), ...(await this.#newSigningKey()) }
    await this.#components.system.write([...replaceSecrets(values), ...audit], limits)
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

  async verifier(id: string): Promise<SigningKey | undefined> {
    return await this.#find(({ signingKeys }) => signingKeys.find((key) => key.id === id))
  }

  async publicKeys(): Promise<readonly TokenKey[]> {
    // A verifier may load the keys once, before anybody has signed in.
    if ((await this.#read()).signingKeys.length === 0) await this.signingKey()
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
    await this.#components.system.write(addSigningKey(await this.#newSigningKey()), limitsOf({}))
  }

  async #newSigningKey(): Promise<{ readonly name: string; readonly value: string }> {
    const { exportJWK, generateKeyPair } = await import('jose')
    const { privateKey } = await generateKeyPair(ALGORITHM, { modulusLength: 2_048, extractable: true })
    const value = JSON.stringify(await exportJWK(privateKey))
    // Verifiers cache keys by id, and a restore merges two clusters' keys by id, so no cluster may repeat one.
    return { name: KEY_PREFIX + randomInt(KEY_NUMBER_MAX), value }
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
    const generation = Number(rows.find((row) => row.secret_name === GENERATION)?.value ?? 0)
    const keyRows = rows.filter((row) => String(row.secret_name).startsWith(KEY_PREFIX))
    const signingKeys = await Promise.all(keyRows.map((row) => signingKeyOf(row, generation)))
    return { readMs, generation, root, signingKeys }
  }
}

function newRoot(): string {
  return randomBytes(32).toString('base64url')
}

async function signingKeyOf(row: SystemRow, generation: number): Promise<SigningKey> {
  const [id, createdMs] = [String(row.secret_name), Number(row.created)]
  const { n = '', e = '', ...secret } = JSON.parse(String(row.value)) as JWK
  const { importJWK } = await import('jose') // imported here, because it would delay the start of a node
  const publicKey: TokenKey = { kty: 'RSA', use: 'sig', alg: ALGORITHM, kid: id, n, e }
  const [verify, sign] = await Promise.all([
    importJWK({ ...publicKey }, ALGORITHM),
    importJWK({ ...secret, n, e }, ALGORITHM),
  ])
  // Both are RSA keys.
  return { id, generation, createdMs, publicKey, verify: verify as CryptoKey, sign: sign as CryptoKey }
}
