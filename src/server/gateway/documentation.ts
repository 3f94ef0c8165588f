/** Generates the API reference, as OpenAPI 3.1 and as a web page, from the schemas that validate requests. */
import { z } from 'zod'
import { escapeHtml, type HttpReply } from '../http/index.ts'
import { get, type JsonBody, json, type MainRoute } from './route.ts'

const ERROR = z.object({
  error: z.string(),
  code: z.string(),
  sql_code: z.string().optional(),
  sqlite_code: z.string().optional(),
  sqlite_extended_code: z.int().optional(),
  foreign_key: z.string().optional(),
  outcome: z.string().optional(),
})

/** Alternative security schemes: any one is enough. */
const CREDENTIALS = [{ key: [] }, { bearer: [] }, { user: [] }]

export function describeRoutes(
  routes: readonly MainRoute[],
  { version, requireAuth }: { readonly version: string; readonly requireAuth: boolean },
): Json {
  const paths = [...Map.groupBy(routes, ({ path }) => path)].map(([path, same]) => {
    const operations = same.flatMap((route) =>
      route.methods.map((method) => [method.toLowerCase(), describeRoute(route, method, requireAuth)]),
    )
    return [path, Object.fromEntries(operations)]
  })
  return {
    openapi: '3.1.0',
    info: {
      title: 'debros gateway',
      version,
      description: 'Replicated SQL, key-value storage and pub/sub over HTTP and WebSockets.',
    },
    servers: [{ url: '/', description: 'The gateway that serves this document' }],
    paths: Object.fromEntries(paths),
    components: {
      schemas: {
        Error: schemaOf(ERROR, 'output'),
        ...Object.fromEntries(routes.flatMap(eventOf)),
        ...Object.fromEntries(routes.flatMap(({ body }) => Object.entries(body?.components ?? {}))),
      },
      securitySchemes: {
        key: { type: 'apiKey', in: 'header', name: 'X-API-Key' },
        bearer: { type: 'http', scheme: 'bearer', description: 'An access token or an API key' },
        user: { type: 'http', scheme: 'basic', description: 'An operator from the credentials file' },
      },
    },
  }
}

/**
 * Returns the schema of a route's server-sent events as a named component. OpenAPI cannot describe such events, so the
 * route just mentions that name.
 */
function eventOf({ path, event }: MainRoute): [name: string, schema: Json][] {
  return event === undefined ? [] : [[eventName(path), schemaOf(event, 'output')]]
}

/** Derives an event schema's name from a route's path: `DbChangesEvent` for `/v1/db/changes`. */
function eventName(path: string): string {
  const [, , ...words] = path.split('/')
  return `${words.map((word) => word.charAt(0).toUpperCase() + word.slice(1)).join('')}Event`
}

/** The group that a path belongs to: `storage` in `/v1/storage/get`. */
function groupOf({ path }: MainRoute): string {
  const [, first = '', second = ''] = path.split('/')
  if (first === 'v2' || first === 'v3') return 'libsql'
  if (first !== 'v1') return first === '.well-known' ? 'auth' : 'gateway'
  return ['health', 'status', 'version', 'ws', 'openapi.json', 'docs'].includes(second) ? 'gateway' : second
}

function describeRoute(route: MainRoute, method: string, requireAuth: boolean): Json {
  const { path, summary, query = {}, replies, event } = route
  const note = event === undefined ? route.note : `The data of each event is a ${eventName(path)}, in JSON`
  const parts = [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => name)
  const parameters = [
    ...parts.map((name) => ({ name, in: 'path', required: true, schema: { type: 'string', minLength: 1 } })),
    ...Object.entries(query).map(([name, given]) => {
      const required = name === route.needs
      const { description, ...schema } =
        typeof given === 'string'
          ? { description: given, type: 'string', ...(required && { minLength: 1 }) }
          : schemaOf(given, 'input')
      return { name, in: 'query', description, required, schema }
    }),
  ]
  return {
    summary,
    description: note,
    tags: [groupOf(route)],
    operationId: `${method.toLowerCase()}${path.replaceAll(/[^A-Za-z0-9]+/g, '_')}`,
    ...(parameters.length > 0 && { parameters }),
    ...(method !== 'GET' && describeBody(route)),
    responses: {
      ...Object.fromEntries(Object.entries(replies).map(([status, reply]) => [status, describeReply(reply)])),
      default: {
        description: 'An error',
        content: { 'application/json': { schema: { $ref: '#/components/schemas/Error' } } },
      },
    },
    security: securityOf(route, requireAuth),
  }
}

/**
 * Returns a route's OpenAPI security requirements. Optional credentials are listed too, because generated clients would
 * otherwise never send them.
 */
function securityOf(
  { access, takesCredential = access !== 'public' }: MainRoute,
  requireAuth: boolean,
): readonly Json[] {
  if (!takesCredential) return []
  return requireAuth && access !== 'public' ? CREDENTIALS : [...CREDENTIALS, {}]
}

function describeBody({ body, rawBody, ignoresUnknown }: MainRoute): Json {
  if (body !== undefined) {
    const content = {
      'application/json': { schema: ignoresUnknown ? schemaOfBody(body) : closed(schemaOfBody(body)) },
    }
    return { requestBody: { required: true, content } }
  }
  if (rawBody === undefined) return {}
  const content = { 'application/octet-stream': { schema: { type: 'string', format: 'binary' } } }
  return { requestBody: { description: rawBody, content } }
}

function schemaOfBody({ schema, needs }: JsonBody): Json {
  const described = schemaOf(schema, 'input')
  if (needs === undefined) return described
  const properties = described.properties as Readonly<Record<string, Json>>
  const needed = needs.map((name) => [name, { ...properties[name], type: 'string', minLength: 1 }])
  return { ...described, properties: { ...properties, ...Object.fromEntries(needed) }, required: needs }
}

/** Says that objects have no other fields, as `checkFields` demands. */
function closed(schema: Json): Json {
  const { properties, items } = schema as {
    readonly properties?: Record<string, Json>
    readonly items?: Json
  }
  if (items !== undefined) return { ...schema, items: closed(items) }
  if (properties === undefined) return schema
  const fields = Object.entries(properties).map(([name, field]) => [name, closed(field)])
  return { ...schema, properties: Object.fromEntries(fields), additionalProperties: false }
}

/** A readable summary of the fields: `{wallet, name?}` */
function fieldsOf(body: JsonBody): string {
  const { properties = {}, required = [] } = schemaOfBody(body) as {
    readonly properties?: object
    readonly required?: readonly string[]
  }
  const names = Object.keys(properties).map((name) => (required.includes(name) ? name : `${name}?`))
  return `{${names.join(', ')}}`
}

const CONTENT_TYPE = /^[a-z]+\/[a-z-]+$/

function describeReply(reply: z.ZodType | string): Json {
  if (typeof reply !== 'string') {
    return { description: 'Success', content: { 'application/json': { schema: schemaOf(reply, 'output') } } }
  }
  if (!CONTENT_TYPE.test(reply)) return { description: reply }
  return { description: 'Success', content: { [reply]: { schema: schemaOfContent(reply) } } }
}

function schemaOfContent(type: string): Json {
  if (type === 'text/event-stream') return {} // any type, because SSE-aware clients return parsed events
  return { type: 'string', ...(type.startsWith('application/') && { format: 'binary' }) }
}

type Json = Readonly<Record<string, unknown>>

const INT32_MAX = 2 ** 31 - 1

/**
 * Converts a Zod schema to JSON Schema. Avoids constructs that, although valid, client code generators cannot express
 * in their target languages.
 */
export function schemaOf(schema: z.ZodType, io: 'input' | 'output'): Json {
  const { $schema: _version, ...rest } = z.toJSONSchema(schema, { io, unrepresentable: 'any' })
  return plain(rest, io === 'output')
}

function plain(schema: Json, isReply: boolean): Json {
  const inner = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(inner)
    return typeof value === 'object' && value !== null ? plain(value as Json, isReply) : value
  }
  const result: Record<string, unknown> = { ...schema }
  for (const key of ['items', 'anyOf', 'additionalProperties']) {
    if (key in result) result[key] = inner(result[key])
  }
  // Allow unknown fields in responses, because later versions may add some.
  if (isReply && result.additionalProperties === false) delete result.additionalProperties
  if (schema.properties !== undefined) {
    const members = Object.entries(schema.properties as Json).filter(
      ([name], _, all) => !isSecondSpelling(name, all),
    )
    result.properties = Object.fromEntries(members.map(([name, value]) => [name, inner(value)]))
    const required = schema.required as readonly string[] | undefined
    if (required) result.required = required.filter((name) => members.some(([member]) => member === name))
  }
  return nullableOf(schema.type === 'integer' ? sized(result, isReply) : result)
}

/**
 * Whether a field is the camelCase duplicate of a snake_case field. Some responses have both for older clients, but the
 * names would collide in generated Go or Python.
 */
function isSecondSpelling(name: string, members: readonly (readonly [string, unknown])[]): boolean {
  const snake = name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
  return snake !== name && members.some(([member]) => member === snake)
}

/** Marks large integers as `int64`, because generated Java and C# clients otherwise use 32 bits. */
function sized({ minimum, maximum, ...rest }: Json, isReply: boolean): Json {
  const [least, most] = [Number(minimum ?? 0), Number(maximum ?? 0)]
  return {
    ...rest,
    // In responses, omit bounds that merely state JavaScript's safe integer range; they only matter in requests.
    ...(minimum !== undefined && !(isReply && least === Number.MIN_SAFE_INTEGER) && { minimum }),
    ...(maximum !== undefined && !(isReply && most === Number.MAX_SAFE_INTEGER) && { maximum }),
    ...((least < -INT32_MAX || most > INT32_MAX) && { format: 'int64' }),
  }
}

/** Turns `anyOf` of a type and null into a nullable type, because code generators create a class for each union. */
function nullableOf(schema: Json): Json {
  const { anyOf, ...rest } = schema
  const [first, second, ...more] = (anyOf ?? []) as readonly Json[]
  if (typeof first?.type !== 'string' || second?.type !== 'null' || more.length > 0) return schema
  const values = first.enum as readonly unknown[] | undefined
  return { ...first, ...rest, type: [first.type, 'null'], ...(values && { enum: [...values, null] }) }
}

/** The routes that serve the API reference, as OpenAPI and as a web page. */
export function documentationRoutes(routes: readonly MainRoute[]): readonly MainRoute[] {
  return [
    get('/v1/openapi.json', {
      access: 'public',
      summary: 'Get the OpenAPI 3.1 document',
      replies: { 200: 'application/json' },
      handle: ({ gateway: { build, requireAuth } }) => {
        return json(describeRoutes(routes, { version: build.version, requireAuth }))
      },
    }),
    get('/v1/docs', {
      access: 'public',
      summary: 'Get the API reference as HTML',
      replies: { 200: 'text/html' },
      handle: () => pageOf(routes),
    }),
    // Redirect to the API reference, for people who open the base URL that the gateway logs. The redirect is relative,
    // because a proxy may serve the gateway under a path prefix.
    get('/', {
      access: 'public',
      summary: 'Redirect to the API reference',
      replies: { 302: 'Location: v1/docs' },
      handle: () => ({ status: 302, headers: { location: 'v1/docs' } }),
    }),
  ]
}

const STYLE = `body{font:16px/1.5 system-ui,sans-serif;max-width:60rem;margin:2rem auto;padding:0 1rem;color:#222}
h2{margin-top:2.5rem;text-transform:capitalize}code{font:14px ui-monospace,monospace}
article{border-top:1px solid #ddd;padding:.75rem 0}b{color:#06c;font-size:.8rem;margin-right:.5rem}
p{margin:.25rem 0}dl{display:grid;grid-template-columns:10rem 1fr;gap:0 1rem;margin:.5rem 0;font-size:.9rem}
dd{margin:0;overflow-wrap:anywhere}
@media(prefers-color-scheme:dark){body{background:#111;color:#ddd}article{border-color:#333}b{color:#6bf}}`

function pageOf(routes: readonly MainRoute[]): HttpReply {
  const sections = [...Map.groupBy(routes, groupOf)].map(([group, list]) => {
    return `<section><h2>${escapeHtml(group)}</h2>${list.map(articleOf).join('')}</section>`
  })
  const body = `<!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>debros gateway</title><style>${STYLE}</style><h1>debros gateway</h1>
<p>OpenAPI document: <a href="openapi.json">openapi.json</a>. Errors are <code>{error, code}</code>.</p>${sections.join('')}</html>`
  const policy = "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'"
  return { status: 200, type: 'html', body, headers: { 'content-security-policy': policy } }
}

function articleOf({ path, methods, summary, note, access, query = {}, body, rawBody }: MainRoute): string {
  const facts = [
    ...Object.entries(query).map(([name, given]) => {
      return [`?${name}=`, typeof given === 'string' ? given : given.description]
    }),
    ...(body === undefined
      ? []
      : [['Body', body.refusal.replace(/^invalid (?:json )?body:? ?(?:expected )?/, '') || fieldsOf(body)]]),
    ...(rawBody === undefined ? [] : [['Body', rawBody]]),
    ...(note === undefined ? [] : [['Or', note]]),
    ...(access === 'public' ? [['Credential', 'not needed']] : []),
  ]
  const list = facts.map(([name = '', text = '']) => {
    return `<dt><code>${escapeHtml(name)}</code></dt><dd>${escapeHtml(text)}</dd>`
  })
  const title = `<b>${methods.join(' ')}</b><code>${escapeHtml(path)}</code>`
  return `<article>${title}<p>${escapeHtml(summary)}</p><dl>${list.join('')}</dl></article>`
}
