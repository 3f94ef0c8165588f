export { createRqliteServer } from './server.ts'
export { createFrontApi } from './threads/front-program.ts'
export type {
  HttpBuildInfo,
  HttpNode,
  RqliteLimits,
  RqliteServerComponents,
  RqliteServerInit,
} from './types.ts'
