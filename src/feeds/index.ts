export {
  type ChangeCaptureConfig,
  type ChangeCaptureTls,
  createChangeCaptureConfig,
  readChangeCaptureConfig,
} from './cdc/change-capture-config.ts'
export { openChangeEndpoint, tlsOptions } from './cdc/change-endpoint.ts'
export { ChangeSender, declareChangeCounters } from './cdc/change-sender.ts'
export { ChangeSwitch } from './cdc/change-switch.ts'
export { logName } from './core/cursor.ts'
export { Feeds } from './core/feeds.ts'
export { KeyFeeds } from './keys/key-feeds.ts'
export { RowFeeds } from './row-feeds.ts'
export { TableHistories } from './rows/table-histories.ts'
export { ReplicaFeeds } from './sync/replicas.ts'
