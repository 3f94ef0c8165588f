/** Reads a Procfile, as Heroku, Dokku and Railway do: one `name: command` a line. */
import { statSync } from 'node:fs'
import { join, posix } from 'node:path'
import type { ProjectFile } from '../deploy/project.ts'
import { textOf } from '../option-values.ts'
import { onlyMigrates, readCommand, type Scripts } from './start-script.ts'

export interface Procfile {
  /** The command that starts the server. */
  readonly web?: string
  /** The worker's file, even if its command cannot be carried over. */
  readonly workerFile?: string
  readonly fields: Pick<ProjectFile, 'worker' | 'release' | 'transpile'>
  readonly advice: string[]
}

/** `main` is the field of `package.json`. */
export function readProcfile(dir: string, context: Scripts, main: string): Procfile {
  const lines = textOf(dir, 'Procfile').matchAll(/^[ \t]*([\w-]+)[ \t]*:[ \t]*(\S.*)/gm)
  const fields: Procfile['fields'] = {}
  const advice: string[] = []
  const found: { web?: string; workerFile?: string } = {}
  for (const [, name, line = ''] of lines) {
    const command = line.replace(/\s+#[^'"]*$/, '').trim()
    const omitted = `The Procfile's "${name}: ${command}" is left out.`
    if (name === 'web') found.web = command
    else if (name !== 'worker' && name !== 'release')
      advice.push(`${omitted} An app has one "worker": start this from that file, or use "schedules"`)
    else if (!onlyMigrates(command, context)) {
      const script = readCommand(command, context, name === 'release' ? 'release script' : name)
      const file = script.file && fileOf(dir, script.file, main)
      if (file && name === 'worker') found.workerFile = file
      // Without its input, `node cli.js seed` or `ROLE=worker node app.js` would do something else.
      if (!file || script.hasInput)
        advice.push(
          `${omitted} Nodes run a Node file, without arguments or variables of its own. Write one that does this, and name it as "${name}" in debros.json`,
        )
      else {
        Object.assign(fields, { [name]: file }, script.transpile && { transpile: true })
        advice.push(...script.advice)
      }
    }
  }
  return { ...found, fields, advice }
}

/** The file that `node NAME` runs. It need not exist yet, because it may be the output of a build. */
export function fileOf(dir: string, name: string, main: string): string {
  const path = posix.normalize(/^\.\/?$/.test(name) ? main || 'index.js' : name)
  const isFile = (one: string): boolean =>
    statSync(join(dir, one), { throwIfNoEntry: false })?.isFile() === true
  const endings = ['', '.js', '.ts', '/index.js', '/index.ts']
  const existing = endings.map((ending) => posix.normalize(path + ending)).find(isFile)
  return existing ?? (/\.[cm]?[jt]sx?$/.test(path) ? path : `${path}.js`)
}
