export { BodyRefused, checkBodySize, TOO_MUCH_DATA } from './body.ts'
export { requestAborted } from './connections.ts'
export { CREDENTIAL_PARAMETERS, hasCredentialInUrl, readBasicAuth, readCredentials } from './credentials.ts'
export { BUCKETS_SECONDS, CALLER_LEFT, sumOfMetrics } from './http-metrics.ts'
export { HOP_BY_HOP, type IncomingRequest, type OutgoingResponse } from './messages.ts'
export { checkHost, checkOrigin, hostOf } from './origin.ts'
export {
  badRequest,
  emptyReply,
  errorReply,
  escapeHtml,
  eventTexts,
  HttpError,
  type HttpReply,
  jsonReply,
  pageHeaders,
  type ShortReply,
  STREAM_HEADERS,
  unlessLate,
} from './reply.ts'
export { cutOff } from './send.ts'
export { ApplicationServer, createHttpServer } from './server.ts'
export type {
  HttpApplication,
  HttpHost,
  HttpInterceptor,
  HttpLimits,
  HttpPart,
  HttpRequest,
  HttpServer,
  HttpServerInit,
  HttpTlsInit,
  HttpUpgrade,
  HttpWorkers,
  InterceptedRequest,
  InterceptedTraffic,
  OpenConnection,
  PlanWorkers,
  RequestBody,
  SharedInterceptor,
  SharedServer,
  Totals,
} from './types.ts'
