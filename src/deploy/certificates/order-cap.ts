/**
 * Caps the orders for a host at a CA: each holds one of a few slots for a while. The slots are stored unencrypted and apart
 * from the app, so that neither a wrong secret nor a lost record frees them, and they expire by the CA's clock.
 */
import { hash } from 'node:crypto'
import { z } from 'zod'
import { decodeText } from '../../base/index.ts'
import type { HostingNode } from '../types.ts'
import type { CertificateAuthority } from './authority.ts'
import type { PendingOrder } from './stored.ts'

/** No namespace has this name. */
const APP = ':orders'
/** Let's Encrypt allows five failed validations an hour, and five certificates a week. */
const SLOTS_MAX = 5
export const ORDER_SLOT_MS = { unissued: 3_600_000, issued: 7 * 86_400_000 }
const SLOTS = z.array(z.object({ id: z.string(), untilMs: z.number() }))

/** Throws unless the order has a slot, or one is free. Returns a function that holds it for so long from now. */
export async function findOrderSlot(
  { deployments }: HostingNode,
  ca: CertificateAuthority,
  host: string,
  order: PendingOrder,
): Promise<(forMs: number) => Promise<void>> {
  const name = `${host} ${ca.url}`
  const id = hash('sha256', order.key)
  const record = (await deployments.records(APP)).find((one) => one.name === name)
  const slots = record === undefined ? [] : SLOTS.parse(JSON.parse(decodeText(record.value)))
  const others = slots.filter((slot) => slot.id !== id && slot.untilMs > ca.nowMs)
  if (others.length >= SLOTS_MAX) {
    const free = new Date(Math.min(...others.map(({ untilMs }) => untilMs))).toISOString()
    throw new Error(`the cap of ${SLOTS_MAX} recent orders is reached; the next is possible at ${free}`)
  }
  let version = record?.version ?? 0
  return async (forMs) => {
    const value = Buffer.from(JSON.stringify([...others, { id, untilMs: ca.nowMs + forMs }]))
    if (!(await deployments.swap({ app: APP, name, version, value })))
      throw new Error('another node is ordering')
    version++
  }
}
