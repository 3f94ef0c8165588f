export { deployKeyOf, generationOf, operatorOf, seal, unseal } from './keys.ts'
export * from './manifest.ts'
export type * from './protocol.ts'
