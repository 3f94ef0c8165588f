/** The behavior of earlier feature levels. It is frozen, because old log entries must replay as they did. */

export { attemptBeforeLevel7 } from './attempts.ts'
export {
  decodeLegacyOutcome,
  decodeLegacyPlan,
  encodeLegacyOutcome,
  encodeLegacyPlan,
  legacyRow,
} from './batch-format.ts'
export { inspectLevel4Request } from './caller-statement.ts'
export { ChangeTriggers, REPLACE } from './change-triggers.ts'
export { ColumnOrigins } from './column-origins.ts'
export { Level4Access, RowPlan } from './row-access.ts'
export { RowAuthorizer } from './row-authorizer.ts'
export { checkedRule } from './rule-text.ts'
export { standAlone } from './stand-alone.ts'
