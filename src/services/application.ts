/** A node's services as the application that embeds it gets them. The node's own parts call them unchecked. */
import {
  _,
  API_KEY_OPTIONS,
  APP_OPTIONS,
  type BatchService,
  CALL,
  CALL_OPTIONS,
  type ClusterService,
  checkingOptions,
  DATABASE_OPTIONS,
  type DebrosNode,
  INTERACTIVE_OPTIONS,
  KEY_READ_OPTIONS,
  known,
  LOGIN_OPTIONS,
  NAMESPACE_OPTIONS,
  type NodeDatabase,
  type NodePubSub,
  type NodeStorage,
  type OptionsTable,
  PARAMETERS,
  PUBLISH_OPTIONS,
  PUBSUB_OPTIONS,
  rejectingFailures,
  SQL_READ,
  STORAGE_OPTIONS,
  WRITE_OPTIONS,
  type WriteQueue,
} from '../api/index.ts'
import { withMethods } from './with-methods.ts'

/** With these, an application acts for others, as a server does. */
const SERVER_OPTIONS = known('principal! credentials! byPermissions allRows mustWrite hidesEntries')

const STATEMENT = [_, PARAMETERS, known(SQL_READ)] as const
const LIST = [_, known(`${SQL_READ} messages`)]
/** Unlike a client, a node can run batches as a restricted caller. */
const BATCH = [_, known(`${CALL} requestId caller!`)]
const LOAD = [_, known(`${CALL} bytesMax isBackup`)] as const

const isBytes = (given: unknown): boolean => typeof given === 'string' || given instanceof Uint8Array

const TABLES = {
  database: {
    ...DATABASE_OPTIONS,
    query: ([first]) => (Array.isArray(first) ? DATABASE_OPTIONS.query : STATEMENT),
    rows: { stream: STATEMENT },
    parts: { stream: STATEMENT },
    transaction: ([first]) => (typeof first === 'function' ? [_, INTERACTIVE_OPTIONS] : LIST),
    writeFromDevice: [_, known(`${CALL} caller!`)],
    parse: [_, CALL_OPTIONS],
    backup: [known(`${CALL} mustExist format vacuum tables! local`)],
    load: LOAD,
    examine: LOAD,
    boot: LOAD,
  } satisfies OptionsTable<Omit<NodeDatabase, 'admit' | 'hasReaders'>>,
  batches: {
    run: () => BATCH,
    describe: () => BATCH,
    abandon: () => BATCH,
  } satisfies OptionsTable<BatchService>,
  queuedWrites: {
    enqueue: [_, WRITE_OPTIONS],
    flush: [WRITE_OPTIONS],
  } satisfies OptionsTable<Omit<WriteQueue, 'status'>>,
  storage: {
    ...STORAGE_OPTIONS,
    list: ([first]) =>
      first === undefined || isBytes(first) ? [_, _, KEY_READ_OPTIONS] : STORAGE_OPTIONS.list,
    compareAndSwap: ([first]) => (isBytes(first) ? [_, _, _, WRITE_OPTIONS] : STORAGE_OPTIONS.compareAndSwap),
  } satisfies OptionsTable<NodeStorage>,
  pubsub: {
    ...PUBSUB_OPTIONS,
    publishAll: [_, _, PUBLISH_OPTIONS],
    publishAllWithReceipt: [_, _, PUBLISH_OPTIONS],
  } satisfies OptionsTable<NodePubSub>,
  identity: API_KEY_OPTIONS,
  login: LOGIN_OPTIONS,
  apps: APP_OPTIONS,
  namespaces: NAMESPACE_OPTIONS,
  cluster: {
    transferLeadership: [known(`${CALL} to`)],
    removeNode: [_, CALL_OPTIONS],
    promote: [_, CALL_OPTIONS],
    demote: [_, CALL_OPTIONS],
    backup: [CALL_OPTIONS],
    restore: [_, known(`${CALL} replace access`)],
    branch: [_, _, known(`${CALL} replace`)],
  } satisfies Partial<OptionsTable<ClusterService>>,
} as const

export function forApplication<Parts extends Pick<DebrosNode, keyof typeof TABLES>>(parts: Parts): Parts {
  const checked = Object.entries(TABLES).map(([name, table]) => {
    // The checked methods go into an object in front of the service, which others share.
    const own = Object.create(withMethods(Reflect.get(parts, name) as object, {}))
    return [name, checkingOptions(name === 'database' ? rejectingFailures(own) : own, table, SERVER_OPTIONS)]
  })
  return { ...parts, ...Object.fromEntries(checked) }
}
