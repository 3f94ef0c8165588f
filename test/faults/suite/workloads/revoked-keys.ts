/** Issues, uses and revokes API keys during faults. */
import { setTimeout as sleep } from 'node:timers/promises'
import { DebrosError } from '../../../../src/base/index.ts'
import { HistoryRecorder } from '../../../checkers/history.ts'
import type { KeyInput } from '../check-keys.ts'
import { NetworkClients } from './network-clients.ts'
import { settle, type Workload, type WorkloadKind } from './workload.ts'

/** Nodes that learn of a revocation refuse the key within a second. */
const SPREAD_MS = 2_000
const KEPT = 5

export const revokedKeys: WorkloadKind = {
  name: 'keys',
  what: 'API keys are made, used and revoked; a revoked one lets nobody write any more',
  create(now): Workload {
    const recorder = new HistoryRecorder<KeyInput, string | null>({ now })
    const clients = new NetworkClients()
    const revoked: { readonly id: string; readonly text: string }[] = []

    /** A write with the key. A refusal is a valid answer, too. */
    const use = async (client: string, id: string, text: string): Promise<void> => {
      const user = clients.with(text)
      await settle(recorder.invoke(client, { type: 'use', id }), 'writes', async () => {
        try {
          await user.storage().put(`written with ${id}`, 'x')
          return 'let in'
        } catch (error) {
          if (error instanceof DebrosError && /^AUTH_|^NOT_AUTHORIZED/.test(error.code)) return 'refused'
          throw error
        }
      })
      await user.disconnect()
    }

    return {
      name: 'keys',
      clients: 1,
      setup: (cluster) => clients.setup(cluster),
      async step({ client }) {
        const keys = clients.for(client).keys()
        let made: { readonly id: string; readonly text: string } | undefined
        const issuing = recorder.invoke(client, { type: 'issue' })
        await settle(issuing, 'writes', async () => {
          made = await keys.issue({ name: 'for a moment', rights: ['write'] })
          return made.id
        })
        if (made === undefined) return
        const { id, text } = made
        await use(client, id, text)
        const isRevoked = await settle(
          recorder.invoke(client, { type: 'revoke', id }),
          'writes',
          async () => {
            await keys.revoke(id)
            return null
          },
        )
        if (!isRevoked) return
        revoked.push({ id, text })
        await sleep(SPREAD_MS)
        await use(client, id, text)
      },
      async finish({ client }) {
        for (const { id, text } of revoked.slice(-KEPT)) await use(client, id, text)
      },
      histories: () => [{ name: 'keys', checker: 'keys', operations: recorder.history() }],
      close: () => clients.close(),
    }
  },
}
