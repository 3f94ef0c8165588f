/**
 * Chromium binds the Web Locks of a page or worker to the site's storage at their first use. Once site data is cleared, they
 * are **stale**: new pages and workers do not see them. A page with stale locks lets a new worker hold its locks instead.
 */
import { type Port, type WebWorker, web } from './web.ts'

export interface Locks {
  request<T>(name: string, options: { readonly signal?: AbortSignal }, use: () => Promise<T>): Promise<T>
}

/** On the port, the worker says when it has the lock, and the page when it no longer wants it. */
export interface LockRequest {
  readonly type: 'lock'
  readonly name: string
  readonly port: Port
}

/** Also returns false if the holder's locks, or the caller's, are stale. */
export async function isHeld(name: string): Promise<boolean> {
  return await navigator.locks.request(name, { ifAvailable: true, mode: 'shared' }, (lock) => lock === null)
}

/** The page's side. Terminating the worker releases all its locks. */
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

/** The worker's side. A request that the page has given up is released as soon as it is granted. */
export async function holdLock({ name, port }: LockRequest): Promise<void> {
  const released = Promise.withResolvers<unknown>()
  port.onmessage = released.resolve
  await navigator.locks.request(name, () => {
    port.postMessage(null)
    return released.promise
  })
}
