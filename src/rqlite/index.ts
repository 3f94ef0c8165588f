export { createRqliteServer } from './server.ts'
export { directAnswers } from './threads/front-program.ts'
export type {
  HttpBuildInfo,
  HttpNode,
  RqliteLimits,
  RqliteServerComponents,
  RqliteServerInit,
} from './types.ts'
