/**
 * Works around stale Web Locks. Chromium binds the locks of a page or worker to the site's storage at first use. Once
 * site data is cleared, those locks are **stale**: new pages and workers do not see them. A page with stale locks
 * therefore starts a new worker, which holds locks on the page's behalf.
 */
import { type Port, type WebWorker, web } from './web.ts'

export interface Locks {
  request<T>(name: string, options: { readonly signal?: AbortSignal }, use: () => Promise<T>): Promise<T>
}

/**
 * A message that asks a worker to hold a lock on a page's behalf. The worker uses `port` to report that it has the
 * lock, and the page uses it to request the release.
 */
export interface LockRequest {
  readonly type: 'lock'
  readonly name: string
  readonly port: Port
}

/**
 * Whether the lock is held. May wrongly return false after site data was cleared, because pages from before and after
 * that point do not see each other's locks.
 */
export async function isHeld(name: string): Promise<boolean> {
  return await navigator.locks.request(name, { ifAvailable: true, mode: 'shared' }, (lock) => lock === null)
}

/** A lock manager for a page, which delegates to `worker`. Terminating the worker releases all its locks. */
export function locksOf(worker: WebWorker): Locks {
  return {
    async request(name, { signal }, use) {
      signal?.throwIfAborted()
      const { port1, port2 } = new web.MessageChannel()
      const granted = Promise.withResolvers<unknown>()
      const abort = (): void => granted.reject(signal?.reason)
      signal?.addEventListener('abort', abort)
      port1.onmessage = granted.resolve
      worker.postMessage({ type: 'lock', name, port: port2 } satisfies LockRequest, [port2])
      try {
        await granted.promise
        return await use()
      } finally {
        signal?.removeEventListener('abort', abort)
        port1.postMessage(null)
        port1.close()
      }
    },
  }
}

/**
 * In the worker, holds a lock on behalf of a page. If the page has abandoned the request, the lock is released as soon
 * as it is granted.
 */
export async function holdLock({ name, port }: LockRequest): Promise<void> {
  const released = Promise.withResolvers<unknown>()
  port.onmessage = released.resolve
  await navigator.locks.request(name, () => {
    port.postMessage(null)
    return released.promise
  })
}
