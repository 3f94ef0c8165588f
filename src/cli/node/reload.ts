/**
 * Reloads the configuration on SIGHUP. Settings that can change at runtime take effect immediately. Other changed
 * settings are logged, and take effect at the next start. A file with errors changes nothing.
 */
import { isDeepStrictEqual } from 'node:util'
import type { DebrosNode } from '../../api/index.ts'
import { errorMessage } from '../../base/index.ts'
import type { ResolvedConfig, SettingPath } from '../../node/config/index.ts'
import type { Logging } from '../logging.ts'

/** Settings that take effect without a restart. */
export const RELOADED: readonly SettingPath[] = [
  'logging.level',
  'discovery.discovery_interval',
  'node.max_connections',
]

/** Returns a function that reloads the configuration. `read` must return the configuration that a restart would use. */
export function createReload(
  node: Pick<DebrosNode, 'adjust'>,
  logging: Pick<Logging, 'setLevel' | 'logger'>,
  initial: ResolvedConfig,
  read: () => ResolvedConfig,
): () => void {
  const { logger } = logging
  let current = initial
  return () => {
    let next: ResolvedConfig
    try {
      next = read()
    } catch (error) {
      logger.error(
        { error: errorMessage(error) },
        'reload failed: the configuration is not valid; keeping the current settings',
      )
      return
    }
    const changed = next.entries.flatMap(({ path, value }, i) =>
      isDeepStrictEqual(value, current.entries[i]?.value) ? [] : [path],
    )
    const { logging: log } = next.config
    const { discoveryIntervalMs, maxConnections } = next.config.node
    logging.setLevel(log.level)
    node.adjust({ discoveryIntervalMs, maxConnections })
    const now = changed.filter((path) => RELOADED.includes(path))
    const later = changed.filter((path) => !RELOADED.includes(path))
    logger.info({ changed: now }, 'reloaded the configuration')
    if (later.length > 0) logger.warn({ settings: later }, 'these changed settings require a restart')
    // Keep the old values of settings that need a restart, so that the next reload lists them again.
    const entries = next.entries.map((entry, i) =>
      later.includes(entry.path) ? (current.entries[i] ?? entry) : entry,
    )
    current = { ...next, entries }
  }
}
