/** Dot commands that show and change the shell's settings. */

import { requestFailed } from '../http/responses.ts'
import { OUTPUT_MODES } from '../terminal/rows.ts'
import { type DotCommand, usageError } from './dot-command.ts'
import { LEVELS, type ShellSession, type ShellSettings } from './session.ts'

const SWITCH = ['on', 'off'] as const

/** The settings that are on or off. */
type Switch = {
  [Name in keyof ShellSettings]: ShellSettings[Name] extends boolean ? Name : never
}[keyof ShellSettings]

export const SETTING_COMMANDS: readonly DotCommand[] = [
  choice('consistency', LEVELS, 'Show or set the read consistency level'),
  choice('mode', OUTPUT_MODES, 'Show or set how rows are written'),
  toggle('blobarray', 'Show or set whether BLOBs are shown as arrays of bytes'),
  toggle('changes', 'Show or set whether the last insert ID follows each write'),
  toggle('forcewrites', 'Show or set whether every statement goes to /db/execute'),
  toggle('timer', 'Show or set whether run times are shown'),
  {
    name: '.namespace',
    usage: '[NAME]',
    summary: 'Show or switch the namespace',
    run: async (session, { words }) => {
      if (words.length === 0) return await session.printLine(session.endpoint.namespace)
      await useNamespace(session, words.join(' ').replace(/;$/, ''))
    },
  },
  {
    name: '.output',
    usage: '[FILE]',
    summary: 'Write results to FILE from now on, or to stdout again',
    completes: 'files',
    run: async ({ output, fileMode: mode }, args) => {
      if (args.text === '' || args.text === 'stdout') return await output.redirect(undefined)
      await output.redirect({ path: args.file('an output file'), name: args.text, mode })
    },
  },
  {
    name: '.show',
    summary: 'Show the current values of all settings',
    run: async (session) => {
      const { settings, output } = session
      const values = { ...settings, output: output.name }
      const lines = Object.entries(values)
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .map(([name, value]) => `  ${name}: ${typeof value === 'boolean' ? onOff(value) : value}\n`)
      await session.print(lines)
    },
  },
]

/**
 * Switches to another namespace, and then checks that it can be used. The switch stands even if the check fails.
 * Otherwise a script, which continues after errors, would go on writing to the previous namespace.
 */
export async function useNamespace(
  { endpoint, transaction, signal, place }: ShellSession,
  name: string,
): Promise<void> {
  if (transaction?.open && !transaction.isBuffered && place === undefined)
    throw usageError('a transaction cannot span namespaces: enter COMMIT or ROLLBACK first')
  endpoint.namespace = name
  if (transaction?.open) {
    transaction.markRollbackOnly()
    throw usageError('a transaction cannot span namespaces, so this one will not be committed')
  }
  const response = await endpoint.call({ path: 'db/query', signal })
  response.discard()
  if (response.status === 404)
    throw requestFailed(`${endpoint.host} has no namespaces, so the shell can only use the namespace default`)
}

function toggle(name: Switch, summary: string): DotCommand {
  return {
    name: `.${name}`,
    usage: '[on|off]',
    summary,
    completes: SWITCH,
    run: async (session, { optional }) => {
      const value = optional?.toLowerCase()
      if (value === undefined) return await session.printLine(onOff(session.settings[name]))
      if (value !== 'on' && value !== 'off')
        throw usageError(`invalid option '${optional}'. Use 'on' or 'off' (default)`)
      session.settings[name] = value === 'on'
    },
  }
}

function choice<Name extends 'consistency' | 'mode'>(
  name: Name,
  values: readonly ShellSettings[Name][],
  summary: string,
): DotCommand {
  return {
    name: `.${name}`,
    usage: `[${values.join('|')}]`,
    summary,
    completes: values,
    run: async (session, { optional }) => {
      if (optional === undefined) return await session.printLine(session.settings[name])
      const value = values.find((one) => one === optional.toLowerCase())
      if (value === undefined) throw usageError(`invalid ${name} '${optional}'. Use ${list(values)}`)
      session.settings[name] = value
    },
  }
}

function onOff(value: boolean): string {
  return value ? 'on' : 'off'
}

function list(values: readonly string[]): string {
  const quoted = values.map((value) => `'${value}'`)
  return `${quoted.slice(0, -1).join(', ')}, or ${quoted.at(-1)}`
}
