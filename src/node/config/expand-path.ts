import { homedir } from 'node:os'
import type { Environment } from '../../base/system/index.ts'

type PathExpansion = { readonly path: string } | { readonly unsetVariable: string }

/** Replaces a leading `~` with the home directory and `$NAME` or `${NAME}` with their values in the environment. */
export function expandPath(path: string, env: Readonly<Record<string, string | undefined>>): PathExpansion {
  let unset: string | undefined
  const expanded = path.replace(/\$(?:\{(\w+)\}|([A-Za-z_]\w*))/g, (_, braced?: string, bare?: string) => {
    const name = braced ?? bare ?? ''
    const value = env[name]
    if (!value) unset ??= name
    return value ?? ''
  })
  if (unset !== undefined) return { unsetVariable: unset }
  if (!/^~(?:\/|$)/.test(expanded)) return { path: expanded }
  const home = homeOf(env)
  return home === undefined ? { unsetVariable: 'HOME' } : { path: home + expanded.slice(1) }
}

/** The home directory. Undefined if there is none, as for unknown users in containers. */
export function homeOf(env: Environment): string | undefined {
  if (env.HOME) return env.HOME
  try {
    return homedir()
  } catch {
    return undefined // the user is not in /etc/passwd
  }
}
