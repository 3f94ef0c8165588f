export { type Bridge, type BridgedServices, bridgeTo } from './bridge.ts'
export type { FrontDatabase } from './front-database.ts'
export { FrontNode, type FrontServices, type HasServices } from './front-services.ts'
export { RenewableSubscription } from './renewable-subscription.ts'
