export { deployKeyOf, generationOf, metricsUserOf, operatorOf } from './keys.ts'
export * from './manifest.ts'
export type * from './protocol.ts'
