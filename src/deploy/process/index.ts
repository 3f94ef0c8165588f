export {
  APP_FILES,
  CALLER_HEADER,
  type FromApp,
  HEADER_BYTES_MAX,
  LEASE_FD,
  machineMs,
  type StartApp,
  type ToApp,
} from './messages.ts'
export { runAppProcess } from './run.ts'
