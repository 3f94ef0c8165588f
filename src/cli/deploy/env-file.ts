/** Reads a `.env` file for `debros deploy secret import`. */
import { parseEnv } from 'node:util'
import { databaseVariables, deployFailed, SECRET_NAME } from '../../deploy/format/index.ts'
import type { Project } from './project.ts'

/** A development value would point the app at a local file, or at a port that gets no visitors. */
const SET_BY_NODES = new Set([
  ...Object.keys(databaseVariables({ url: '', namespace: '', apiKey: '' })),
  ...'PORT HOST HOSTNAME NODE_ENV'.split(' '),
])

/** A value and the rest of its last line. A quoted one ends at the first quote, as for `parseEnv`. */
const ASSIGNMENT = /^[ \t]*(?:export[ \t]+)?(\w+)[ \t]*=[ \t]*("[^"]*"|'[^']*'|`[^`]*`|[^#\r\n]*)(.*)/gm

/** What a shell or dotenv-expand would replace: `${NAME}`, `$NAME`, `$(command)` and `\$`. */
const EXPANDED = /\$[{(a-z_]|\\\$/i

/** Tools disagree on these, and `parseEnv` would silently cut the value short. */
function checkValues(text: string): void {
  const others = text.replace(ASSIGNMENT, (all) => all.replace(/[^\n]/g, '')).split('\n')
  const stray = others.findIndex((line) => !/^\s*(?:#|$)/.test(line))
  if (stray >= 0)
    throw deployFailed(
      `nothing was imported: line ${stray + 1} is not like NAME=value. Quote a value of several lines`,
    )
  for (const [, name, value = '', rest = ''] of text.matchAll(ASSIGNMENT)) {
    const isQuoted = /^["'`]/.test(value)
    const isClosed = value.length > 1 && value.endsWith(value.charAt(0))
    if (isQuoted ? isClosed && /^\s*(?:#.*)?$/.test(rest) : rest === '' || /(?:^|\s)$/.test(value)) continue
    throw deployFailed(
      `nothing was imported: the value of ${name} has a quote or # that would cut it short. Put it in single quotes, or use "secret set"`,
    )
  }
}

/** Neither reading is safe to assume: `pa$word` may be a password, and `$TOKEN` a reference. */
function checkReferences(text: string, isSkipped: (name: string) => boolean): void {
  for (const [, name = '', value = ''] of text.matchAll(ASSIGNMENT))
    if (EXPANDED.test(value) && !value.startsWith("'") && !isSkipped(name))
      throw deployFailed(
        `nothing was imported: the value of ${name} has a $ that other tools expand. Write out the final value, in single quotes if it contains $`,
      )
}

export function secretsIn(
  text: string,
  { generatedSecrets }: Project,
): { values: Record<string, string>; skipped: string[] } {
  checkValues(text)
  const all = Object.entries(parseEnv(text)).map(([name, value = '']) => [name, value] as const)
  // A line that is no assignment can end up in a name, so the name may hold a secret.
  if (all.some(([name]) => !SECRET_NAME.safeParse(name).success))
    throw deployFailed('nothing was imported: names must be in upper case, like SMTP_URL')
  // The command's own variables hold credentials that the app must not get.
  const isSkipped = (name: string): boolean =>
    SET_BY_NODES.has(name) || name.startsWith('DEBROS_') || generatedSecrets.includes(name)
  checkReferences(text, isSkipped)
  return {
    values: Object.fromEntries(all.filter(([name]) => !isSkipped(name))),
    skipped: all.map(([name]) => name).filter(isSkipped),
  }
}
