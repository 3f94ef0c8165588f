/** Gets access to Anchat's namespace. */
import { DebrosError, type NetworkClient } from 'debros/client'
import { ChatError, errorText, isUnauthorized } from './errors.ts'
import type { Wallet } from './wallet.ts'

/** Signs in with the wallet, unless the client has access already. Rejects with `NOT_SET_UP`. */
export async function signIn(client: NetworkClient, wallet: Wallet): Promise<void> {
  const probe = () => client.database().query('SELECT 1 FROM appends')
  try {
    await probe().catch(async (error: unknown) => {
      if (!isUnauthorized(error)) throw error
      await client.logIn({ address: wallet.address, sign: (text) => wallet.signText(text) })
      await probe()
    })
  } catch (error) {
    if (!isUnauthorized(error) && !(error instanceof DebrosError && error.code === 'SQL_FAILED')) throw error
    const advice =
      'Anchat is not set up on this cluster, or not for you. Its operator can run: anchat --setup'
    throw new ChatError('NOT_SET_UP', `${advice} (${errorText(error)})`)
  }
}
