/**
 * Rejects the query parameters and the fields of a body that a route does not describe. If they were ignored, the
 * request would run without the expiry, the condition or the namespace that it was meant to have.
 */
import { z } from 'zod'
import { adviceFor } from '../../api/index.ts'
import { decodeText } from '../../base/index.ts'
import { CREDENTIAL_PARAMETERS, type HttpRequest } from '../http/index.ts'
import type { GatewayCaller } from './authentication.ts'
import { GatewayError, invalidRequest } from './errors.ts'
import type { Route } from './route.ts'

type Described = Pick<Route, 'access' | 'query' | 'needs' | 'body' | 'rawBody' | 'ignoresUnknown'>

/** Options of the client library that a request cannot have. */
const ADVICE = new Map([
  ['namespace', 'the credential selects the namespace'],
  ['caller', "send that user's credential instead"],
])

export function checkQuery(route: Described, query: URLSearchParams, caller: GatewayCaller): void {
  // Monitors and links add parameters of their own to pages such as /health.
  const isPage = route.access === 'public' && route.query === undefined && route.body === undefined
  if (query.size === 0 || route.ignoresUnknown || isPage) return
  const names = Object.keys(route.query ?? {})
  for (const [name, value] of query) {
    if (CREDENTIAL_PARAMETERS.includes(name)) continue // `Authentication` decides where they are allowed
    if (name === 'namespace' && route.access !== 'public') {
      if (value === caller.namespace) continue
      if (names.includes(name)) throw new GatewayError('NOT_AUTHORIZED', 403, 'namespace mismatch')
      const rule = `the credential selects the namespace, so ?namespace= can only be "${caller.namespace}"`
      throw invalidRequest(`${rule}; for another, send a credential of that namespace`)
    }
    // A composite key is given as `key.COLUMN`.
    if (!names.includes(name) && !(route.needs === 'key' && name.startsWith('key.'))) {
      const isField =
        route.body?.schema instanceof z.ZodObject && Object.hasOwn(route.body.schema.shape, name)
      const advice = isField ? 'it belongs in the body' : (ADVICE.get(name) ?? adviceFor(name, names))
      throw invalidRequest(`unknown query parameter "${name}"; ${advice}`)
    }
    if (query.getAll(name).length > 1) throw invalidRequest(`give the query parameter "${name}" only once`)
  }
}

/** Checks the objects at every depth of `value`. Wrong types are left to the schema. */
export function checkFields(schema: z.core.$ZodType, value: unknown, query: Route['query'] = {}): void {
  if (typeof value !== 'object' || value === null) return
  if (schema instanceof z.ZodOptional || schema instanceof z.ZodNullable || schema instanceof z.ZodDefault)
    checkFields(schema.unwrap(), value)
  else if (schema instanceof z.ZodArray && Array.isArray(value))
    for (const item of value) checkFields(schema.element, item)
  else if (schema instanceof z.ZodObject && !Array.isArray(value)) {
    const { shape } = schema
    for (const [name, field] of Object.entries(value)) {
      if (!Object.hasOwn(shape, name)) {
        const advice = Object.hasOwn(query, name) ? 'it belongs in the query string' : ADVICE.get(name)
        throw invalidRequest(`unknown field "${name}"; ${advice ?? adviceFor(name, Object.keys(shape))}`)
      }
      checkFields(shape[name], field)
    }
  }
}

const NO_FIELDS = z.object({})

/** For a route that takes no body. One that `needs` a parameter checks the body itself. */
export async function checkNoBody(route: Described, { body }: HttpRequest): Promise<void> {
  if (route.body ?? route.rawBody ?? route.needs ?? route.ignoresUnknown) return
  const text = decodeText(await body.read())
  let document: unknown
  try {
    document = JSON.parse(text || '{}')
  } catch {
    throw invalidRequest('this route takes no body')
  }
  checkFields(NO_FIELDS, document, route.query)
}
