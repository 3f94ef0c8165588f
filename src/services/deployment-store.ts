/**
 * The reserved database of deployments, which no caller can name: content-addressed chunks, and versioned records that
 * `src/deploy` encrypts. It is here because backups need it on nodes without an app, too.
 */
import { hash } from 'node:crypto'
import {
  readSystem,
  SystemDatabase,
  type SystemDatabaseComponents,
  type SystemStatement,
} from '../auth/index.ts'
import { DEPLOYMENTS_LEVEL, DEPLOYMENTS_NAMESPACE, DebrosError } from '../base/index.ts'
import type { SqlMachine, SqlValue } from '../sql/index.ts'

const SCHEMA = [
  'records (app TEXT, name TEXT, version INTEGER NOT NULL, value BLOB NOT NULL, PRIMARY KEY (app, name))',
  'chunks (app TEXT, hash TEXT, data BLOB NOT NULL, PRIMARY KEY (app, hash))',
  // Separate, because an UPDATE would rewrite the chunk.
  'uses (app TEXT, hash TEXT, time INTEGER NOT NULL, PRIMARY KEY (app, hash))',
].map((table) => ({ sql: `CREATE TABLE IF NOT EXISTS ${table} STRICT`, named: {} }))

/** Unused chunks stay this long, for uploads, downloads and backups in progress. */
const UNUSED_SECONDS = 3_600
const HASHES_PER_ENTRY = 10_000
const LIMITS = { timeoutMs: 30_000 }

export interface StoredRecord {
  readonly app: string
  readonly name: string
  /** 0 stands for a record that does not exist. */
  readonly version: number
  readonly value: Uint8Array
}

/** The part of an app that is in backups. */
export interface DeploymentItem {
  readonly app: string
  readonly kind: 'chunk' | 'state'
  readonly data: Uint8Array
}

/** Reads what this node has applied. */
export class DeploymentReader {
  readonly #sql: Pick<SqlMachine, 'query' | 'stats'>

  constructor(sql: Pick<SqlMachine, 'query' | 'stats'>) {
    this.#sql = sql
  }

  async #rows<Row extends readonly SqlValue[]>(
    sql: string,
    named: SystemStatement['named'] = {},
  ): Promise<readonly Row[]> {
    const [result] = (await readSystem(this.#sql, [{ sql, named }], DEPLOYMENTS_NAMESPACE)) ?? []
    if (result?.kind === 'error') throw new Error(`the deployments cannot be read: ${result.message}`)
    return result?.kind === 'rows' ? (result.values as unknown as Row[]) : [] // the tables are STRICT
  }

  async records(app: string): Promise<readonly StoredRecord[]> {
    const rows = await this.#rows<[string, number, Uint8Array]>(
      'SELECT name, version, value FROM records WHERE app = :app',
      { app },
    )
    return rows.map(([name, version, value]) => ({ app, name, version, value }))
  }

  async chunk(app: string, hash: string): Promise<Uint8Array | undefined> {
    return (
      await this.#rows<[Uint8Array]>('SELECT data FROM chunks WHERE app = :app AND hash = :hash', {
        app,
        hash,
      })
    )[0]?.[0]
  }

  /** The size of each chunk, by hash. */
  async chunkSizes(app: string): Promise<ReadonlyMap<string, number>> {
    return new Map(
      await this.#rows<[string, number]>('SELECT hash, length(data) FROM chunks WHERE app = :app', { app }),
    )
  }

  /** Call this while no entry is applied. Chunks never change, so they are read later, one at a time. */
  async capture(): Promise<AsyncIterable<DeploymentItem>> {
    const chunks = await this.#rows<[string, string]>('SELECT app, hash FROM chunks')
    // Includes restored states, so that an app which has not been activated yet survives a second restore.
    const states = await this.#rows<[string, Uint8Array]>(
      "SELECT app, value, max(name) FROM records WHERE name IN ('restored', 'state') GROUP BY app",
    )
    const read = this.chunk.bind(this)
    return (async function* () {
      for (const [app, hash] of chunks) {
        const data = await read(app, hash)
        if (data !== undefined) yield { app, kind: 'chunk', data } as const
      }
      for (const [app, data] of states) yield { app, kind: 'state', data } as const
    })()
  }
}

export class DeploymentStore extends DeploymentReader {
  readonly #database: SystemDatabase

  constructor(components: SystemDatabaseComponents) {
    super(components.sql)
    this.#database = new SystemDatabase(components, {
      namespace: DEPLOYMENTS_NAMESPACE,
      method: 'deployments/write',
      level: DEPLOYMENTS_LEVEL,
      what: 'deployments',
    })
  }

  async #write(...statements: SystemStatement[]) {
    return (await this.#database.write([...SCHEMA, ...statements], LIMITS)).at(-1)
  }

  /** Compare-and-swap: returns false unless the record still has this version. */
  async swap(record: StoredRecord): Promise<boolean> {
    const sql = `INSERT INTO records VALUES (:app, :name, :version + 1, :value)
      ON CONFLICT DO UPDATE SET version = version + 1, value = :value WHERE version = :version RETURNING version`
    const result = await this.#write({ sql, named: { ...record } })
    if (result?.kind === 'rows') return result.values.length > 0
    throw new DebrosError('DEPLOY_FAILED', 'the result of a write was lost', { outcome: 'unknown' })
  }

  /** The hash is computed here, so that nobody can store other content under a known one. */
  async putChunk(app: string, data: Uint8Array): Promise<void> {
    const named = { app, hash: hash('sha256', data) }
    await this.#write(
      { sql: 'INSERT OR IGNORE INTO chunks VALUES (:app, :hash, :data)', named: { ...named, data } },
      { sql: 'REPLACE INTO uses VALUES (:app, :hash, unixepoch())', named },
    )
  }

  /** Protects these chunks from {@link collect} for a while. */
  async touch(app: string, hashes: readonly string[]): Promise<void> {
    const sql =
      'UPDATE uses SET time = unixepoch() WHERE app = :app AND hash IN (SELECT value FROM json_each(:hashes))'
    for (let at = 0; at < hashes.length; at += HASHES_PER_ENTRY)
      await this.#write({
        sql,
        named: { app, hashes: JSON.stringify(hashes.slice(at, at + HASHES_PER_ENTRY)) },
      })
  }

  /** Deletes chunks last used long before those in `used`. Compares stored times, in case the clock jumps. */
  async collect(app: string, used: readonly string[]): Promise<void> {
    await this.touch(app, used)
    const named = { app, first: used[0] ?? '' }
    const since = `(SELECT time FROM uses WHERE app = :app AND hash = :first) - ${UNUSED_SECONDS}`
    await this.#write(
      { sql: `DELETE FROM uses WHERE app = :app AND time < ${since}`, named },
      {
        sql: 'DELETE FROM chunks WHERE app = :app AND hash NOT IN (SELECT hash FROM uses WHERE app = :app)',
        named: { app },
      },
    )
  }

  /** A backup never decides what runs: its state is set aside until a deploy key activates it. */
  async restore({ app, kind, data }: DeploymentItem): Promise<void> {
    if (kind === 'chunk') return await this.putChunk(app, data)
    const sql = `INSERT INTO records VALUES (:app, 'restored', 1, :data) ON CONFLICT DO UPDATE SET version = version + 1, value = :data`
    await this.#write({ sql, named: { app, data } })
  }
}
