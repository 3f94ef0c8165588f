/**
 * The users of a node that hosts apps and has no credentials file. Loopback callers cannot be trusted, because an app's
 * server code can be tricked into calling loopback (SSRF). The passwords follow the cluster secret.
 */
import { randomUUID } from 'node:crypto'
import { readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import {
  type Authorizer,
  type Credentials,
  createAuthorizer,
  type Permission,
} from '../../api/access/index.ts'
import { ifExists } from '../../base/index.ts'
import { metricsUserOf, operatorOf } from '../../deploy/format/index.ts'
import { OPERATOR_FILE } from '../connect/local-nodes.ts'

const METRICS_FILE = 'metrics.user'
/** Granting `join` to everybody is safe, because joining still requires the cluster secret. */
const EVERYBODY = { username: '*', perms: ['ready', 'join', 'join-read-only'] }

export class DefaultUsers implements Authorizer {
  readonly enabled = true
  readonly #dataDir: string
  #users = createAuthorizer(JSON.stringify([EVERYBODY]))

  constructor(dataDir: string) {
    this.#dataDir = dataDir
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
