/** The behavior of earlier feature levels. It is frozen, because old log entries must replay as they did. */

export { inspectLevel4Request } from './caller-statement.ts'
export { ChangeTriggers } from './change-triggers.ts'
export { Level4Access, RowPlan } from './row-access.ts'
export { RowAuthorizer } from './row-authorizer.ts'
export { checkedRule } from './rule-text.ts'
export { mayDependOnWarmth, standAlone } from './stand-alone.ts'
