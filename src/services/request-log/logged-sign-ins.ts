/** Wraps the services that check credentials, so that every protocol's rejections reach the failure log. */
import {
  type Credential,
  type NodeServices,
  parseApiKey,
  type RefusedRequest,
  splitWalletKey,
} from '../../api/index.ts'
import type { EndUsers, Identity } from '../../auth/index.ts'
import { DEFAULT_NAMESPACE, DebrosError } from '../../base/index.ts'
import { visitedNamespace } from '../../sql/portable/index.ts'
import { withMethods } from '../with-methods.ts'
import type { FailureLog } from './failure-log.ts'

type SignInServices = Pick<NodeServices, 'identity' | 'login'>

export interface RefusalComponents {
  readonly identity: Identity
  readonly endUsers: EndUsers
  readonly failureLog: FailureLog
}

const OPERATIONS = { key: 'API key', token: 'access token', user: 'password' } as const

export function loggedSignIns(components: RefusalComponents & Pick<NodeServices, 'login'>): SignInServices {
  const { identity, login } = components
  const rethrow = async (
    error: unknown,
    operation: string,
    claim: RefusedRequest['claim'],
  ): Promise<never> => {
    if (error instanceof DebrosError && error.code !== 'CALL_ABORTED')
      await logRefusal(components, { operation, claim, code: error.code, message: error.message })
    throw error
  }
  return {
    identity: withMethods(identity, {
      authenticate: (credential, address) =>
        identity.authenticate(credential, address).catch((error) => {
          // Clients and the console routinely try without a credential first.
          if (credential.kind === 'none' || 'isTentative' in credential) throw error
          return rethrow(error, credential.kind, credential)
        }),
    }),
    login: withMethods(login, {
      verify: (proof, options) =>
        login.verify(proof, options).catch((error) => rethrow(error, 'wallet', options?.namespace)),
      refresh: (token, options) =>
        login.refresh(token, options).catch((error) => rethrow(error, 'refresh token', options?.namespace)),
    }),
  }
}

/** Ignores a claimed namespace that has no credentials, so that invented ones cannot evict real ones. Never rejects. */
export async function logRefusal(
  { identity, endUsers, failureLog }: RefusalComponents,
  { claim, ...request }: RefusedRequest,
): Promise<void> {
  const isCredential = typeof claim === 'object'
  const namespace = isCredential ? await claimedNamespace(claim, endUsers).catch(() => undefined) : claim
  const isKnown =
    namespace !== undefined &&
    (namespace === DEFAULT_NAMESPACE || endUsers.serves(namespace) || !identity.logins.isFree(namespace))
  const operation = isCredential && claim.kind !== 'none' ? OPERATIONS[claim.kind] : request.operation
  failureLog.addRefusal({ ...request, operation, ...(isKnown && { namespace }) })
}

/** The namespace that a rejected credential says it is for. Anyone can claim any. */
async function claimedNamespace(credential: Credential, endUsers: EndUsers): Promise<string | undefined> {
  if (credential.kind === 'token') return await endUsers.claimedNamespace(credential.text)
  if (credential.kind !== 'key') return undefined
  const { text } = credential
  return visitedNamespace(text) ?? (splitWalletKey(text) ?? parseApiKey(text))?.namespace
}
