export {
  APP_FILES,
  CALLER_HEADER,
  type FromApp,
  HEADER_BYTES_MAX,
  machineMs,
  type StartApp,
  type ToApp,
} from './messages.ts'
export { runAppProcess } from './run.ts'
