/** Between a thread that looks up rows and the main thread. What is `unknown` here only concerns `DirectReads`. */
import type { LookupLevel, SqlResult, SqlStatement } from '../../api/index.ts'

export type LookupQuestion =
  /** Asks for what the thread needs to read. */
  | { readonly kind: 'open' }
  /** Asks for a version that is as fresh as the level requires. */
  | { readonly kind: 'version'; readonly id: number; readonly level: LookupLevel }
  | {
      readonly kind: 'read'
      readonly id: number
      readonly namespace: string
      readonly statements: readonly SqlStatement[]
    }

export type LookupAnswer =
  | { readonly kind: 'open'; readonly init: unknown }
  /** Without a version, the main thread has to answer the reads itself. */
  | { readonly kind: 'version'; readonly id: number; readonly version: unknown }
  | {
      readonly kind: 'read'
      readonly id: number
      /** Undefined if it failed. */
      readonly results: readonly SqlResult[] | undefined
      readonly version: unknown
    }
