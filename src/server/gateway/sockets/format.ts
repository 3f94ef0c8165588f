/**
 * The format of messages on a WebSocket: either their bytes, or JSON that contains them. The network's first clients
 * expect the former, later ones the latter. The gateway distinguishes them by how they connect.
 */

import type { ReplayEvent } from '../../../api/index.ts'
import { hasCredentialInUrl } from '../../http/index.ts'
import { flagIn, toBase64 } from '../parameters.ts'

export type Format = 'raw' | 'envelope'

const PROTOCOLS: Readonly<Record<string, Format>> = {
  'debros.raw.v1': 'raw',
  'debros.envelope.v1': 'envelope',
}

/** The subprotocol to agree on. At `/`, that is the highest version of Hrana. */
export function protocolFor(url: string, offered: ReadonlySet<string>): string | undefined {
  if (/^\/(?:\?|$)/.test(url)) return ['hrana3', 'hrana2', 'hrana1'].find((name) => offered.has(name))
  return [...offered].find((name) => name in PROTOCOLS)
}

/** The first indication counts. Only clients that want envelopes put their credential into the query. */
export function formatFor(query: URLSearchParams, protocols: readonly string[], usual: Format): Format {
  const asked = query.get('format')
  if (asked === 'raw' || asked === 'envelope') return asked
  const [agreed] = protocols.flatMap((protocol) => PROTOCOLS[protocol] ?? [])
  if (agreed !== undefined) return agreed
  const isLater = flagIn(query, 'presence') || hasCredentialInUrl(query)
  return isLater ? 'envelope' : usual
}

export function protocolsIn(header: string | undefined): readonly string[] {
  return (header ?? '').split(',').map((protocol) => protocol.trim())
}

type Presence = Extract<ReplayEvent, { type: 'join' | 'leave' | 'update' }>

/** Uses the field names that clients expect. */
export function envelopeOf(topic: string, event: Exclude<ReplayEvent, { type: 'lost' }>): object {
  if (event.type === 'live') {
    return { type: 'caught_up', cursor: event.cursor, timestamp: Date.now(), topic }
  }
  if (event.type === 'reset') return { ...event, timestamp: Date.now(), topic }
  if (event.type !== 'message') return presenceOf(topic, event)
  const { data, cursor, publishedMs: timestamp } = event
  return { data: toBase64(data), timestamp, topic, cursor }
}

function presenceOf(topic: string, { type, member }: Presence): object {
  return { type: `presence.${type}`, member_id: member.id, timestamp: Date.now(), topic, meta: member.meta }
}
