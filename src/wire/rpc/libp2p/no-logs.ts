import type { ComponentLogger, Logger } from '@libp2p/interface'

const SILENT: Logger = Object.assign(() => {}, {
  error: () => {},
  trace: () => {},
  enabled: false,
  newScope: () => SILENT,
})

/** A silent logger for libp2p components that are used standalone. Their errors still reach the caller. */
export const NO_LOGS: ComponentLogger = { forComponent: () => SILENT }
