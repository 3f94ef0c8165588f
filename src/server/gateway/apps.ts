/** Apps registered in a namespace. */

import { z } from 'zod'
import type { App } from '../../api/index.ts'
import { GatewayError, invalidRequest } from './errors.ts'
import { get, json, type MainRoute, OK, post, route } from './route.ts'

const APP = z.object({
  app_id: z.string(),
  name: z.string(),
  public_key: z.string(),
  namespace: z.string(),
  created_at: z.iso.datetime(),
})

const TEXT = z.string().meta({ maxLength: 256 }).nullish()
const APP_INIT = z.object({ name: TEXT, public_key: TEXT })
const BODY = { schema: APP_INIT, refusal: 'invalid json body' }
/** An update needs at least one field. */
const CHANGES = APP_INIT.meta({
  not: { properties: { name: { type: 'null' }, public_key: { type: 'null' } } },
})

export const APP_ROUTES: readonly MainRoute[] = [
  get('/v1/apps', {
    summary: 'List the apps of the namespace, newest first',
    replies: { 200: z.object({ items: z.array(APP), count: z.int() }) },
    handle: async ({ services, options }) => {
      const items = (await services.apps.list(options)).map(itemOf)
      return json({ items, count: items.length })
    },
  }),
  post('/v1/apps', {
    summary: 'Register an app',
    body: BODY,
    replies: { 201: APP },
    handle: async ({ services, options, body }) => {
      return json(itemOf(await services.apps.create(initOf(body), options)), 201)
    },
  }),
  get('/v1/apps/{id}', {
    summary: 'One app',
    replies: { 200: APP },
    handle: async ({ services, options, parts }) => {
      const app = await services.apps.get(parts.id ?? '', options)
      if (app === undefined) throw notFound()
      return json(itemOf(app))
    },
  }),
  route('/v1/apps/{id}', ['PUT'], {
    summary: 'Update the name or key of an app',
    body: { ...BODY, schema: CHANGES },
    replies: { 200: OK },
    handle: async ({ services, options, parts, body }) => {
      const init = initOf(body)
      if (Object.keys(init).length === 0) throw invalidRequest('no fields to update')
      if (!(await services.apps.update(parts.id ?? '', init, options))) throw notFound()
      return json({ status: 'ok' })
    },
  }),
  route('/v1/apps/{id}', ['DELETE'], {
    summary: 'Remove an app',
    replies: { 200: OK },
    handle: async ({ services, options, parts }) => {
      if (!(await services.apps.remove(parts.id ?? '', options))) throw notFound()
      return json({ status: 'ok' })
    },
  }),
]

function itemOf({ id, name, publicKey, namespace, createdMs }: App): z.output<typeof APP> {
  const created_at = new Date(createdMs).toISOString()
  return { app_id: id, name, public_key: publicKey, namespace, created_at }
}

function initOf({ name, public_key }: z.output<typeof APP_INIT>): Partial<Pick<App, 'name' | 'publicKey'>> {
  return { ...(name != null && { name }), ...(public_key != null && { publicKey: public_key }) }
}

function notFound(): GatewayError {
  return new GatewayError('GATEWAY_APP_MISSING', 404, 'app not found')
}
