export {
  Answerer,
  addLoads,
  type CallHandler,
  type CallLoad,
  type CallRefusal,
  type IncomingCall,
  NO_LOAD,
} from './answerer.ts'
export { ByteStream } from './byte-stream.ts'
export { type CallHead, RpcCaller, unreachable } from './caller.ts'
export { ChunkQueue } from './chunk-queue.ts'
export { FrameStream, type FrameStreamInit, type FrameTransport } from './frame-stream.ts'
export { NO_LOGS } from './libp2p/no-logs.ts'
export { pauseReading, resumeReading } from './libp2p/pausing.ts'
export { grantRarely, takeShortcuts } from './libp2p/shortcuts.ts'
