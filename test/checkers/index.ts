export { type BankInput, type BankOptions, type BankOutput, checkBank } from './bank.ts'
export { type CounterInput, type CounterOutput, checkCounter } from './counter.ts'
export {
  type Anomaly,
  type AnyOperation,
  type CheckResult,
  describeOperation,
  describeResult,
  type History,
  HistoryRecorder,
  type HistoryRecorderInit,
  type OpenOperation,
  type Operation,
} from './history.ts'
export { checkLinearizability, type LinearizabilityOptions } from './linearizability.ts'
export {
  checkListAppend,
  type ListAppendInput,
  type ListAppendOptions,
  type ListAppendOutput,
} from './list-append.ts'
export {
  casRegister,
  growOnlySet,
  type KvInput,
  type KvOutput,
  kvMap,
  type Model,
  type RegisterInput,
  type RegisterOutput,
  register,
  type SetInput,
  type SetOutput,
  type Value,
} from './models.ts'
export { checkSet } from './set.ts'
