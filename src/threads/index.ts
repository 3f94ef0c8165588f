export { type FrontPlan, planFronts, planRelayingFronts, threadsForConnections } from './plan.ts'
export {
  createFrontPool,
  type FrontLink,
  type FrontListener,
  type OpenFront,
  type PartData,
  serveParts,
} from './pool.ts'
export { Relay, type RelayEnd, type RelayListener } from './relay.ts'
export { Replacements } from './replacements.ts'
export { sharePort } from './shared-port.ts'
