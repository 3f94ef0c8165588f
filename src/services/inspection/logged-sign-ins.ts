/** Wraps the services that check credentials, so that every protocol's failed sign-ins reach the failure log. */
import { type Credential, type NodeServices, parseApiKey, splitWalletKey } from '../../api/index.ts'
import type { EndUsers } from '../../auth/index.ts'
import { DebrosError } from '../../base/index.ts'
import { visitedNamespace } from '../../sql/portable/index.ts'
import type { FailureLog } from './failure-log.ts'
import { withMethods } from './logged-services.ts'

type SignInServices = Pick<NodeServices, 'identity' | 'login'>

const OPERATIONS = { key: 'API key', token: 'access token', user: 'password' } as const

export function loggedSignIns(
  { identity, login, endUsers }: SignInServices & { readonly endUsers: EndUsers },
  log: FailureLog,
): SignInServices {
  const rethrow = (error: unknown, operation: string, namespace: string | undefined): never => {
    if (error instanceof DebrosError && error.code !== 'CALL_ABORTED')
      log.addRefusal({ operation, namespace, code: error.code, message: error.message })
    throw error
  }
  return {
    identity: withMethods(identity, {
      authenticate: (credential, address) =>
        identity.authenticate(credential, address).catch(async (error) => {
          // Clients and the console routinely try without a credential first.
          if (credential.kind === 'none') throw error
          return rethrow(error, OPERATIONS[credential.kind], await claimedNamespace(credential, endUsers))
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

/** The namespace that a rejected credential says it is for. Anyone can claim any. */
async function claimedNamespace(credential: Credential, endUsers: EndUsers): Promise<string | undefined> {
  if (credential.kind === 'token') return await endUsers.claimedNamespace(credential.text)
  if (credential.kind !== 'key') return undefined
  const { text } = credential
  return visitedNamespace(text) ?? (splitWalletKey(text) ?? parseApiKey(text))?.namespace
}
