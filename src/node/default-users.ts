/**
 * The users of a node that has no credentials file. The HTTP API requires them of callers from other machines. A node
 * that hosts apps requires them of all callers, because an app's server code can be tricked into calling loopback (SSRF).
 * The passwords follow the cluster secret.
 */
import { randomUUID } from 'node:crypto'
import { readFile, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import {
  type Authorizer,
  type Credentials,
  createAuthorizer,
  METRICS_FILE,
  OPERATOR_FILE,
  type Permission,
} from '../api/access/index.ts'
import { ifExists } from '../base/index.ts'
import { metricsUserOf, operatorOf } from '../deploy/format/index.ts'

/** Granting `join` to everybody is safe, because joining still requires the cluster secret. */
const EVERYBODY = { username: '*', perms: ['ready', 'join', 'join-read-only'] }

export class DefaultUsers implements Authorizer {
  readonly enabled = true
  readonly #dataDir: string | undefined
  #users = createAuthorizer(JSON.stringify([EVERYBODY]))

  /** `dataDir` is undefined for a node in memory. */
  constructor(dataDir: string | undefined) {
    this.#dataDir = dataDir
  }

  /** Deletes the passwords of an earlier start, so that commands do not try them. */
  static async remove(dataDir: string): Promise<void> {
    for (const name of [OPERATOR_FILE, METRICS_FILE]) await rm(join(dataDir, name), { force: true })
  }

  /**
   * Derives the passwords, and writes them to the data directory. A node that lacks the secret gets random ones, which
   * let its operator diagnose and repair it.
   */
  async use(secret: string = randomUUID()): Promise<void> {
    const [operator, metrics] = [operatorOf(secret), metricsUserOf(secret)]
    const users = [{ ...operator, perms: ['all'] }, { ...metrics, perms: ['metrics'] }, EVERYBODY]
    this.#users = createAuthorizer(JSON.stringify(users))
    await this.#write(OPERATOR_FILE, operator)
    await this.#write(METRICS_FILE, metrics)
  }

  async #write(name: string, { username, password }: Credentials): Promise<void> {
    if (this.#dataDir === undefined) return
    const [file, text] = [join(this.#dataDir, name), `${username}:${password}\n`]
    if ((await ifExists(readFile(file, 'utf8'))) === text) return // so that a full disk does not prevent a restart
    await writeFile(`${file}.new`, text, { mode: 0o600 })
    await rename(`${file}.new`, file)
  }

  allows(credentials: Credentials | undefined, permission: Permission): boolean {
    return this.#users.allows(credentials, permission)
  }

  recognizes(credentials: Credentials): boolean {
    return this.#users.recognizes(credentials)
  }

  credentialsOf(username: string): Credentials | undefined {
    return this.#users.credentialsOf(username)
  }
}
