import { DebrosError } from './errors.ts'

/**
 * Valid namespace names. They contain no separator characters, so prefixes and topics built from different names never
 * overlap.
 */
const NAMESPACE_PATTERN = /^[A-Za-z0-9][A-Za-z0-9_-]{0,62}$/

export const DEFAULT_NAMESPACE = 'default'

/**
 * The database with API keys and owners. It is replicated like any other, but its name is not a valid namespace name,
 * so no caller can request it. Only `src/auth` uses it.
 */
export const SYSTEM_NAMESPACE = '_system'

/** The database of deployed apps. Its name is not a valid namespace name, so no caller can request it. */
export const DEPLOYMENTS_NAMESPACE = '_deployments'

export function isNamespace(name: string): boolean {
  return NAMESPACE_PATTERN.test(name)
}

/** Throws `NAMESPACE_INVALID` unless `name` fits the grammar `^[A-Za-z0-9][A-Za-z0-9_-]{0,62}$`. */
export function checkNamespace(name: string): string {
  if (!isNamespace(name)) {
    throw new DebrosError(
      'NAMESPACE_INVALID',
      `invalid namespace ${JSON.stringify(name)}: use 1 to 63 letters, digits, "_" or "-", starting with a letter or digit`,
    )
  }
  return name
}
