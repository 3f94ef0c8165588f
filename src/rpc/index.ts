export {
  Answerer,
  type AnswererInit,
  addLoads,
  type CallHandler,
  type CallLoad,
  type IncomingCall,
  NO_LOAD,
} from './answerer.ts'
export { Caller, type CallerInit, type CallHead, type CallInit, unreachable } from './caller.ts'
export { ChunkQueue } from './chunk-queue.ts'
export { encryption } from './encryption.ts'
export { FrameStream, type FrameStreamComponents, type FrameStreamInit } from './frame-stream.ts'
export { gatherWrites } from './gathered-writes.ts'
export { NO_LOGS } from './no-logs.ts'
export { pauseReading, resumeReading } from './pausing.ts'
export { takeShortcuts } from './shortcuts.ts'
