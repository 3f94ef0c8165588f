/** The apps of all namespaces (see AppService), in the database `_system`. */
import { hash, randomBytes } from 'node:crypto'
import { type Authorization, authorize, ownerName, type Right, reauthorized } from '../../api/access/index.ts'
import type { App, AppInit, AppService, CallOptions, RequestOptions } from '../../api/index.ts'
import { checkNamespace, DEFAULT_NAMESPACE, DebrosError } from '../../base/index.ts'
import { limitsOf, principalIn } from '../../cluster/index.ts'
import type { SqlResult } from '../../sql/index.ts'
import type { CatchUp } from '../freshness.ts'
import type { Identity } from '../identity.ts'
import { APP_TEXT_LENGTH_MAX, APPS_MAX } from '../limits.ts'
import { NOW } from '../statements.ts'
import type { SystemDatabase, SystemStatement } from '../system-database.ts'
import { APPS_SCHEMA } from '../users/login-statements.ts'

const COLUMNS = 'app, namespace, app_name, public_key, created'

interface AppsComponents {
  readonly system: Pick<SystemDatabase, 'read' | 'write'>
  readonly identity: Pick<Identity, 'decide' | 'recheck' | 'settling' | 'writeLimitsOf'>
  readonly catchUp: CatchUp
}

export class Apps implements AppService {
  readonly #components: AppsComponents

  constructor(components: AppsComponents) {
    this.#components = components
  }

  async list(options: CallOptions = {}): Promise<readonly App[]> {
    return await this.#read('ORDER BY created DESC, app', {}, options)
  }

  async get(id: string, options: CallOptions = {}): Promise<App | undefined> {
    const [app] = await this.#read('AND app = :app', { app: id }, options)
    return app
  }

  async create(init: AppInit = {}, options: CallOptions & RequestOptions = {}): Promise<App> {
    const { namespace, principal } = this.#authorize('write', options)
    const { name = '', publicKey = '' } = checkTexts(init)
    // A retry is recognized by its statements, so it must get the same id.
    const seed = options.requestId ?? randomBytes(16).toString('hex')
    const digest = hash(
      'sha256',
      JSON.stringify([seed, namespace, ownerName(principal), name, publicKey]),
      'base64url',
    )
    const [created] = await this.#write(
      `INSERT INTO apps (namespace, app, app_name, public_key, created) SELECT :namespace, :app, :name, :publicKey, ${NOW}
        WHERE (SELECT count(*) FROM apps WHERE namespace = :namespace) < :max
        ON CONFLICT DO UPDATE SET app = app RETURNING ${COLUMNS}`,
      { app: `app_${digest.slice(0, 16)}`, name, publicKey, max: APPS_MAX },
      options,
    )
    if (created !== undefined) return created
    throw new DebrosError('APP_LIMIT_REACHED', `the namespace "${namespace}" has ${APPS_MAX} apps`)
  }

  async update(id: string, init: AppInit, options: CallOptions = {}): Promise<boolean> {
    const { name = null, publicKey = null } = checkTexts(init)
    const changed = await this.#write(
      `UPDATE apps SET app_name = ifnull(:name, app_name), public_key = ifnull(:publicKey, public_key)
        WHERE namespace = :namespace AND app = :app RETURNING ${COLUMNS}`,
      { app: id, name, publicKey },
      options,
    )
    return changed.length > 0
  }

  async remove(id: string, options: CallOptions = {}): Promise<boolean> {
    const sql = `DELETE FROM apps WHERE namespace = :namespace AND app = :app RETURNING ${COLUMNS}`
    return (await this.#write(sql, { app: id }, options)).length > 0
  }

  #authorize(right: Right, options: CallOptions): Authorization & { readonly namespace: string } {
    const namespace = checkNamespace(options.namespace ?? DEFAULT_NAMESPACE)
    const resource = { kind: 'namespace', namespace } as const
    return { ...authorize(this.#components.identity, principalIn(options), [{ right, resource }]), namespace }
  }

  async #read(rest: string, named: Named, options: CallOptions): Promise<readonly App[]> {
    const { catchUp, identity, system } = this.#components
    const { namespace, ...authorization } = this.#authorize('read', options)
    await catchUp.applied(limitsOf(options))
    const sql = `SELECT ${COLUMNS} FROM apps WHERE namespace = :namespace ${rest}`
    const reading = system.read([{ sql, named: { ...named, namespace } }])
    return appsIn((await reauthorized(identity, authorization, reading)) ?? [])
  }

  async #write(sql: string, named: Named, options: CallOptions & RequestOptions): Promise<readonly App[]> {
    const { system, identity } = this.#components
    const { namespace, ...authorization } = this.#authorize('write', options)
    const statement = { sql, named: { ...named, namespace } }
    const limits = { ...identity.writeLimitsOf(options, authorization), requestId: options.requestId }
    return appsIn(await system.write([APPS_SCHEMA, statement], limits))
  }
}

type Named = SystemStatement['named']

function appsIn(results: readonly SqlResult[]): readonly App[] {
  return results
    .flatMap((result) => (result.kind === 'rows' ? result.values : []))
    .map(([id, namespace, name, publicKey, created]) => ({
      id: String(id),
      namespace: String(namespace),
      name: String(name),
      publicKey: String(publicKey),
      createdMs: Number(created),
    }))
}

function checkTexts(init: AppInit): AppInit {
  for (const text of [init.name, init.publicKey]) {
    if (text === undefined || (typeof text === 'string' && text.length <= APP_TEXT_LENGTH_MAX)) continue
    throw new DebrosError(
      'APP_INVALID',
      `name and public key of an app are texts of at most ${APP_TEXT_LENGTH_MAX} characters`,
    )
  }
  return init
}
