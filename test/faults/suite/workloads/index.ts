/** All workloads, by name. */

import { bank } from './bank.ts'
import { counter } from './counter.ts'
import { failures } from './failures.ts'
import { feeds } from './feeds.ts'
import { gatewaySet } from './gateway-set.ts'
import { keysAndValues } from './keys-and-values.ts'
import { leases } from './leases.ts'
import { levels } from './levels.ts'
import { listAppend } from './list-append.ts'
import { pages } from './pages.ts'
import { queued } from './queued.ts'
import { registers } from './registers.ts'
import { offlineSync, tenant } from './restricted.ts'
import { retries } from './retries.ts'
import { revokedKeys } from './revoked-keys.ts'
import { rows } from './rows.ts'
import { schema } from './schema.ts'
import { interactiveBank, interactiveLists } from './transactions.ts'
import type { WorkloadKind } from './workload.ts'

export const WORKLOADS: readonly WorkloadKind[] = [
  ...[listAppend, registers, bank, counter, schema, queued, levels],
  ...[gatewaySet, keysAndValues, leases, feeds, rows, revokedKeys, pages],
  ...[interactiveLists, interactiveBank, tenant, offlineSync, failures, retries],
]
export { type Turn, UnexpectedAnswer, type Workload, type WorkloadKind } from './workload.ts'
