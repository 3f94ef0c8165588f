import type { Checkup, CheckupFindings } from '../../api/index.ts'

export interface Finding {
  readonly kind:
    | 'address'
    | 'app'
    | 'archive'
    | 'backup'
    | 'certificate'
    | 'clock'
    | 'data'
    | 'disk'
    | 'foreign-keys'
    | 'leader'
    | 'limits'
    | 'links'
    | 'logins'
    | 'memory'
    | 'network'
    | 'ports'
    | 'quorum'
    | 'rules'
    | 'secret'
    | 'settings'
    | 'silent'
    | 'starting'
    | 'unknown'
    | 'versions'
  readonly problem: string
  /** The operator's next step. */
  readonly next: string
}

export type Answering = Checkup & { readonly found: CheckupFindings }
