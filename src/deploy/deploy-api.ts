/** Serves the calls of `debros deploy`. Every caller needs a deploy key, even one on this machine. */

import { z } from 'zod'
import { DebrosError, errorMessage } from '../base/index.ts'
import type { IncomingRequest, OutgoingResponse } from '../server/http/index.ts'
import { activated, keepRestoredSecrets, restoredOf, rolledBack, switchTo, withSecret } from './changes.ts'
import {
  CHUNK_HASHES,
  CONTENT,
  DEPLOY_LIMITS,
  type DeployCalls,
  type DeployProgress,
  decodeChunks,
  deployFailed,
  generationOf,
  PROGRESS_TYPE,
  parseAs,
  SECRET_NAME,
} from './format/index.ts'
import type { HostedApp } from './hosted-app.ts'
import { callMembers } from './members.ts'
import { monitorOf } from './monitor.ts'
import { type DeployCaller, deploy } from './new-deployment.ts'
import { runOnce } from './scripts.ts'

const SESSION_MS = 60 * 60_000
const HEARTBEAT_MS = 10_000
/** A caller that reads more slowly misses lines of a release script's output. */
const UNREAD_BYTES_MAX = 4 * 1024 * 1024
const DEPLOYMENT = z.object({
  manifest: CONTENT,
  page: z.enum(['report', 'strict']).optional(),
  needsHome: z.boolean().optional(),
})
const SCRIPT = z.object({ code: CONTENT, name: z.string().max(200) })
const SECRET_CHANGE = z.object({
  name: SECRET_NAME,
  change: z.enum(['set', 'delete', 'rotate']),
  value: z.string().optional(),
})

type Handlers = {
  readonly [Name in keyof DeployCalls]: (
    app: HostedApp,
    body: Buffer,
    caller: DeployCaller & { readonly generation: number },
  ) => Promise<DeployCalls[Name][1]>
}

const HANDLERS: Handlers = {
  list: (app) => monitorOf(app).overview(),
  session: (app) => app.issueKey({ name: 'debros deploy', rights: ['admin'], lifetimeMs: SESSION_MS }),
  async missing({ node: { deployments }, site }, body) {
    const { hashes } = read(z.object({ hashes: CHUNK_HASHES }), body)
    await deployments.touch(site.namespace, hashes)
    const stored = await deployments.chunkSizes(site.namespace)
    return { hashes: hashes.filter((hash) => !stored.has(hash)) }
  },
  async chunk({ node, site }, body) {
    node.quotas.takeDisk(body.length)
    await node.deployments.putChunk(site.namespace, body)
    return {}
  },
  async chunks({ node, site }, body) {
    node.quotas.takeDisk(body.length)
    await node.deployments.putChunk(site.namespace, ...decodeChunks(body))
    return {}
  },
  async platforms(app) {
    return { platforms: (await callMembers(app, 'platform', null)).flatMap(({ result }) => result ?? []) }
  },
  async deploy(app, body, caller) {
    using _heartbeat = setInterval(() => caller.report({}), HEARTBEAT_MS)
    return await deploy(app, read(DEPLOYMENT, body), caller)
  },
  async run(app, body, { report }) {
    using _heartbeat = setInterval(() => report({}), HEARTBEAT_MS)
    return await runOnce(app, read(SCRIPT, body), report)
  },
  rollback: (app, body) =>
    switchTo(app, (state) => rolledBack(state, read(z.object({ to: z.int().optional() }), body).to)),
  activate: (app) => switchTo(app, (state) => activated(app, state)),
  secret: (app, body) => switchTo(app, (state) => withSecret(app, state, read(SECRET_CHANGE, body))),
  secrets: (app, body) =>
    switchTo(app, (state) =>
      Object.entries(read(z.object({ values: z.record(SECRET_NAME, z.string()) }), body).values).reduce(
        (changed, [name, value]) => withSecret(app, changed, { name, change: 'set', value }),
        state,
      ),
    ),
  generation: async (app) => ({ generation: validGeneration(app) }),
  async revoke(app, _, { generation }) {
    await switchTo(app, (state) => ({ ...state, generation }))
    return { generation }
  },
  renew: (app, body) =>
    app.certificates.renew(app, read(z.object({ which: z.string().max(253) }), body).which),
  async logs(app, body) {
    const { cursors } = read(z.object({ cursors: z.record(z.string(), z.number()) }), body)
    return await monitorOf(app).logs(cursors)
  },
}

export async function serveDeployCall(
  apps: ReadonlyMap<string, HostedApp>,
  { namespace, name }: { readonly namespace: string; readonly name: string },
  request: IncomingRequest,
  response: OutgoingResponse,
): Promise<void> {
  const app = apps.get(namespace)
  const report = (progress: DeployProgress): void => {
    if (!request.headers.accept?.includes(PROGRESS_TYPE) || response.destroyed) return
    if (progress.output !== undefined && response.writableLength > UNREAD_BYTES_MAX) {
      // What a one-off script prints may be its result, so a gap must not pass unnoticed.
      if (name === 'run') response.destroy()
      return
    }
    if (!response.headersSent)
      response.writeHead(200, {
        'content-type': PROGRESS_TYPE,
        'cache-control': 'no-store',
        'x-accel-buffering': 'no',
      })
    response.write(`${JSON.stringify(progress)}\n`)
  }
  const send = (status: number, body: object): void => {
    if (response.headersSent) return void response.end(`${JSON.stringify({ result: { status, body } })}\n`)
    const headers = { 'content-type': 'application/json', 'cache-control': 'no-store' }
    response
      .writeHead(status, { ...headers, ...(!request.complete && { connection: 'close' }) })
      .end(JSON.stringify(body))
  }
  try {
    const key = request.headers.authorization?.replace(/^Bearer /i, '') ?? ''
    const generation = app && generationOf(app.node.secret(), app.site.namespace, key)
    if (app === undefined || generation === undefined) throw wrongKey(apps, namespace, key)
    if (request.method !== 'POST' || !Object.hasOwn(HANDLERS, name))
      throw deployFailed('there is no such call')
    const body = await bodyOf(request)
    const authorize = async (): Promise<void> => {
      await app.catchUp()
      // The secret may have been rotated while the call waited, or while this node lagged.
      await app.node.secretWatch.check()
      const isRetired = generationOf(app.node.secret(), app.site.namespace, key) === undefined
      app.records.checkReadable('state') // it says which keys are revoked
      // Starting from scratch would generate new secrets, which cannot decrypt the restored data.
      if (name !== 'list' && app.state.versions.length === 0) app.records.checkReadable('restored')
      if (isRetired || generation < validGeneration(app))
        throw new DebrosError('AUTH_INVALID', 'this deploy key was revoked')
    }
    await authorize()
    await keepRestoredSecrets(app) // or the background job would conflict with this call's change
    await app.sync()
    send(200, await HANDLERS[name as keyof Handlers](app, body, { generation, report, authorize })) // checked above
  } catch (error) {
    const {
      code = 'DEPLOY_FAILED',
      outcome = 'unknown',
      retryable = false,
    } = error instanceof DebrosError ? error : {}
    send(code === 'AUTH_INVALID' ? 401 : retryable || code === 'CLUSTER_SECRET_WRONG' ? 503 : 422, {
      error: errorMessage(error),
      code,
      outcome,
    })
  }
}

/** Only the holder of another app's key learns that app's name. */
function wrongKey(apps: ReadonlyMap<string, HostedApp>, namespace: string, key: string): DebrosError {
  const [other] =
    [...apps].find(([name, app]) => app.hasSecret && generationOf(app.node.secret(), name, key)) ?? []
  return new DebrosError(
    'AUTH_INVALID',
    other === undefined
      ? `this is not a deploy key of this app and cluster, or the node was started without this --app (${namespace})`
      : `this is the deploy key of the app ${other}, not of ${namespace}. Check "namespace" in debros.json`,
  )
}

/** A restore must not make revoked keys valid again. */
function validGeneration(app: HostedApp): number {
  return Math.max(app.state.generation, restoredOf(app)?.generation ?? 0)
}

async function bodyOf(request: IncomingRequest): Promise<Buffer> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of request.iterator({ destroyOnReturn: false })) {
    bytes += chunk.length
    if (bytes > DEPLOY_LIMITS.chunkBytes) throw deployFailed('the request exceeds 1 MiB')
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}

function read<Schema extends z.ZodType>(schema: Schema, body: Buffer): z.output<Schema> {
  let document: unknown
  try {
    document = JSON.parse(body.toString())
  } catch {
    throw deployFailed('the request is not JSON') // the parser's own message could quote a secret
  }
  return parseAs(schema, 'the request', document)
}
