export { CallServer } from './call-server.ts'
export type { CallAnswer, CallMessage } from './calls.ts'
export { Outbox, ownBytes } from './outbox.ts'
export { type FrontPlan, planFronts, planLastingFronts, threadsForConnections } from './plan.ts'
export {
  createFrontPool,
  type FrontLink,
  type FrontListener,
  type OpenFront,
  type PartData,
  serveParts,
} from './pool.ts'
export { Relay, type RelayEnd, type RelayListener } from './relay.ts'
export { CallClient, type Remote } from './remote.ts'
export { Replacements } from './replacements.ts'
export { type CountsTable, SharedCounts } from './shared-counts.ts'
export { sharePort } from './shared-port.ts'
