export { DefaultUsers } from './default-users.ts'
export { invalidInit, type NodeInit } from './init.ts'
export type { CreateServer } from './lifecycle.ts'
export { createNode } from './node.ts'
export {
  type DataDirReport,
  inspectDataDir,
  type PlanReport,
  peekDataDir,
  prepareBootstrap,
  previewRecovery,
  recoverDataDir,
} from './recovery/recovery-offline.ts'
