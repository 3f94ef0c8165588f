/**
 * Finds AWS credentials through the standard AWS environment variables, if the configuration has none. A metadata
 * endpoint is used only if a variable gives its address. Web identity defaults to the regional STS endpoint.
 */
import { existsSync } from 'node:fs'
import { BlockList, isIP } from 'node:net'
import { join } from 'node:path'
import type { Environment } from '../../base/system/index.ts'

/** The standard sources of AWS credentials. */
export type AwsKeysSource =
  | { readonly kind: 'file'; readonly path: string; readonly profile: string }
  /** Role credentials obtained by exchanging a web identity token, which is read from a file. Used in Kubernetes. */
  | {
      readonly kind: 'web-identity'
      /**
       * The STS endpoint.
       * @default Amazon's, for the region
       */
      readonly url?: string
      readonly region: string
      readonly roleArn: string
      readonly tokenPath: string
      readonly sessionName: string
    }
  /** Role credentials from the container credentials endpoint. */
  | {
      readonly kind: 'container'
      readonly url: string
      readonly token?: string | undefined
      readonly tokenPath?: string | undefined
    }
  /** Role credentials from the instance metadata service. */
  | { readonly kind: 'instance'; readonly url: string }

const KEYS_MISSING =
  'sub needs access_key_id and secret_access_key, or the environment must say where keys are: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, a credentials file, or a role'

export const INSTANCE_VARIABLE = 'AWS_EC2_METADATA_SERVICE_ENDPOINT'

/** Loopback and link-local addresses, which belong to this machine or its host. */
const LOCAL_ADDRESSES = new BlockList()
LOCAL_ADDRESSES.addSubnet('127.0.0.0', 8, 'ipv4')
LOCAL_ADDRESSES.addSubnet('169.254.0.0', 16, 'ipv4')
LOCAL_ADDRESSES.addAddress('::1', 'ipv6')
LOCAL_ADDRESSES.addSubnet('fd00:ec2::', 32, 'ipv6')

/**
 * Picks the credentials source from the environment variables, in the same order as Amazon's tools. Returns an error
 * message if the variables are invalid or none is set.
 */
export function awsKeysSource(env: Environment, region: string): AwsKeysSource | string {
  const { AWS_WEB_IDENTITY_TOKEN_FILE: tokenPath, AWS_ROLE_ARN: roleArn } = env
  if (tokenPath && roleArn) {
    const url = env.AWS_ENDPOINT_URL_STS
    const sessionName = env.AWS_ROLE_SESSION_NAME || 'debros'
    const source = { kind: 'web-identity', region, roleArn, tokenPath, sessionName } as const
    return url ? (urlProblem(url, 'AWS_ENDPOINT_URL_STS') ?? { ...source, url }) : source
  }
  const file = credentialsFile(env)
  if (file !== undefined) return { kind: 'file', path: file, profile: env.AWS_PROFILE || 'default' }
  const container = env.AWS_CONTAINER_CREDENTIALS_FULL_URI
  if (container) {
    const token = env.AWS_CONTAINER_AUTHORIZATION_TOKEN || undefined
    const path = env.AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE || undefined
    const source = { kind: 'container', url: container, token, tokenPath: path } as const
    return urlProblem(container, 'AWS_CONTAINER_CREDENTIALS_FULL_URI') ?? source
  }
  const instance = env[INSTANCE_VARIABLE]
  if (!instance || env.AWS_EC2_METADATA_DISABLED?.toLowerCase() === 'true') return KEYS_MISSING
  return urlProblem(instance, INSTANCE_VARIABLE) ?? { kind: 'instance', url: instance }
}

function credentialsFile(env: Environment): string | undefined {
  if (env.AWS_SHARED_CREDENTIALS_FILE) return env.AWS_SHARED_CREDENTIALS_FILE
  if (!env.HOME) return undefined
  const usual = join(env.HOME, '.aws/credentials')
  return env.AWS_PROFILE || existsSync(usual) ? usual : undefined
}

/** Returns an error message unless the URL is https or local, because credentials are sent over it. */
function urlProblem(url: string, variable: string): string | undefined {
  const { protocol = '', hostname = '' } = URL.canParse(url) ? new URL(url) : {}
  const host = hostname.replace(/^\[|\]$/g, '')
  const kind = isIP(host)
  const isLocal =
    host === 'localhost' || (kind !== 0 && LOCAL_ADDRESSES.check(host, kind === 6 ? 'ipv6' : 'ipv4'))
  if (protocol === 'https:' || (protocol === 'http:' && isLocal)) return undefined
  return `${variable} must be an https URL, or an http URL with an address of this machine`
}
