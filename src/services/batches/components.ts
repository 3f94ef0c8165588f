/** The parts of a node that batches and transactions use. */
import type { Identity, Quotas } from '../../auth/index.ts'
import type { WriteLeases } from '../../cluster/index.ts'
import type { SqlMachine } from '../../sql/index.ts'
import type { SqlService } from '../sql/database-service.ts'
import type { TimeLimits } from '../sql/time-limits.ts'

export interface BackendComponents {
  readonly database: Pick<SqlService, 'authorizeBatch' | 'runBatch' | 'readIndex' | 'commitInOrder'>
  readonly featureLevel: { readonly inForce: number }
  readonly identity: Pick<Identity, 'logins' | 'recheck' | 'settling' | 'tenants'>
  readonly writeLeases: WriteLeases
  readonly sql: SqlMachine
  readonly quotas: Quotas
  readonly timeLimits: TimeLimits
}
