/** The replicated key-value store (see StorageService). Checks the rights of every call. */

import {
  type Authenticated,
  type Authorization,
  authorize,
  type Decider,
  isBound,
  type KvAccessOptions,
  type Need,
  reauthorized,
  requirePrincipal,
} from '../../api/access/index.ts'
import {
  type CallOptions,
  type Feed,
  type FollowOptions,
  type GuardedStorage,
  type KeyChange,
  kvCommandFromWire,
  kvCommandToWire,
  kvEntryFromWire,
  kvEntryToWire,
  kvResultFromWire,
  kvResultToWire,
  type RequestOptions,
  readsKey,
  type StoragePutOptions,
  type StorageReadOptions,
  type StorageWriteOptions,
} from '../../api/index.ts'
import type { Identity, Payer, Quotas } from '../../auth/index.ts'
import { checkNamespace, DEFAULT_NAMESPACE, DebrosError, SharedLimit } from '../../base/index.ts'
import {
  authorizationFromWire,
  authorizationToWire,
  type CallerChecks,
  type CallLimits,
  callAborted,
  checkKey,
  commit,
  type FeatureLevel,
  keysScope,
  type LeaderCall,
  type LoadShedders,
  type LogTime,
  limitsOf,
  namedRequestId,
  notLeader,
  Proposer,
  type ProposerComponents,
  principalIn,
  type RequestName,
  retryDuringRepair,
  untilLeading,
  untilResumed,
  WORK_MS,
  type WriteHead,
} from '../../cluster/index.ts'
import type { KeyFeeds } from '../../feeds/index.ts'
import {
  checkKvCommand,
  checkKvKey,
  KV_LIST_LIMIT_DEFAULT,
  KV_WAITS_MAX,
  type KvAnswer,
  type KvCommand,
  type KvEntry,
  type KvListOptions,
  type KvMachine,
  type KvPage,
  type KvResult,
  refusalOf,
} from '../../kv/index.ts'
import { type KvOperation, requirementOf } from '../../kv/operations/index.ts'
import type { PeerAddress } from '../../p2p/index.ts'
import {
  KvReadRequest,
  KvReadResponse,
  KvRequest,
  KvWriteRequest,
  KvWriteResponse,
} from '../../wire/index.ts'

const WRITE = 'kv/write'
const READ = 'kv/read'

interface KvServiceComponents extends ProposerComponents {
  readonly kv: KvMachine
  readonly identity: CallerChecks['identity'] &
    ProposerComponents['identity'] &
    Decider &
    Pick<Identity, 'sharerOf' | 'holderOf' | 'admit' | 'watch' | 'watchRight'>
  readonly shedders: LoadShedders
  readonly featureLevel: Pick<FeatureLevel, 'inForce' | 'isServed' | 'untilServed' | 'require'>
  readonly logTime: Pick<LogTime, 'stamp'>
  readonly followed: Pick<KeyFeeds, 'watch'>
  readonly quotas: Quotas
}

type Write = KvCommand & { readonly payer: Payer }
type Read = ({ readonly get: Uint8Array } | { readonly list: KvListOptions }) & {
  readonly authorization: Authorization
}

export class KvService implements GuardedStorage {
  readonly #components: KvServiceComponents
  readonly #proposer: Proposer<Write, KvAnswer>
  /** Calls to `changed` in progress. */
  readonly #waits = new SharedLimit(KV_WAITS_MAX, () => {
    return new DebrosError('RPC_BUSY', 'too many callers are already waiting for keys', { retryable: true })
  })

  constructor(components: KvServiceComponents) {
    this.#components = components
    this.#proposer = new Proposer(components, {
      method: WRITE,
      runOnLeader: (...write) => this.#propose(...write),
      cost: ({ operations }) => ({ workMs: operations.length * WORK_MS.kvOperation }),
      encode: (write, head) =>
        KvWriteRequest.encode({ ...head, kv: kvCommandToWire(write), payer: write.payer }),
      receive: (bytes) => this.#receive(bytes),
      shedder: () => components.shedders.writes,
      encodeResult: (result) => KvWriteResponse.encode(kvResultToWire(result)),
      decodeResult: (bytes) => kvResultFromWire(KvWriteResponse.decode(bytes)),
    })
    components.rpc.handle(READ, 'member', (bytes, { signal }) => this.#serveRead(bytes, signal))
  }

  async get(key: Uint8Array, options: StorageReadOptions & Authenticated): Promise<KvEntry | undefined> {
    const authorization = this.#authorizeRead(options, 'key', key)
    const page = await this.#read({ get: key, authorization }, options)
    return page.entries[0]
  }

  async exists(key: Uint8Array, options: StorageReadOptions & Authenticated): Promise<boolean> {
    return (await this.get(key, options)) !== undefined
  }

  async list(options: StorageReadOptions & KvListOptions & Authenticated): Promise<KvPage> {
    const authorization = this.#authorizeRead(options, 'keys', options?.prefix ?? new Uint8Array(0))
    return await this.#read({ list: options, authorization }, options)
  }

  put(key: Uint8Array, value: Uint8Array, options: StoragePutOptions & Authenticated): Promise<KvResult> {
    return this.batch([{ kind: 'put', key, value, ttlMs: options?.ttlMs }], options)
  }

  delete(key: Uint8Array, options: StorageWriteOptions & KvAccessOptions): Promise<KvResult> {
    return this.batch([{ kind: 'delete', key }], options)
  }

  compareAndSwap(
    operation: Omit<Extract<KvOperation, { kind: 'compare-and-swap' }>, 'kind'>,
    options: StorageWriteOptions & KvAccessOptions,
  ): Promise<KvResult> {
    return this.batch([{ kind: 'compare-and-swap', ...operation }], options)
  }

  async changed(
    key: Uint8Array,
    revision: number | undefined,
    options: CallOptions & Authenticated,
  ): Promise<KvEntry | undefined> {
    const authorization = this.#authorizeRead(options, 'key', key)
    checkKvKey(key)
    const namespace = checkNamespace(options.namespace ?? DEFAULT_NAMESPACE)
    const { timeoutMs } = limitsOf(options)
    const deadlineMs = performance.now() + timeoutMs
    // The first read is linearizable, because this node may not yet have applied the revision that the caller has seen.
    let level: StorageReadOptions['level'] = 'linearizable'
    const release = this.#waits.take(this.#components.identity.holderOf(principalIn(options), namespace))
    try {
      for (;;) {
        using change = this.#nextChange(namespace, key, options)
        const leftMs = Math.max(1, deadlineMs - performance.now())
        const [entry] = (
          await this.#read({ get: key, authorization }, { ...options, level, timeoutMs: leftMs })
        ).entries
        if (entry?.revision !== revision) return entry
        if (!(await change.within(deadlineMs - performance.now()))) return entry
        level = 'none'
      }
    } finally {
      release()
    }
  }

  #nextChange(namespace: string, key: Uint8Array, { signal, principal }: CallOptions & Authenticated) {
    const { identity, kv, router } = this.#components
    const changed = Promise.withResolvers<boolean>()
    const wake = (): void => changed.resolve(true)
    const stops = [kv.watch(namespace, key, wake)]
    if (principal.kind !== 'node') stops.push(router.onLeaderLost(changed.reject))
    if (isBound(principal)) {
      const resource = { kind: 'key', namespace, key } as const
      stops.push(
        identity.watch(principal, changed.reject),
        identity.watchRight(principal, 'read', resource, changed.reject),
      )
    }
    const abort = (): void => changed.reject(callAborted('not-applied', signal?.reason))
    changed.promise.catch(() => {}) // never awaited if the preceding read fails
    signal?.addEventListener('abort', abort)
    let timer: NodeJS.Timeout | undefined
    return {
      /** Resolves with true once the key changes, or with false after `ms`. */
      within: (ms: number): Promise<boolean> => {
        timer = setTimeout(() => changed.resolve(false), Math.max(0, ms))
        return changed.promise
      },
      [Symbol.dispose]: () => {
        clearTimeout(timer)
        for (const stop of stops) stop()
        signal?.removeEventListener('abort', abort)
      },
    }
  }

  async watch(prefix: Uint8Array, options: FollowOptions & Authenticated): Promise<Feed<KvEntry, KeyChange>> {
    this.#authorizeRead(options, 'keys', prefix) // the feed rechecks this right while it is open
    return await this.#components.followed.watch(prefix, options)
  }

  async batch(
    operations: readonly KvOperation[],
    options: StorageWriteOptions & KvAccessOptions,
  ): Promise<KvResult> {
    const authorization = this.#authorizeWrite(operations, options)
    const command: KvCommand = { namespace: options.namespace ?? DEFAULT_NAMESPACE, operations }
    checkKvCommand(command)
    const { shedders, featureLevel, quotas } = this.#components
    const values = operations.flatMap((operation) => ('value' in operation && operation.value) || [])
    const { namespace } = command
    const write = { namespace, operations, payer: quotas.check(options.principal, namespace, values) }
    const limits = limitsOf(options)
    const needed = requirementOf(operations)
    if (needed !== undefined && needed.featureLevel > featureLevel.inForce)
      await featureLevel.require(needed.featureLevel, limits, needed.what)
    const sharer = this.#components.identity.sharerOf(options)
    const call = { requestId: requestIdOf(command, options), sharer, authorization }
    const result = await shedders.writes.run(() => this.#proposer.submit(write, call, limits), sharer)
    return options.hidesEntries === true && result.kind === 'conflict'
      ? { ...result, actual: undefined }
      : result
  }

  #authorizeRead(options: CallOptions & Authenticated, kind: 'key' | 'keys', key: Uint8Array): Authorization {
    const principal = requirePrincipal(options)
    const { namespace = DEFAULT_NAMESPACE } = options
    const resource = kind === 'key' ? { kind, namespace, key } : { kind, namespace, prefix: key }
    const authorization = authorize(this.#components.identity, principal, [{ right: 'read', resource }])
    this.#components.identity.admit(principal, namespace)
    return authorization
  }

  #authorizeWrite(operations: readonly KvOperation[], options: CallOptions & KvAccessOptions): Authorization {
    const principal = requirePrincipal(options)
    const { namespace = DEFAULT_NAMESPACE, hidesEntries = false } = options
    const needs: Need[] = []
    for (const operation of principal.kind === 'node' ? [] : operations) {
      const resource = { kind: 'key', namespace, key: operation.key } as const
      needs.push({ right: 'write', resource })
      // Some writes also need the read right: a failed compare-and-swap returns the current value, and a counter update
      // returns the new value.
      if (readsKey(operation) && !(hidesEntries && operation.kind === 'compare-and-swap'))
        needs.push({ right: 'read', resource })
    }
    const authorization = authorize(this.#components.identity, principal, needs)
    // Charge the rate limit. A caller bound to a namespace is always charged to its own. Other callers are not charged
    // for an empty batch: it passes without any access check, so anybody could use it to exhaust a namespace's limit.
    if (isBound(principal)) this.#components.identity.admit(principal, principal.namespace)
    else if (operations.length > 0) this.#components.identity.admit(principal, namespace)
    return authorization
  }

  async #propose(
    kv: Write,
    request: RequestName,
    limits: CallLimits,
    { log }: LeaderCall,
  ): Promise<KvAnswer> {
    const { logTime, quotas } = this.#components
    const { result } = await quotas.store(kv, kv.payer, request.id, () => {
      const stamp = requirementOf(kv.operations) === undefined ? undefined : logTime.stamp()
      const command = { kind: 'kv', request: { ...request, timeMs: Date.now() }, kv, stamp } as const
      return commit<KvResult>(log, command, limits)
    })
    if (result.kind === 'invalid') throw refusalOf(result, kv)
    return result
  }

  async #receive(bytes: Uint8Array): Promise<{ readonly write: Write; readonly head: WriteHead }> {
    const { kv, payer, ...head } = KvWriteRequest.decode(bytes)
    if (kv === undefined) throw new DebrosError('REQUEST_INVALID', 'a key-value request without operations')
    const write = { ...kvCommandFromWire(kv), payer }
    checkKvCommand(write)
    await checkKey(this.#components.identity, head)
    return { write, head }
  }

  #read(read: Read, options: StorageReadOptions): Promise<KvPage> {
    const readOnce = (limits: CallLimits) => this.#readAtLevel(read, options, limits)
    const { admission, identity, shedders } = this.#components
    const work = () => retryDuringRepair(readOnce, limitsOf(options))
    return admission.read(identity.sharerOf(options), shedders.reads, work)
  }

  async #readAtLevel(read: Read, options: StorageReadOptions, limits: CallLimits): Promise<KvPage> {
    const namespace = checkNamespace(options.namespace ?? DEFAULT_NAMESPACE)
    const { consensus, router } = this.#components
    const scope = keysScope(namespace)
    switch (options.level ?? 'linearizable') {
      case 'none':
        await untilResumed(consensus, limits, scope)
        return await this.#readLocally(namespace, read)
      case 'linearizable':
        await router.attempt((remaining) => consensus.readIndex(remaining, scope), limits, 'read')
        return await this.#readLocally(namespace, read)
      case 'weak':
        return await router.route(
          {
            kind: 'read',
            local: async (remaining) => {
              await untilLeading(consensus, remaining)
              return await this.#readLocally(namespace, read)
            },
            remote: (leader, remaining) => this.#readAt(leader, namespace, read, remaining),
          },
          limits,
        )
    }
  }

  async #readLocally(namespace: string, read: Read): Promise<KvPage> {
    const { identity, kv } = this.#components
    const { authorization } = read
    if ('list' in read) return await reauthorized(identity, authorization, kv.list(namespace, read.list))
    const entry = await reauthorized(identity, authorization, kv.get(namespace, read.get))
    return { entries: entry === undefined ? [] : [entry], cursor: undefined }
  }

  async #readAt(leader: PeerAddress, namespace: string, read: Read, limits: CallLimits): Promise<KvPage> {
    const { timeoutMs, signal } = limits
    const request = KvReadRequest.encode({
      namespace,
      ...authorizationToWire(read.authorization, this.#components.identity),
      ...('list' in read ? { list: listToWire(read.list) } : { get: read.get }),
    })
    const options = { timeoutMs, signal }
    const { entries, cursor } = KvReadResponse.decode(
      await this.#components.rpc.call(leader, READ, request, options),
    )
    return { entries: entries.map(kvEntryFromWire), cursor }
  }

  #serveRead(bytes: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    return this.#components.shedders.reads.run(() => this.#readAsLeader(bytes, limitsOf({ signal })))
  }

  async #readAsLeader(bytes: Uint8Array, limits: CallLimits): Promise<Uint8Array> {
    if (!this.#components.featureLevel.isServed) throw notLeader()
    await untilLeading(this.#components.consensus, limits)
    const { namespace, get, list, ...caller } = KvReadRequest.decode(bytes)
    checkNamespace(namespace)
    await checkKey(this.#components.identity, caller)
    const read = list === undefined ? { get: get ?? new Uint8Array(0) } : { list }
    const page = await this.#readLocally(namespace, { ...read, authorization: authorizationFromWire(caller) })
    return KvReadResponse.encode({ entries: page.entries.map(kvEntryToWire), cursor: page.cursor })
  }
}

function requestIdOf(command: KvCommand, { requestId }: RequestOptions): string | undefined {
  if (requestId === undefined) return undefined
  return namedRequestId(requestId, command.namespace, KvRequest.encode(kvCommandToWire(command)))
}

function listToWire(options: KvListOptions): NonNullable<KvReadRequest['list']> {
  return {
    prefix: options.prefix ?? new Uint8Array(0),
    limit: options.limit ?? KV_LIST_LIMIT_DEFAULT,
    keysOnly: options.keysOnly ?? false,
    cursor: options.cursor,
  }
}
