/** This computer's copy of the cluster secret, and the deploy keys beside it. */
import { existsSync, mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { basename, dirname, extname, join } from 'node:path'
import { allSecrets, parseSecrets } from '../../base/system/index.ts'
import { deployKeyOf } from '../../deploy/format/index.ts'
import { deployKeyFile, SECRETS_FOLDER } from '../deploy/saved-by-up.ts'
import { readGivenText } from '../option-values.ts'

export class SavedSecrets {
  readonly path: string
  /** The folder that git must ignore, unless the user has chosen the place. */
  readonly #ignored: string | undefined

  /** Each cluster file has its own secrets, so that staging never replaces production's. */
  constructor(clusterFile: string, given: string | undefined) {
    const name = basename(clusterFile, extname(clusterFile))
    const folder = join(dirname(clusterFile), SECRETS_FOLDER)
    this.path = given ?? join(folder, name === 'cluster' ? '' : name, 'cluster.secret')
    this.#ignored = given === undefined ? folder : undefined
  }

  read(): string | undefined {
    return existsSync(this.path) ? readGivenText(this.path).trim() : undefined
  }

  keyFileOf(app: string): string {
    return deployKeyFile(app, dirname(this.path))
  }

  /** Call this after {@link save}. */
  saveDeployKey(app: string, generation: number): void {
    writePrivate(this.keyFileOf(app), deployKeyOf(parseSecrets(this.read() ?? '').current, app, generation))
  }

  /** Returns where an earlier file was moved, if it had a secret that the new one lacks: that may open old backups. */
  save(text: string): string | undefined {
    mkdirSync(dirname(this.path), { recursive: true, mode: 0o700 })
    if (this.#ignored !== undefined) writeFileSync(join(this.#ignored, '.gitignore'), '*\n')
    const secrets = parseSecrets(text.trim())
    const earlier = this.read()
    const isLost =
      earlier && allSecrets(parseSecrets(earlier)).some((one) => !allSecrets(secrets).includes(one))
    const aside = isLost ? `${this.path}.${Date.now()}` : undefined
    if (aside !== undefined) writePrivate(aside, earlier ?? '')
    // The file may be a read-only mount in CI.
    if (earlier !== text.trim()) writePrivate(this.path, text.trim())
    return aside
  }
}

function writePrivate(path: string, text: string): void {
  const temporary = `${path}.${process.pid}.new`
  writeFileSync(temporary, `${text}\n`, { mode: 0o600, flush: true })
  renameSync(temporary, path)
}
