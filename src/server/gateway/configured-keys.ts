/**
 * API keys chosen by an operator, which may be any string without a colon. Each string is deterministically converted
 * to a regular API key, so it can be listed and revoked like any other, and only its hash is stored.
 *
 * Such a key works only through a gateway that lists it. Removing it from the settings therefore ends it there, without
 * a revocation that would hit other gateways too. Its holder can compute the regular form, so nodes enforce this.
 */
import { hash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Principal } from '../../api/access/index.ts'
import { type Credential, parseApiKey, splitWalletKey } from '../../api/index.ts'
import { CONFIGURED_KEY_NAME } from '../../auth/index.ts'
import { checkNamespace, DebrosError, errorMessage, type Logger } from '../../base/index.ts'
import { visitedNamespace } from '../../sql/portable/index.ts'
import type { ConfiguredKey, GatewayServices } from './types.ts'

/** Parses a comma-separated list of `key` or `key:namespace`. Throws `NAMESPACE_INVALID` for a bad namespace. */
export function parseConfiguredKeys(list: string, namespace: string): readonly ConfiguredKey[] {
  return list
    .split(',')
    .map((entry) => entry.trim())
    .filter((entry) => entry !== '')
    .map((entry) => {
      const [text = '', ...rest] = entry.split(':')
      return { text: text.trim(), namespace: checkNamespace(rest.join(':').trim() || namespace) }
    })
    .filter(({ text }) => text !== '')
}

/** Authenticates an API key that a caller has sent to a server with these configured keys. */
export async function authenticateKey(
  keys: readonly ConfiguredKey[],
  text: string,
  authenticate: (credential: Credential) => Promise<Principal>,
): Promise<Principal> {
  const namespaces = listedNamespaces(keys, text)
  const isListed = namespaces.length > 0
  const principal = await authenticate({ kind: 'key', text: isListed ? keyTextOf(text) : text, isListed })
  // Nodes leave this check to a standalone gateway, and none of them knows for which namespace a key is listed.
  if (principal.kind === 'key' && principal.isConfigured && !namespaces.includes(principal.namespace)) {
    const message =
      'gateway.api_keys does not list this API key for the namespace that it was first configured for'
    throw new DebrosError('AUTH_INVALID', message)
  }
  return principal
}

export function listedNamespaces(keys: readonly ConfiguredKey[], text: string): readonly string[] {
  const [key] = text.split(':')
  return keys.filter((one) => one.text === key).map(({ namespace }) => namespace)
}

const ALPHABET = 'abcdefghijklmnopqrstuvwxyz234567'

/** Derives the regular API key for a configured string. A string that is already in key format is returned unchanged. */
export function keyTextOf(text: string): string {
  if (visitedNamespace(text) !== undefined) return text
  if (splitWalletKey(text) !== undefined || parseApiKey(text) !== undefined) return text
  const [key = '', ...namespace] = text.split(':')
  const letters = (purpose: string, length: number): string => {
    const bytes = hash('sha512', `${purpose}:${key}`, 'buffer').subarray(0, length)
    return Array.from(bytes, (byte) => ALPHABET[byte % ALPHABET.length]).join('')
  }
  const suffix = namespace.length === 0 ? '' : `:${namespace.join(':')}`
  return `ak_${letters('id', 12)}_${letters('secret', 32)}${suffix}`
}

const RETRY_MS = 250
/** After startup, how long a request with a configured API key waits for that key to be registered with the cluster. */
const REGISTRATION_WAIT_MS = 10_000

/** Registers the keys with the cluster as soon as it is available. */
export class ConfiguredKeys {
  readonly #keys: readonly ConfiguredKey[]
  readonly #logger: Logger
  #registering: Promise<void> | undefined

  constructor(keys: readonly ConfiguredKey[], logger: Logger) {
    this.#keys = keys
    this.#logger = logger
  }

  start(services: () => GatewayServices | undefined, signal: AbortSignal): void {
    if (this.#keys.length === 0) return
    this.#registering = this.#register(services, signal).finally(() => {
      this.#registering = undefined
    })
  }

  /** Resolves when the keys are registered, or after a timeout. */
  async untilRegistered(): Promise<void> {
    if (this.#registering === undefined) return
    await Promise.race([this.#registering, sleep(REGISTRATION_WAIT_MS, undefined, { ref: false })])
  }

  async #register(services: () => GatewayServices | undefined, signal: AbortSignal): Promise<void> {
    const waiting = [...this.#keys]
    while (waiting.length > 0 && !signal.aborted) {
      const [key] = waiting
      const current = services()
      try {
        if (key !== undefined && current !== undefined) {
          await this.#registerOne(current, key)
          waiting.shift()
          continue
        }
      } catch (error) {
        this.#logger.debug({ error: errorMessage(error) }, 'the configured API keys are not registered yet')
      }
      await sleep(RETRY_MS, undefined, { signal }).catch(() => {}) // aborted: the gateway is stopping
    }
  }

  async #registerOne(
    { identity, login }: GatewayServices,
    { text, namespace }: ConfiguredKey,
  ): Promise<void> {
    const logger = this.#logger
    const key = parseApiKey(keyTextOf(text))
    if (key === undefined) return
    const { id } = key
    try {
      await login.reserve({ namespace })
      const init = { name: CONFIGURED_KEY_NAME }
      const digest = new Uint8Array(hash('sha256', key.secret, 'buffer'))
      const stored = await identity.register({ id, hash: digest }, init, { namespace })
      if (stored.revokedMs !== undefined)
        logger.warn(
          { id, namespace },
          'a configured API key was revoked and will be rejected; configure a new key',
        )
    } catch (error) {
      if (!(error instanceof DebrosError) || error.retryable || error.outcome === 'unknown') throw error
      logger.error(
        { id, error: errorMessage(error) },
        'failed to register a configured API key; fix the error and restart the gateway',
      )
    }
  }
}
