/** The interface of a dot command, and its arguments. */

import { join } from 'node:path'
import { DebrosError } from '../../base/index.ts'
import { homeOf } from '../../node/config/index.ts'
import type { ShellSession } from './session.ts'

export interface DotCommand {
  /** The command's name in lower case, including the leading dot. */
  readonly name: string
  /** The command's arguments, as help shows them. */
  readonly usage?: string
  readonly summary: string
  /** Tab completions for the command's argument: file names, or a list of words. */
  readonly completes?: 'files' | readonly string[]
  readonly run: (session: ShellSession, args: CommandArguments) => Promise<void>
}

export class CommandArguments {
  /** Everything after the command, without surrounding spaces. */
  readonly text: string

  constructor(text: string) {
    this.text = text.trim()
  }

  /** The arguments, split at spaces outside quotes, with the quotes removed. */
  get words(): readonly string[] {
    return [...this.text.matchAll(/'([^']*)'|"([^"]*)"|\S+/g)].map(
      ([word, single, double]) => single ?? double ?? word,
    )
  }

  /** The only argument. Undefined if there is none. */
  get optional(): string | undefined {
    const { words } = this
    if (words.length > 1) throw usageError(`too many arguments: ${this.text}`)
    return words[0]
  }

  required(what: string): string {
    const { optional } = this
    if (optional === undefined) throw usageError(`please specify ${what}`)
    return optional
  }

  /** The whole text as a file name, which may contain spaces. */
  file(what: string): string {
    if (this.text === '') throw usageError(`please specify ${what}`)
    return expandHome(unquoted(this.text))
  }
}

export function usageError(message: string): DebrosError {
  return new DebrosError('SHELL_INPUT_INVALID', message)
}

/** Expands a leading `~` to the home directory, as shells do. */
export function expandHome(path: string): string {
  if (path !== '~' && !path.startsWith('~/')) return path
  const home = homeOf(process.env)
  if (home === undefined) throw usageError('you have no home directory here; give the whole path')
  return join(home, path.slice(1))
}

function unquoted(text: string): string {
  return /^(?:'[^']*'|"[^"]*")$/.test(text) ? text.slice(1, -1) : text
}
