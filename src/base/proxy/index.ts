/**
 * Outgoing connections in Node, through a SOCKS5 proxy if there is one. The client library loads this folder on demand.
 * Bundlers for browsers still follow that import, so Node's modules come from `process.getBuiltinModule`.
 */
export { environmentProxy } from './environment.ts'
export { connectThrough, ProxyUnreachable, SocksProxy, throughProxy, useProxy } from './socks.ts'
export { agentFor, createTlsFetch, proxiedFetch } from './tls-fetch.ts'
