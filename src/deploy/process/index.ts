export { APP_FILES, CALLER_HEADER, type FromApp, machineMs, type StartApp, type ToApp } from './messages.ts'
export { runAppProcess } from './run.ts'
