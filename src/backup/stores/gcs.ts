/** Google Cloud Storage, through Google's library. */
import { createPrivateKey } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { addAbortSignal } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { type File, IdempotencyStrategy, RETRYABLE_ERR_FN_DEFAULT, Storage } from '@google-cloud/storage'
import { JWT } from 'google-auth-library'
import { decodeKeyFile, errorMessage } from '../../base/index.ts'
import { abortable } from '../../base/system/index.ts'
import { endpointOf, type GcsConfig } from './config.ts'
import {
  type Agents,
  type BucketConnection,
  createAgents,
  type ObjectHead,
  STORAGE_ATTEMPTS,
  STORAGE_PART_BYTES,
  type StorageLibrary,
  type UploadOptions,
} from './library.ts'
import { StorageRejection, type UploadedFile } from './object-store.ts'

/** The metadata key for the backup id. rqlite uses the same key, so each program recognises the other's backups. */
const ID_KEY = 'rqlite-auto-backup-id'
const SCOPE = 'https://www.googleapis.com/auth/devstorage.read_write'
const TOKEN_URL = 'https://oauth2.googleapis.com/token'

/** An error thrown by Google's library. Upload errors have only `code` and `errors`. */
interface LibraryError {
  readonly message?: string
  readonly response?: { readonly status?: number; readonly data?: unknown }
  readonly code?: unknown
  readonly errors?: readonly unknown[]
}

export class GcsLibrary implements StorageLibrary {
  readonly #config: GcsConfig
  readonly #agents: Agents
  #storage: Promise<Storage> | undefined

  static async load(config: GcsConfig, init: BucketConnection): Promise<GcsLibrary> {
    return new GcsLibrary(config, await createAgents(init))
  }

  constructor(config: GcsConfig, agents: Agents) {
    this.#config = config
    this.#agents = agents
  }

  async head(name: string, signal: AbortSignal): Promise<ObjectHead> {
    const file = await this.#file(name)
    // The library cannot abort a metadata request. An abort only stops the wait; the request ends with its connection.
    const [{ metadata, updated, generation = '' }] = await abortable(file.getMetadata(), signal)
    const id = metadata?.[ID_KEY]
    return {
      id: typeof id === 'string' ? id : undefined,
      timeMs: updated === undefined ? undefined : Date.parse(updated),
      version: String(generation),
    }
  }

  /** A resumable upload. The object is replaced only when it completes. */
  async upload(
    name: string,
    file: UploadedFile,
    options: UploadOptions,
    signal: AbortSignal,
  ): Promise<string> {
    const { id, expected } = options
    const object = await this.#file(name)
    const target = object.createWriteStream({
      resumable: true,
      chunkSize: STORAGE_PART_BYTES,
      metadata: {
        contentType: 'application/octet-stream',
        ...('path' in file && { contentLength: file.bytes }),
        ...(id !== undefined && { metadata: { [ID_KEY]: id } }),
      },
      ...(expected !== undefined && { preconditionOpts: { ifGenerationMatch: expected ?? 0 } }),
    })
    await pipeline('path' in file ? createReadStream(file.path) : file.chunks, target, { signal })
    return String(object.metadata.generation ?? '')
  }

  async remove(name: string, signal: AbortSignal): Promise<void> {
    await abortable((await this.#file(name)).delete(), signal)
  }

  async download(name: string, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
    return addAbortSignal(signal, (await this.#file(name)).createReadStream({ decompress: false }))
  }

  explain(error: unknown): Error | undefined {
    const { response, code, errors, message = '' } = error as LibraryError
    const status = response?.status ?? code
    if (typeof status !== 'number') return undefined
    if (status === 400 || status === 401) this.#storage = undefined // reload the key, which may have been rotated
    const { error: reason, error_description: why } = Object(response?.data ?? errors?.[0])
    if (why !== undefined)
      return new Error(`Google gave no access to ${this.#config.credentialsPath}: ${why}`)
    // In a download error, `message` holds the whole response body.
    const { message: words = message } = Object(reason ?? objectOf(message).error)
    return new StorageRejection(status, words)
  }

  close(): void {
    this.#agents.http.destroy()
    this.#agents.https.destroy()
  }

  async #file(name: string): Promise<File> {
    this.#storage ??= this.#open()
    const { bucket, kmsKeyName } = this.#config
    return (await this.#storage).bucket(bucket).file(name, { ...(kmsKeyName && { kmsKeyName }) })
  }

  async #open(): Promise<Storage> {
    const { endpoint, credentialsPath } = this.#config
    return new Storage({
      authClient: await googleClient(credentialsPath, this.#agents),
      // Set a dummy project id, or the library would query a metadata service for one. The id is used only to create
      // buckets.
      projectId: 'none',
      ...(endpoint !== undefined && { apiEndpoint: endpointOf(endpoint) ?? endpoint }),
      useAuthWithCustomEndpoint: true,
      retryOptions: {
        maxRetries: STORAGE_ATTEMPTS - 1,
        idempotencyStrategy: IdempotencyStrategy.RetryAlways,
        // Enforce the retry limit here, because version 9.0.0 of the library counts attempts only for uploads.
        retryableErrorFn: (error) =>
          (error.config?.retryConfig?.currentRetryAttempt ?? 0) < STORAGE_ATTEMPTS - 1 &&
          RETRYABLE_ERR_FN_DEFAULT(error),
      },
    })
  }
}

/** Authenticates with the key of a service account. */
async function googleClient(credentialsPath: string, { http, https }: Agents): Promise<JWT> {
  const { email, key, tokenUrl } = await readAccount(credentialsPath)
  const client = new JWT({
    email,
    key,
    scopes: [SCOPE],
    additionalClaims: { aud: tokenUrl },
    transporterOptions: { agent: ({ protocol }: URL) => (protocol === 'https:' ? https : http) },
  })
  // The library always requests tokens from Google. Redirect it to the key file's token URL, which may be an emulator.
  client.transporter.interceptors.request.add({
    resolved: async (options) =>
      options.url.href === TOKEN_URL ? Object.assign(options, { url: new URL(tokenUrl) }) : options,
  })
  return client
}

async function readAccount(path: string): Promise<{ email: string; key: string; tokenUrl: string }> {
  const text = await readFile(path)
    .then(decodeKeyFile)
    .catch((error) => {
      throw new Error(`the key of the service account cannot be read: ${errorMessage(error)}`)
    })
  const { client_email: email, private_key: key, token_uri: tokenUrl = TOKEN_URL } = objectOf(text)
  if (typeof email !== 'string' || typeof key !== 'string' || !URL.canParse(String(tokenUrl)))
    throw new Error(`${path} is not the key of a service account: it needs client_email and private_key`)
  try {
    createPrivateKey(key)
  } catch {
    // Drop the original error, which could leak parts of the private key.
    throw new Error(`the private_key of ${email} cannot be used: it must be an RSA key in PEM`)
  }
  return { email, key, tokenUrl: String(tokenUrl) }
}

/**
 * Parses a JSON object, and returns `{}` for anything else. Parse errors are dropped, because they could leak parts of
 * the private key.
 */
function objectOf(text: string): Record<string, unknown> {
  try {
    return Object(JSON.parse(text))
  } catch {
    return {}
  }
}
