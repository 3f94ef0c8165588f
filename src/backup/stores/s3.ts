/** S3 and compatible services, through Amazon's library. */
import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { Readable } from 'node:stream'
import {
  AbortMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  S3Client,
  type S3ClientConfig,
  S3ServiceException,
} from '@aws-sdk/client-s3'
import { fromHttp, fromIni, fromInstanceMetadata, fromTokenFile } from '@aws-sdk/credential-providers'
import { Upload } from '@aws-sdk/lib-storage'
import { errorMessage, hasErrorCode, silentLogger as logger } from '../../base/index.ts'
import { type AwsKeysSource, INSTANCE_VARIABLE } from './aws-keys-source.ts'
import { endpointOf, isAmazon, type S3Config } from './config.ts'
import {
  type Agents,
  type BucketConnection,
  createAgents,
  type ObjectHead,
  STORAGE_ATTEMPTS,
  STORAGE_PART_BYTES,
  STORAGE_PARTS_MAX,
  type StorageLibrary,
  type UploadOptions,
} from './library.ts'
import { StorageRejection, type UploadedFile } from './object-store.ts'

/** The metadata key for the backup id. rqlite uses the same key, so each program recognises the other's backups. */
const ID_KEY = 'x-rqlite-auto-backup-id'

/** How long deleting the parts of a failed upload may take. */
const CLEANING_MS = 5_000

export class S3Library implements StorageLibrary {
  readonly #config: S3Config
  readonly #client: S3Client

  static async load(config: S3Config, init: BucketConnection): Promise<S3Library> {
    return new S3Library(config, createClient(config, await createAgents(init)))
  }

  constructor(config: S3Config, client: S3Client) {
    this.#config = config
    this.#client = client
  }

  async head(name: string, abortSignal: AbortSignal): Promise<ObjectHead> {
    const command = new HeadObjectCommand(this.#object(name))
    const { Metadata, LastModified, ETag = '' } = await this.#client.send(command, { abortSignal })
    return { id: Metadata?.[ID_KEY], timeMs: LastModified?.getTime(), version: ETag }
  }

  /** Uses a multipart upload for large files. The object becomes visible only when the upload completes. */
  async upload(
    name: string,
    file: UploadedFile,
    options: UploadOptions,
    signal: AbortSignal,
  ): Promise<string> {
    const { id, expected } = options
    const Body = 'path' in file ? createReadStream(file.path) : Readable.from(file.chunks)
    const params = {
      ...this.#object(name),
      Body,
      ContentType: 'application/octet-stream',
      ServerSideEncryption: this.#config.serverSideEncryption,
      SSEKMSKeyId: this.#config.kmsKeyId,
      ...(id !== undefined && { Metadata: { [ID_KEY]: id } }),
      ...(expected === null ? { IfNoneMatch: '*' } : expected && { IfMatch: expected }),
    }
    const bytes = 'path' in file ? file.bytes : file.bytesMax
    const partSize = Math.max(STORAGE_PART_BYTES, Math.ceil(bytes / STORAGE_PARTS_MAX))
    try {
      const client = abortable(this.#client, signal)
      return (await new Upload({ client, params, partSize, queueSize: 1 }).done()).ETag ?? ''
    } finally {
      Body.destroy()
    }
  }

  async remove(name: string, abortSignal: AbortSignal): Promise<void> {
    await this.#client.send(new DeleteObjectCommand(this.#object(name)), { abortSignal })
  }

  async download(name: string, abortSignal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
    const { Body } = await this.#client.send(new GetObjectCommand(this.#object(name)), { abortSignal })
    return Body as AsyncIterable<Uint8Array>
  }

  explain(error: unknown): Error | undefined {
    if (S3ServiceException.isInstance(error)) {
      const words = [error.name, error.message].filter((text) => !/^Unknown/.test(text))
      return new StorageRejection(error.$metadata.httpStatusCode ?? 0, words.join(': '))
    }
    const { $response: response } = error as { readonly $response?: { readonly statusCode?: number } }
    if (response?.statusCode !== undefined)
      return new StorageRejection(response.statusCode, 'but not as S3 does: is this its endpoint?')
    const { endpoint, forcePathStyle } = this.#config
    if (!hasErrorCode(error, 'ENOTFOUND') || endpoint === undefined || forcePathStyle === true)
      return undefined
    // With virtual-hosted URLs, the bucket name is part of the host name.
    return new Error(`${(error as Error).message}; does this storage need "force_path_style": true?`)
  }

  close(): void {
    this.#client.destroy()
  }

  #object(name: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.#config.bucket, Key: name }
  }
}

/** Creates the S3 client. Every option that the SDK would otherwise fetch from a metadata service is set explicitly. */
export function createClient(config: S3Config, { http, https }: Agents): S3Client {
  const { region, endpoint, forcePathStyle = false } = config
  const { accessKeyId = '', secretAccessKey = '', sessionToken, keysFrom } = config
  const requestHandler = { httpAgent: http, httpsAgent: https }
  const keys = { accessKeyId, secretAccessKey, ...(sessionToken !== undefined && { sessionToken }) }
  const checksums = isAmazon(endpoint) ? 'WHEN_SUPPORTED' : 'WHEN_REQUIRED'
  const client = new S3Client({
    region,
    forcePathStyle,
    requestHandler,
    ...(endpoint !== undefined && { endpoint: endpointOf(endpoint) ?? endpoint }),
    credentials: keysFrom === undefined ? keys : awsKeys(keysFrom, requestHandler),
    requestChecksumCalculation: checksums,
    responseChecksumValidation: checksums,
    followRegionRedirects: true,
    defaultsMode: 'standard',
    maxAttempts: STORAGE_ATTEMPTS,
  })
  if (!isAmazon(endpoint)) addMd5(client)
  return client
}

/**
 * Adds an MD5 checksum to uploads, because buckets with Object Lock require a checksum. MD5 is used because some
 * S3-compatible stores lack Amazon's newer algorithms.
 */
function addMd5(client: S3Client): void {
  client.middlewareStack.add(
    (next) => async (args) => {
      const { body, headers } = args.request as { body?: unknown; headers: Record<string, string> }
      if (typeof body === 'string' || body instanceof Uint8Array)
        headers['content-md5'] = createHash('md5').update(body).digest('base64')
      return await next(args)
    },
    { step: 'build', name: 'contentMd5' },
  )
}

/**
 * Wraps the client so that `signal` aborts its requests, because `Upload` takes no signal. The cleanup request for a
 * failed multipart upload is exempt, since it must still run after an abort.
 */
function abortable(client: S3Client, signal: AbortSignal): S3Client {
  const send = async (command: Parameters<S3Client['send']>[0]): Promise<unknown> => {
    if (!(command instanceof AbortMultipartUploadCommand))
      return await client.send(command, { abortSignal: signal })
    const abortSignal = AbortSignal.timeout(CLEANING_MS)
    return await client.send(command, { abortSignal }).catch(() => {}) // must not mask the upload error
  }
  return Object.create(client, { send: { value: send } }) as S3Client
}

type Provider = Extract<S3ClientConfig['credentials'], (...args: never) => unknown>

/** The HTTP handler for AWS services. Local and link-local endpoints are always contacted directly. */
type RequestHandler = S3ClientConfig['requestHandler']

/**
 * Gets credentials from the source that the environment names, and refreshes temporary ones before they expire. The
 * SDK's default provider chain is not used, because it falls back to metadata services that nobody configured.
 */
function awsKeys(source: AwsKeysSource, requestHandler: RequestHandler): Provider {
  const provider = providerFor(source, requestHandler)
  return async () => {
    try {
      return await provider()
    } catch (error) {
      throw new Error(`there are no keys for S3: ${errorMessage(error)}`, { cause: error })
    }
  }
}

function providerFor(source: AwsKeysSource, requestHandler: RequestHandler): () => ReturnType<Provider> {
  switch (source.kind) {
    case 'file': {
      const { path: filepath, profile } = source
      return async () => {
        const clientConfig = { requestHandler }
        const keys = await fromIni({ filepath, profile, ignoreCache: true, clientConfig, logger })()
        // Mark static credentials as already expired, so that the file is reread each time and rotation needs no
        // restart.
        return { ...keys, expiration: keys.expiration ?? new Date() }
      }
    }
    case 'web-identity': {
      const { roleArn, tokenPath: webIdentityTokenFile, sessionName: roleSessionName, region, url } = source
      const clientConfig = { requestHandler, region, ...(url !== undefined && { endpoint: url }) }
      return fromTokenFile({ roleArn, webIdentityTokenFile, roleSessionName, clientConfig, logger })
    }
    case 'container':
      return fromHttp({
        awsContainerCredentialsRelativeUri: '', // if set, it would override the full URI
        awsContainerCredentialsFullUri: source.url,
        awsContainerAuthorizationToken: source.token ?? '',
        awsContainerAuthorizationTokenFile: source.tokenPath ?? '',
        logger,
      })
    case 'instance': {
      const provider = fromInstanceMetadata({ logger })
      return async () => {
        // The SDK reads this variable directly from `process.env`. If it were missing there, the SDK would use its
        // built-in metadata address.
        if (process.env[INSTANCE_VARIABLE] !== source.url)
          throw new Error(`${INSTANCE_VARIABLE} must be in the environment of this process`)
        return await provider()
      }
    }
  }
}
