/** The options of the client's own interfaces. See `src/api/known-options.ts`. */
import {
  _,
  API_KEY_OPTIONS,
  CALL,
  CALL_OPTIONS,
  FOLLOW_OPTIONS,
  INTERACTIVE_OPTIONS,
  KEY_READ_OPTIONS,
  known,
  type NetworkInfo,
  type OptionsTable,
  PAGE_OPTIONS,
  PARAMETERS,
  type PeerService,
  PUBSUB_OPTIONS,
  PUT_OPTIONS,
  ROW_FILTER,
  STORAGE_OPTIONS,
  WRITE_OPTIONS,
} from '../api/index.ts'
import type { NetworkKeys } from './services/network-auth.ts'
import type { NetworkDatabase } from './services/network-database.ts'
import type { NetworkLocks } from './services/network-locks.ts'
import type { NetworkPubSub } from './services/network-pubsub.ts'
import type { NetworkStorage } from './services/network-storage.ts'

const QUERY = `${CALL} requestId level executionTimeoutMs caller!`
const QUERY_OPTIONS = known(QUERY)
const STATEMENT = [_, PARAMETERS, QUERY_OPTIONS] as const
const [INTERACTIVE, LIST] = [
  [_, INTERACTIVE_OPTIONS],
  [_, known(`${QUERY} messages`)],
]

export const CLIENT_DATABASE = {
  query: STATEMENT,
  rows: { stream: STATEMENT },
  parts: { stream: STATEMENT },
  transaction: ([first]) => (typeof first === 'function' ? INTERACTIVE : LIST),
  changes: [ROW_FILTER, FOLLOW_OPTIONS],
  live: [_, PARAMETERS, known(`${CALL} from`)],
  file: [_, QUERY_OPTIONS],
  createTable: [_, WRITE_OPTIONS],
  dropTable: [_, WRITE_OPTIONS],
  getSchema: [QUERY_OPTIONS],
} as const satisfies OptionsTable<NetworkDatabase>

export const CLIENT_STORAGE = {
  ...STORAGE_OPTIONS,
  entry: [_, KEY_READ_OPTIONS],
  increment: [_, _, PUT_OPTIONS],
  list: [_, _, KEY_READ_OPTIONS],
  page: [PAGE_OPTIONS],
  pages: { stream: [PAGE_OPTIONS] },
  entries: { stream: [PAGE_OPTIONS] },
  compareAndSwap: [_, _, _, WRITE_OPTIONS],
} as const satisfies OptionsTable<NetworkStorage>

const SUBSCRIBE_OPTIONS = known(`${CALL} from member presence onEvent onError`)

export const CLIENT_PUBSUB = {
  ...PUBSUB_OPTIONS,
  subscribe: ([, second]) =>
    second && typeof second === 'object' ? [_, SUBSCRIBE_OPTIONS] : [_, _, SUBSCRIBE_OPTIONS],
  unsubscribe: () => [_, CALL_OPTIONS],
  listTopics: PUBSUB_OPTIONS.topics,
} as const satisfies OptionsTable<NetworkPubSub>

export const CLIENT_KEYS = {
  ...API_KEY_OPTIONS,
  whoAmI: [CALL_OPTIONS],
} as const satisfies OptionsTable<NetworkKeys>

const LOCK_OPTIONS = known(`${CALL} ttlMs waitMs`)

export const CLIENT_LOCKS = {
  acquire: [_, LOCK_OPTIONS],
  hold: [_, _, LOCK_OPTIONS],
} as const satisfies OptionsTable<NetworkLocks>

export const CLIENT_NETWORK = {
  getPeers: [CALL_OPTIONS],
  getStatus: [CALL_OPTIONS],
  getCheckups: [CALL_OPTIONS],
  connect: [_, CALL_OPTIONS],
  connectToPeer: [_, CALL_OPTIONS],
  disconnect: [_, CALL_OPTIONS],
  disconnectFromPeer: [_, CALL_OPTIONS],
  useNode: [_, CALL_OPTIONS],
} as const satisfies OptionsTable<NetworkInfo & PeerService>
