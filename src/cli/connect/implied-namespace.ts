/** Decides which namespace a command means without `--namespace`. */
import { DEFAULT_NAMESPACE, DebrosError } from '../../base/index.ts'
import type { Io } from '../io.ts'
import { projectNamespace } from '../option-values.ts'
import { projectFolder } from '../project-folder.ts'

export function namespaceOfKey(apiKey: string | undefined): string | undefined {
  return apiKey?.trim().split(':')[1] || undefined
}

/**
 * Returns the API key's namespace or else the project's, and says so. Undefined means `default`.
 * A command that `replaces` a database throws `CONFIG_INVALID` instead: that must not depend on its folder or a variable.
 */
export function impliedNamespace(
  io: Pick<Io, 'env' | 'error'>,
  { user, userFile }: { readonly user?: string | undefined; readonly userFile?: string | undefined },
  { replaces = false }: { readonly replaces?: boolean | undefined } = {},
): string | undefined {
  const ofKey = (user ?? userFile) === undefined ? namespaceOfKey(io.env.DEBROS_API_KEY) : undefined
  const namespace = ofKey ?? projectNamespace()
  if (namespace === undefined || (ofKey === DEFAULT_NAMESPACE && projectFolder() === undefined))
    return undefined
  if (replaces) {
    const where = ofKey ? 'with DEBROS_API_KEY set' : "in a project's folder"
    const message = `${where}, name the database to replace, such as --namespace ${namespace}. Nothing was changed`
    throw new DebrosError('CONFIG_INVALID', message)
  }
  io.error(`Using the namespace ${namespace} of ${ofKey ? 'the API key' : 'debros.json'}.`)
  return namespace
}
