/** Rejects a misspelt variable, without which a command would act on this machine's cluster, and with full access. */
import type { Command } from 'commander'
import { DebrosError, editDistance } from '../../base/index.ts'
import type { Environment } from '../../base/system/index.ts'

const PREFIX = 'DEBROS_'
const ADDRESS = ['--api', '--peers', '--url', '--bootstrap-peers']
const CREDENTIAL = ['--key', '--key-file', '--user', '--user-file']

/** Each variable with the options that override it. The last does not exist, but people expect one. */
const VARIABLES = [
  { name: 'DEBROS_URL', flags: ADDRESS },
  { name: 'DEBROS_API_KEY', flags: CREDENTIAL },
  { name: 'DEBROS_USER', flags: CREDENTIAL },
  { name: 'DEBROS_DEPLOY_KEY', flags: CREDENTIAL },
  { name: 'DEBROS_NAMESPACE', flags: ['--namespace'], isOnlyOption: true },
]

/** Throws `CONFIG_INVALID`, but only for commands that connect to a cluster. */
export function checkVariables(command: Command, env: Environment): void {
  const options = [command, command.parent, command.parent?.parent].flatMap((one) => one?.options ?? [])
  const takes = (flags: readonly string[]) => options.filter(({ long = '' }) => flags.includes(long))
  if (takes(ADDRESS).length === 0) return
  // The key of server code is the only real variable that resembles one of these.
  const others = Object.keys(env).filter(
    (one) => env[one] && one.toUpperCase().startsWith(PREFIX) && one !== 'DEBROS_APP_KEY',
  )
  for (const { name, flags, isOnlyOption } of VARIABLES) {
    const isGiven = takes(flags).some(
      (option) => command.getOptionValueSourceWithGlobals(option.attributeName()) === 'cli',
    )
    if (isGiven || (isOnlyOption ? takes(flags).length === 0 : env[name])) continue
    // Stricter than `suggest`, which would take SSL for URL, and DEPLOY_DIR for DEPLOY_KEY.
    const editsMax = Math.min(2, (name.length - PREFIX.length) / 3)
    const misspelt = others.find((one) => editDistance(one.toUpperCase(), name) <= editsMax)
    if (misspelt === undefined) continue
    const meant = isOnlyOption ? flags[0] : name
    const message = `unknown variable ${misspelt}: did you mean ${meant}?\nNothing was done. Use that, or unset ${misspelt}.`
    throw new DebrosError('CONFIG_INVALID', message)
  }
}
