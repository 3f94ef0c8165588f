/**
 * Stores deployments in a reserved database that callers cannot address. It holds content-addressed chunks, and
 * versioned records that `src/deploy` encrypts. This module is outside `src/deploy` because backups need it even on
 * nodes that run no app.
 */

import { hash } from 'node:crypto'
import {
  readSystem,
  SystemDatabase,
  type SystemDatabaseComponents,
  type SystemStatement,
} from '../auth/index.ts'
import { DEPLOYMENTS_NAMESPACE, DebrosError } from '../base/index.ts'
import { unseal } from '../base/system/index.ts'
import type { SqlMachine, SqlValue } from '../sql/index.ts'

const SCHEMA = [
  'records (app TEXT, name TEXT, version INTEGER NOT NULL, value BLOB NOT NULL, PRIMARY KEY (app, name))',
  'chunks (app TEXT, hash TEXT, data BLOB NOT NULL, PRIMARY KEY (app, hash))',
  // Last-use times have their own table, because updating a row of `chunks` would rewrite its data.
  'uses (app TEXT, hash TEXT, time INTEGER NOT NULL, PRIMARY KEY (app, hash))',
].map((table) => ({ sql: `CREATE TABLE IF NOT EXISTS ${table} STRICT`, named: {} }))

/** The grace period before unused chunks are deleted, which protects uploads, downloads and backups in progress. */
const UNUSED_SECONDS = 3_600
const HASHES_PER_ENTRY = 10_000
const LIMITS = { timeoutMs: 30_000 }

/** Selects the record that says which secret is the cluster's. Apps that start with a colon are not encrypted. */
const IS_FINGERPRINT = "app = ':cluster' AND name = 'secret'"
const HAS_OTHER_FINGERPRINT = `EXISTS (SELECT 1 FROM records WHERE ${IS_FINGERPRINT} AND value <> :fingerprint)`

interface Fingerprint {
  readonly value: string
  /** Grows with every change of the secret. */
  readonly version: number
  readonly isRotated: boolean
}

/** What depends on the cluster secret, at one log index. */
interface SealedState {
  readonly fingerprint: string | undefined
  /** The fingerprints of rotated secrets, which must never return. */
  readonly retired: readonly string[]
  readonly records: readonly StoredRecord[]
  /** Grows with every change of any record. */
  readonly revision: number
}

export interface StoredRecord {
  readonly app: string
  readonly name: string
  /** The record's version, or 0 if it does not exist. */
  readonly version: number
  /** Empty if it was discarded. The row stays, so that its version never goes back. */
  readonly value: Uint8Array
}

/** One item of a deployed app in a backup: a chunk, or the app's state. */
export interface DeploymentItem {
  readonly app: string
  readonly kind: 'chunk' | 'state'
  readonly data: Uint8Array
}

/** Reads deployments from this node's locally applied state. */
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
    return result?.kind === 'rows' ? (result.values as unknown as Row[]) : [] // STRICT tables guarantee the types
  }

  async records(app: string): Promise<readonly StoredRecord[]> {
    const rows = await this.#rows<[string, number, Uint8Array]>(
      'SELECT name, version, value FROM records WHERE app = :app',
      { app },
    )
    return rows.map(([name, version, value]) => ({ app, name, version, value }))
  }

  /** Undefined until the first record is written at level 7, or the secret is rotated. */
  async fingerprint(): Promise<Fingerprint | undefined> {
    const [row] = await this.#rows<[string, number]>(
      `SELECT CAST(value AS TEXT), version FROM records WHERE ${IS_FINGERPRINT}`,
    )
    return row && { value: row[0], version: row[1], isRotated: row[1] > 1 }
  }

  async sealedState(): Promise<SealedState> {
    const rows = await this.#rows<[string, string, number, Uint8Array]>(
      'SELECT app, name, version, value FROM records',
    )
    const all = rows.map(([app, name, version, value]) => ({ app, name, version, value }))
    const fingerprint = all.find(({ app }) => app === ':cluster')?.value
    return {
      fingerprint: fingerprint && Buffer.from(fingerprint).toString(),
      retired: all.flatMap(({ app, name }) => (app === ':retired' ? name : [])),
      records: all.filter(({ app, value }) => !app.startsWith(':') && value.length > 0),
      revision: all.reduce((sum, { version }) => sum + version, 0),
    }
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

  /**
   * Captures the deployments for a backup. Call this while the state machine is paused. Chunks are only listed now:
   * they are immutable, so their data can be read later, one chunk at a time.
   */
  async capture(): Promise<AsyncIterable<DeploymentItem>> {
    const chunks = await this.#rows<[string, string]>('SELECT app, hash FROM chunks')
    // Include app states that were restored but not yet activated, so that those apps survive another backup and
    // restore.
    const states = await this.#rows<[string, Uint8Array]>(
      "SELECT app, value, max(name) FROM records WHERE name IN ('restored', 'state') AND length(value) > 0 GROUP BY app",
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
      what: 'deployments',
    })
  }

  async #write(...statements: SystemStatement[]) {
    return (await this.#database.write([...SCHEMA, ...statements], LIMITS)).at(-1)
  }

  /** Writes, and returns the first row of the last statement. */
  async #writeAndRead(...statements: SystemStatement[]): Promise<readonly SqlValue[]> {
    const result = await this.#write(...statements)
    if (result?.kind === 'rows') return result.values[0] ?? []
    throw new DebrosError('DEPLOY_FAILED', 'the result of a write was lost', { outcome: 'unknown' })
  }

  /**
   * Compare-and-swap: returns false unless the record still has this version. Rejects if the secret with the
   * fingerprint `sealedBy` is not the cluster's. The first such write decides which is.
   */
  async swap(record: StoredRecord, sealedBy?: string): Promise<boolean> {
    const fingerprint = sealedBy === undefined ? null : Buffer.from(sealedBy)
    const pin = {
      sql: "INSERT OR IGNORE INTO records VALUES (':cluster', 'secret', 1, :fingerprint)",
      named: { fingerprint },
    }
    const sql = `INSERT INTO records SELECT :app, :name, :version + 1, :value WHERE NOT ${HAS_OTHER_FINGERPRINT}
      ON CONFLICT DO UPDATE SET version = version + 1, value = :value WHERE version = :version RETURNING version`
    const [version] = await this.#writeAndRead(...(fingerprint === null ? [] : [pin]), {
      sql,
      named: { ...record, fingerprint },
    })
    if (version !== undefined) return true
    if (sealedBy === undefined || ((await this.fingerprint())?.value ?? sealedBy) === sealedBy) return false
    throw new DebrosError('DEPLOY_FAILED', 'the cluster secret has changed; retry')
  }

  /**
   * Changes the cluster's fingerprint and the records' values in one log entry. Returns false if any record has changed
   * since `revision`. Only discarded records get a new version, so the holders of locks do not notice.
   */
  async reseal({
    revision,
    records,
    fingerprint,
    retired,
  }: SealedState & { readonly fingerprint: string }): Promise<boolean> {
    const afterSuccess = 'WHERE changes() = 1 AND app = :app AND name = :name RETURNING version'
    const [version] = await this.#writeAndRead(
      {
        sql: `INSERT INTO records SELECT ':cluster', 'secret', 2, :fingerprint WHERE (SELECT total(version) FROM records) = :revision
          ON CONFLICT DO UPDATE SET version = version + 1, value = :fingerprint RETURNING version`,
        named: { revision, fingerprint: Buffer.from(fingerprint) },
      },
      ...retired.map((name) => ({
        sql: "INSERT INTO records SELECT ':retired', :name, 1, x'' WHERE changes() = 1 RETURNING version",
        named: { name },
      })),
      ...records.map(({ app, name, value }) => ({
        sql: `UPDATE records SET value = :value, version = version + (length(:value) = 0) ${afterSuccess}`,
        named: { app, name, value },
      })),
    )
    return version !== undefined
  }

  /**
   * Stores each chunk under its hash, in one log entry. The hash is computed here, so that nobody can store different
   * content under a known hash.
   */
  async putChunk(app: string, ...chunks: Uint8Array[]): Promise<void> {
    const statements = chunks.flatMap((data) => {
      const named = { app, hash: hash('sha256', data) }
      return [
        { sql: 'INSERT OR IGNORE INTO chunks VALUES (:app, :hash, :data)', named: { ...named, data } },
        { sql: 'REPLACE INTO uses VALUES (:app, :hash, unixepoch())', named },
      ]
    })
    await this.#write(...statements)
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

  /**
   * Garbage-collects an app's chunks. Stamps the chunks in `used` with the current time, then deletes chunks last used
   * more than {@link UNUSED_SECONDS} before that stamp. The cutoff comes from the stored stamp rather than a second
   * clock reading, in case the clock jumps in between.
   */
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

  /**
   * Restores one item of a backup. An app's state stays inactive until it is activated with a deploy key, so a backup
   * alone cannot change what code runs.
   */
  async restore({ app, kind, data }: DeploymentItem): Promise<void> {
    if (kind === 'chunk') return await this.putChunk(app, data)
    const sql = `INSERT INTO records VALUES (:app, 'restored', 1, :data) ON CONFLICT DO UPDATE SET version = version + 1, value = :data`
    await this.#write({ sql, named: { app, data } })
  }
}

/** Decrypts a record with whichever secret opens it. Undefined if none does. */
export function unsealRecord(secrets: readonly string[], { app, name, value }: StoredRecord): unknown {
  return secrets.map((secret) => unseal(secret, app, name, value)).find((opened) => opened !== undefined)
}
