export { type ConsoleInit, createConsole } from './console.ts'
export type { Result, TransactionAnswer, TransactionRequest } from './contract.ts'
export { createSignpost } from './signpost.ts'
