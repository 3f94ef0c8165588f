/** The options of the services that an embedded node and `client.services()` share. See `known-options.ts`. */
import type { BatchService } from './batches.ts'
import type { DatabaseService } from './database.ts'
import type { AppService, IdentityService } from './identity.ts'
import { _, CALL, type Known, known, type OptionsTable } from './known-options.ts'
import type { ChallengeInit, LoginService } from './login.ts'
import type { NamespaceService } from './namespaces/index.ts'
import type { PubSubService } from './pubsub.ts'
import type { StorageService } from './storage.ts'

export const CALL_OPTIONS = known(CALL)
export const WRITE_OPTIONS = known(`${CALL} requestId`)
export const FOLLOW_OPTIONS = known(`${CALL} from state`)
export const KEY_READ_OPTIONS = known(`${CALL} level`)
export const PAGE_OPTIONS = known(`${CALL} level prefix! limit cursor keysOnly`)
export const PUT_OPTIONS = known(`${CALL} requestId ttlMs`)
export const PUBLISH_OPTIONS = known(`${CALL} requestId mustBeKept`)
export const INTERACTIVE_OPTIONS = known(`${CALL} readOnly attemptsMax`)
export const ROW_FILTER = known('tables! where!')

const SQL = `${CALL} requestId executionTimeoutMs caller! transaction`
export const SQL_READ = `${SQL} level freshnessMs freshnessStrict qualifyColumns linearizableTimeoutMs`

export const DATABASE_OPTIONS = {
  execute: [_, known(`${SQL} messages ownCounts wholeText`)],
  query: [_, known(`${SQL_READ} ownCounts wholeText`)],
  request: [_, known(`${SQL_READ} messages ownCounts wholeText`)],
  changes: [ROW_FILTER, FOLLOW_OPTIONS],
  live: [_, FOLLOW_OPTIONS],
  readFile: [_, known(SQL_READ)],
} as const satisfies Partial<OptionsTable<DatabaseService>>

export const BATCH_OPTIONS = {
  run: [_, WRITE_OPTIONS],
  describe: [_, CALL_OPTIONS],
  abandon: [_, CALL_OPTIONS],
} as const satisfies OptionsTable<BatchService>

export const STORAGE_OPTIONS = {
  get: [_, KEY_READ_OPTIONS],
  exists: [_, KEY_READ_OPTIONS],
  list: [PAGE_OPTIONS],
  put: [_, _, PUT_OPTIONS],
  delete: [_, WRITE_OPTIONS],
  compareAndSwap: [known('key expected value ttlMs'), WRITE_OPTIONS],
  changed: [_, _, CALL_OPTIONS],
  watch: [_, FOLLOW_OPTIONS],
  batch: [_, WRITE_OPTIONS],
} as const satisfies OptionsTable<StorageService>

const SUBSCRIBE = [_, known(`${CALL} from member presence`)]

export const PUBSUB_OPTIONS = {
  publish: [_, _, PUBLISH_OPTIONS],
  publishWithReceipt: [_, _, PUBLISH_OPTIONS],
  keep: [_, known('count ageMs bytes'), WRITE_OPTIONS],
  history: [_, known(`${CALL} before limit`)],
  subscribe: () => SUBSCRIBE,
  topics: [known(`${CALL} kept`)],
  presence: [_, CALL_OPTIONS],
} as const satisfies OptionsTable<PubSubService>

const KEY_INIT = known('name rights! patterns! lifetimeMs!')
const ROTATE_OPTIONS = known(`${CALL} overlapMs`)

export const API_KEY_OPTIONS = {
  issue: [KEY_INIT, CALL_OPTIONS],
  register: [_, KEY_INIT, CALL_OPTIONS],
  list: [CALL_OPTIONS],
  revoke: [_, CALL_OPTIONS],
  rotate: [_, ROTATE_OPTIONS],
  replace: [_, _, ROTATE_OPTIONS],
  claim: [CALL_OPTIONS],
} as const satisfies Partial<OptionsTable<IdentityService>>

const CHALLENGE_INIT: Known<keyof ChallengeInit> = known('wallet chain site')
/** Both steps of a login may share one object. */
const VERIFY_OPTIONS = known(`${CALL} shared mayClaim address isLocal`)

export const LOGIN_OPTIONS = {
  challenge: () => [CHALLENGE_INIT, VERIFY_OPTIONS],
  verify: [_, VERIFY_OPTIONS],
  refresh: [_, CALL_OPTIONS],
  logout: [_, CALL_OPTIONS],
  logoutAll: [CALL_OPTIONS],
  issueToken: [CALL_OPTIONS],
  revokeWalletKey: [CALL_OPTIONS],
  reserve: [CALL_OPTIONS],
  rotateSigningKeys: [CALL_OPTIONS],
  tokenKeys: [],
  grant: [_, _, CALL_OPTIONS],
  grants: [CALL_OPTIONS],
} as const satisfies OptionsTable<LoginService>

const APP_INIT = known('name publicKey')

export const APP_OPTIONS = {
  list: [CALL_OPTIONS],
  get: [_, CALL_OPTIONS],
  create: [APP_INIT, CALL_OPTIONS],
  update: [_, APP_INIT, CALL_OPTIONS],
  remove: [_, CALL_OPTIONS],
} as const satisfies OptionsTable<AppService>

export const NAMESPACE_OPTIONS = {
  list: [CALL_OPTIONS],
  show: [_, CALL_OPTIONS],
  limit: [_, _, WRITE_OPTIONS],
  delete: [_, CALL_OPTIONS],
  erase: [_, known(`${CALL} empty`)],
} as const satisfies OptionsTable<NamespaceService>
