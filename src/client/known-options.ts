/** The options that the client's methods take, because in JavaScript nothing else notices a misspelled one. */
import { warnOfUnknown } from '../base/index.ts'

/** By method: the position of its options, and their names besides those of every call. */
type Methods = Readonly<Record<string, readonly [at: number, names?: string]>>

/** Gateways pass their caller's `principal` and `credentials` on. */
const CALL = 'signal timeoutMs namespace principal credentials'
const PAGE = 'level prefix limit cursor keysOnly'
const QUERY = 'requestId level executionTimeoutMs caller'
const PUBLISH = 'requestId mustBeKept'

export const CONFIG_OPTIONS: readonly string[] =
  'appName namespace url bootstrapPeers apiKey accessToken getAccessToken credentials timeoutMs waitsForLeader onStatus timing'.split(
    ' ',
  )

export const STORAGE_OPTIONS: Methods = {
  get: [1, 'level'],
  entry: [1, 'level'],
  exists: [1, 'level'],
  put: [2, 'requestId ttlMs'],
  increment: [2, 'requestId ttlMs'],
  changed: [2],
  watch: [1, 'from state'],
  delete: [1, 'requestId'],
  page: [0, PAGE],
  compareAndSwap: [3, 'requestId'],
  batch: [1, 'requestId'],
}

export const DATABASE_OPTIONS: Methods = {
  query: [2, QUERY],
  rows: [2, QUERY],
  parts: [2, QUERY],
  transaction: [1, `${QUERY} messages readOnly attemptsMax`],
  changes: [1, 'from state'],
  live: [2, 'from'],
  file: [1, QUERY],
}

export const PUBSUB_OPTIONS: Methods = {
  publish: [2, PUBLISH],
  publishWithReceipt: [2, PUBLISH],
  subscribe: [2, 'from member presence onEvent onError'],
  keep: [1, 'count ageMs bytes'],
  history: [1, 'before limit'],
}

export const KEY_OPTIONS: Methods = { issue: [0, 'name rights patterns lifetimeMs'] }

export const LOCK_OPTIONS: Methods = { acquire: [1, 'ttlMs waitMs'] }

/** Makes these methods warn of unknown options. The service's other methods pass their options to these. */
export function checkingOptions<Service extends object>(service: Service, methods: Methods): Service {
  for (const [name, [at, names = '']] of Object.entries(methods)) {
    const [method, known] = [
      Reflect.get(service, name) as (...args: unknown[]) => unknown,
      `${names} ${CALL}`.split(' '),
    ]
    const what = `${name}()`
    Reflect.set(service, name, (...args: unknown[]) => {
      // Without a handler, `subscribe` takes its options second.
      const options = args[at] ?? (name === 'subscribe' ? args[1] : undefined)
      if (typeof options === 'object' && options !== null) warnOfUnknown(options, known, what)
      return method.apply(service, args)
    })
  }
  return service
}
