/**
 * A baton is the token with which a Hrana client continues a stream over HTTP. Our batons hold the stream's whole
 * state, so they work at any gateway and never expire by themselves. The signing key is the caller's credential, which
 * binds a baton to that credential and needs no secret shared by gateways. A caller can therefore forge its own batons,
 * so their content is as untrusted as the rest of the request.
 */

import { createHmac, randomUUID, timingSafeEqual } from 'node:crypto'
import { z } from 'zod'
import { ownerName } from '../../../api/access/index.ts'
import type { GatewayCaller } from '../authentication.ts'
import { GatewayError } from '../errors.ts'
import { StoredTexts } from './stored-texts.ts'
import { Stream } from './stream.ts'

interface HttpStream {
  readonly stream: Stream
  readonly texts: StoredTexts
}

const COUNTER = z.string().max(20).transform(BigInt).pipe(z.int64())

const CONTENT = z.object({
  session: z.object({
    lastInsertId: COUNTER,
    changes: COUNTER,
    totalChanges: COUNTER,
    settings: z.record(z.string(), z.number()),
  }),
  transaction: z.string().optional(),
  texts: z.array(z.tuple([z.int32(), z.string()])),
})

function signatureOf(content: string, { namespace, credential, principal }: GatewayCaller): string {
  const key = `${namespace} ${credential ?? ownerName(principal) ?? ''}`
  return createHmac('sha256', key).update(content).digest('base64url')
}

export function toBaton({ stream, texts }: HttpStream, caller: GatewayCaller): string {
  stream.answered()
  const all = { nonce: randomUUID(), ...stream.state, texts: texts.entries }
  const json = JSON.stringify(all, (_, value) => (typeof value === 'bigint' ? String(value) : value))
  const content = Buffer.from(json).toString('base64url')
  return `${content}.${signatureOf(content, caller)}`
}

/** Restores a stream from its baton, or opens a new stream if there is no baton. */
export function fromBaton(baton: string | null | undefined, caller: GatewayCaller): HttpStream {
  if (!baton) return { stream: new Stream(), texts: new StoredTexts() }
  try {
    const [content = '', signature = ''] = baton.split('.', 2)
    if (timingSafeEqual(Buffer.from(signature), Buffer.from(signatureOf(content, caller)))) {
      const { texts, ...state } = CONTENT.parse(JSON.parse(Buffer.from(content, 'base64url').toString()))
      return { stream: new Stream(state), texts: new StoredTexts(texts) }
    }
  } catch {
    // A malformed baton is reported like any other invalid one.
  }
  throw new GatewayError(
    'STREAM_EXPIRED',
    400,
    'the baton is not valid with this credential; open a new stream',
  )
}
