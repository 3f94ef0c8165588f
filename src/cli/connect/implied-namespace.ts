/** Decides which namespace a command means without `--namespace`. */
import { DebrosError } from '../../base/index.ts'
import type { Io } from '../io.ts'
import { projectNamespace } from '../option-values.ts'

export function namespaceOfKey(apiKey: string | undefined): string | undefined {
  return apiKey?.trim().split(':')[1] || undefined
}

/**
 * In a project's folder, returns the API key's namespace or else the project's, and says so. Elsewhere it returns undefined.
 * A command that `replaces` a database throws `CONFIG_INVALID` instead: that must not depend on the folder it runs in.
 */
export function impliedNamespace(
  io: Pick<Io, 'env' | 'error'>,
  { user, userFile }: { readonly user?: string | undefined; readonly userFile?: string | undefined },
  { replaces = false }: { readonly replaces?: boolean | undefined } = {},
): string | undefined {
  const ofProject = projectNamespace()
  if (ofProject === undefined) return undefined
  const ofKey = (user ?? userFile) === undefined ? namespaceOfKey(io.env.DEBROS_API_KEY) : undefined
  const namespace = ofKey ?? ofProject
  if (replaces) {
    const message = `in a project's folder, name the database to replace, such as --namespace ${namespace}. Nothing was changed`
    throw new DebrosError('CONFIG_INVALID', message)
  }
  io.error(`Using the namespace ${namespace} of ${ofKey ? 'the API key' : 'debros.json'}.`)
  return namespace
}
