/** The error for a path without a route. Routes of DeBros Network's later features say what to use instead. */
import { GatewayError } from './errors.ts'

const UNSUPPORTED = [
  {
    paths: /^\/v1\/storage\/(?:upload|pin|(?:status|get|unpin)\/.+)$/,
    message:
      'debros has no IPFS storage: store files as BLOBs (docs/files.md), or small values with /v1/storage/put',
  },
  {
    paths: /^\/v1\/(?:functions|invoke)(?:\/|$)/,
    message: 'debros has no serverless functions: run server code with "debros deploy" (docs/deploy.md)',
  },
]

export function unknownPath(path: string): GatewayError {
  const feature = UNSUPPORTED.find(({ paths }) => paths.test(path))
  if (feature === undefined) return new GatewayError('GATEWAY_NOT_FOUND', 404, 'not found')
  // DeBros's SDK takes a 404 for content that is still being pinned, and retries. It does not retry a 501.
  return new GatewayError('GATEWAY_UNSUPPORTED', 501, feature.message)
}
