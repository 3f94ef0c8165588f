/**
 * Remembers which steps of the release check have passed. A pass belongs to the files of a commit, apart from `RECORD`,
 * so committing that record keeps its passes valid, and another clone or machine can resume from it.
 *
 * While steps run, results go to git's directory, because the executable is only reproducible in a clean checkout.
 */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

export const RECORD = 'test/release/passed.json'

export interface Pass {
  readonly commit: string
  readonly date: string
  readonly minutes: number
}

interface PassRecord {
  /** The digest of the files that were tested. */
  readonly files: string
  readonly steps: Readonly<Record<string, Pass>>
}

export class Passes {
  readonly commit: string
  readonly #root: string
  readonly #files: string
  readonly #directory: string
  readonly #committed: PassRecord['steps']

  constructor(root: string) {
    this.#root = root
    this.commit = this.#git('rev-parse', 'HEAD')
    const entries = this.#git('ls-tree', '-r', '-z', this.commit).split('\0')
    const others = entries.filter((entry) => !entry.endsWith(`\t${RECORD}`))
    this.#files = createHash('sha256').update(others.join('\0')).digest('hex')
    const record =
      others.length < entries.length
        ? (JSON.parse(this.#git('show', `${this.commit}:${RECORD}`)) as PassRecord)
        : undefined
    this.#committed = record?.files === this.#files ? record.steps : {}
    // Worktrees share this directory, so they can run different steps at the same time.
    const gitDirectory = this.#git('rev-parse', '--path-format=absolute', '--git-common-dir')
    this.#directory = join(gitDirectory, 'release-check', this.#files)
    mkdirSync(this.#directory, { recursive: true })
  }

  /** Whether the checkout is still that commit, without changed or untracked files. */
  isUnchanged(): boolean {
    return (
      this.#git('rev-parse', 'HEAD') === this.commit &&
      this.#git('status', '--porcelain', '--untracked-files=normal') === ''
    )
  }

  /** A local result overrides the committed one. */
  of(step: string): Pass | undefined {
    const file = join(this.#directory, step)
    if (!existsSync(file)) return this.#committed[step]
    return (JSON.parse(readFileSync(file, 'utf8')) as Pass | null) ?? undefined
  }

  add(step: string, minutes: number): void {
    this.#write(step, { commit: this.commit, date: new Date().toISOString().slice(0, 10), minutes })
  }

  withdraw(step: string): void {
    this.#write(step, null)
  }

  /** Writes `RECORD`, and returns those of `steps` that have not passed. */
  save(steps: readonly string[]): string[] {
    const record = {
      files: this.#files,
      steps: Object.fromEntries(steps.map((step) => [step, this.of(step)])),
    }
    const file = join(this.#root, RECORD)
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, `${JSON.stringify(record, undefined, 2)}\n`)
    return steps.filter((step) => record.steps[step] === undefined)
  }

  #write(step: string, pass: Pass | null): void {
    const file = join(this.#directory, step)
    writeFileSync(`${file}.${process.pid}`, JSON.stringify(pass))
    renameSync(`${file}.${process.pid}`, file)
  }

  #git(...args: string[]): string {
    return execFileSync('git', args, { cwd: this.#root, encoding: 'utf8', maxBuffer: 2 ** 26 }).trim()
  }
}
