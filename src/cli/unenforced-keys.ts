/** The warning that several commands print when foreign keys are declared but not enforced. */
import type { NetworkClient } from '../client/index.ts'
import type { SqlResult } from '../sql/index.ts'
import { hasUnenforcedKeys, unenforcedKeysWarning } from '../sql/portable/index.ts'
import { suggestedCommand } from './connect/suggested-command.ts'
import type { Io } from './io.ts'

export function queryOf(
  client: NetworkClient,
): (statements: readonly string[]) => Promise<readonly SqlResult[]> {
  return async (statements) => (await client.services().database.query(statements)).results
}

/**
 * Warns if foreign keys are declared but not enforced. Never rejects, so that it cannot fail a command whose work is
 * already done.
 */
export async function warnOfUnenforcedKeys(client: NetworkClient, io: Io): Promise<void> {
  if (!(await hasUnenforcedKeys(queryOf(client)).catch(() => false))) return
  const { problem, next } = unenforcedKeysWarning(client.config().namespace)
  io.error(
    `debros: warning: ${problem}. To enforce them for all: ${suggestedCommand(next.replace(/^debros /, ''))}`,
  )
}
