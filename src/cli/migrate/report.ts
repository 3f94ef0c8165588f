/** Prints the progress of `debros migrate` as it happens, or collects it for `--json`. */
import { suggestedCommand } from '../connect/suggested-command.ts'
import { formatCount, type Io, prettyJson } from '../io.ts'
import { visible } from '../terminal/display.ts'
import type { MigrationFinding } from './findings.ts'

interface MigrationProgress {
  readonly name: string
  /**
   * The migration's status. `recorded` means that `--baseline` marked it as applied without running it. `skipped` means
   * that another runner applied it first.
   */
  readonly status: 'rehearsed' | 'applied' | 'recorded' | 'skipped' | 'unknown'
  readonly ms?: number
  /** A log index from shortly before the migration, for undoing it with point-in-time recovery. */
  readonly restorePoint?: number | undefined
}

const API_HINT =
  '<url> is a node\'s HTTP API (port 5001), not a gateway or an app. After "cluster up", leave out --api, and replace "debros" with "debros cluster tunnel --".\n'

export class MigrationReport {
  readonly #io: Io
  readonly #json: boolean
  readonly #namespace: string
  readonly #migrations = new Map<string, Pick<MigrationProgress, 'name' | 'status'>>()
  readonly #findings = new Map<string, MigrationFinding & { allowed: boolean }>()
  #restorePoint: number | undefined

  constructor(io: Io, json: boolean, namespace: string) {
    this.#io = io
    this.#json = json
    this.#namespace = namespace
  }

  readonly warn = (message: string): void => this.#io.error(`debros: warning: ${visible(message)}`)

  found({ check, migration, message }: MigrationFinding, allowed: boolean): void {
    const text = `${migration}: ${message} (${check})`
    this.#findings.set(text, { check, migration, message, allowed }) // deduplicates across repeated dry runs
    if (allowed) this.warn(text)
    else this.#io.error(`debros: ${visible(text)}`)
  }

  progress({ name, status, ms, restorePoint }: MigrationProgress): void {
    const fields = {
      [status === 'rehearsed' ? 'rehearsal_ms' : 'duration_ms']: ms,
      restore_point: restorePoint,
    }
    this.#migrations.set(name, { ...this.#migrations.get(name), name, status, ...fields })
    this.#restorePoint ??= restorePoint
    const lines = {
      rehearsed: `Rehearsed ${name} in ${ms?.toLocaleString('en')} ms`,
      applied: `Applied ${name} in ${ms?.toLocaleString('en')} ms`,
      recorded: `Recorded ${name} without running it`,
      skipped: `Skipped ${name}, which another runner has just applied`,
      unknown: `It is unknown whether ${name} was applied`,
    }
    this.say(lines[status])
  }

  say(line: string): void {
    if (!this.#json) this.#io.out(visible(line))
  }

  end(outcome: 'done' | 'rehearsed' | 'stopped' | 'failed' | 'unknown', error?: string): void {
    const [namespace, findings, at] = [this.#namespace, [...this.#findings.values()], this.#restorePoint]
    const migrations = [...this.#migrations.values()]
    const applied = migrations.filter(({ status }) => status === 'applied').length
    const soFar =
      applied === 0 ? 'Nothing was applied.' : `Only ${formatCount(applied, 'migration')} could be applied.`
    const checks = [...new Set(findings.map(({ check }) => check))]
    const lines = {
      done: `The namespace ${namespace} is up to date.`,
      rehearsed: `Dry run: ${formatCount(migrations.length, 'migration')} would be applied to the namespace ${namespace}.`,
      stopped: `${soFar} If this is intended, run the command again with --allow ${checks.join()}`,
      failed: soFar,
      unknown: 'Run the command again: it never applies a migration twice.',
    }
    const restore = suggestedCommand(`restore --at ${at} --namespace ${namespace}`)
    const hint = restore.endsWith('<url>') ? API_HINT : ''
    const undo = `To undo: ${restore}\n${hint}Restoring also drops all later writes to the namespace.`
    if (this.#json)
      this.#io.out(prettyJson({ namespace, outcome, migrations, findings, restore_point: at, error }))
    else this.#io.out(at === undefined ? lines[outcome] : `${lines[outcome]}\n${undo}`)
  }
}
