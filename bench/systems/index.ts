import { resolve } from 'node:path'
import type { SystemName } from '../types.ts'
import { debros } from './debros.ts'
import { etcd } from './etcd.ts'
import { nats } from './nats.ts'
import { rqlite } from './rqlite.ts'
import type { System } from './types.ts'

export interface SystemPaths {
  /** Root of this working copy. */
  readonly root: string
  /** Root of another working copy, also built. */
  readonly against?: string | undefined
  /** Whether to measure a second cluster of this working copy. */
  readonly twin?: boolean
  readonly etcd?: string | undefined
  readonly rqlited?: string | undefined
  readonly nats?: string | undefined
}

export function systemsAt(paths: SystemPaths): ReadonlyMap<SystemName, System> {
  return new Map([
    ['debros', debros('debros', paths.root)],
    ...(paths.against === undefined ? [] : [['against', debros('against', resolve(paths.against))] as const]),
    ...(paths.twin === true ? [['twin', debros('twin', paths.root)] as const] : []),
    ['etcd', etcd(paths.etcd)],
    ['rqlite', rqlite(paths.rqlited)],
    ['nats', nats(paths.nats)],
  ])
}
