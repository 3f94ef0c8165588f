/** Stores and lists keys through the gateways. */

import { HistoryRecorder } from '../../../checkers/history.ts'
import type { SetInput, SetOutput } from '../../../checkers/models.ts'
import type { HostNode } from '../node.ts'
import { settle, UnexpectedAnswer, type Workload, type WorkloadKind } from './workload.ts'

const PREFIX = 'set/'
const LISTED_MAX = 10_000
/** A power failure can leave a hole only in a LevelDB journal that spans several 32 KiB blocks. */
const VALUE_BYTES = 2_048
const ASK_MS = 5_000
/** The gateway's status for an unknown outcome. */
const UNKNOWN = 520

/** The gateway answered with an error, or not at all. */
class GatewayFailure extends Error {
  readonly outcome: 'not-applied' | 'unknown'

  constructor(message: string, outcome: 'not-applied' | 'unknown') {
    super(message)
    this.outcome = outcome
  }
}

async function ask(node: HostNode, path: string, init: RequestInit = {}): Promise<string> {
  const signal = AbortSignal.timeout(ASK_MS)
  const answer = await fetch(node.gatewayUrl + path, { ...init, signal })
    .then(async (response) => ({ status: response.status, text: await response.text() }))
    .catch((error) => {
      // If the connection was refused, nothing was sent.
      const outcome = error.cause?.code === 'ECONNREFUSED' ? 'not-applied' : 'unknown'
      throw new GatewayFailure(String(error), outcome)
    })
  if (answer.status < 300) return answer.text
  if (answer.status >= 400 && answer.status < 500)
    throw new UnexpectedAnswer(`the gateway answers ${answer.status}: ${answer.text}`)
  throw new GatewayFailure(answer.text, answer.status === UNKNOWN ? 'unknown' : 'not-applied')
}

async function list(node: HostNode): Promise<string[]> {
  const { keys } = JSON.parse(await ask(node, `/v1/storage/list?prefix=${PREFIX}&limit=${LISTED_MAX}`))
  return (keys as string[]).map((key) => key.slice(PREFIX.length))
}

export const gatewaySet: WorkloadKind = {
  name: 'set',
  what: 'keys are stored and listed through the gateways; none is lost',
  create(now): Workload {
    const recorder = new HistoryRecorder<SetInput, SetOutput>({ now })
    let elements = 0
    return {
      name: 'set',
      clients: 2,
      setup: async () => {},
      async step({ client, node, prng }) {
        // Longer lists would come in pages, which do not show a single moment.
        if (prng.chance(0.4) || elements === LISTED_MAX) {
          await settle(recorder.invoke(client, { type: 'read' }), 'reads', () => list(node))
          return
        }
        const element = `${client}.${++elements}`
        await settle(recorder.invoke(client, { type: 'add', element }), 'writes', async () => {
          await ask(node, `/v1/storage/put?key=${PREFIX}${element}`, {
            method: 'PUT',
            body: element.padEnd(VALUE_BYTES),
          })
          return null
        })
      },
      async finish({ client, node }) {
        await settle(recorder.invoke(client, { type: 'read' }), 'reads', () => list(node))
      },
      histories: () => [{ name: 'set', checker: 'set', operations: recorder.history() }],
    }
  },
}
