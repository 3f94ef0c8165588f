export { type ConsoleInit, createConsole } from './console.ts'
export type * from './contract.ts'
export { createSignpost } from './signpost.ts'
