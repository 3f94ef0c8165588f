/** The browser APIs that pages and workers use, where they differ from the types of Node. */

/** A `MessagePort`, or a `BroadcastChannel` whose name only its two ends know. */
export interface Port {
  onmessage: ((event: { readonly data: unknown }) => void) | null
  postMessage(message: unknown, transfer?: readonly Port[]): void
  close(): void
}

export interface WebWorker {
  onmessage: ((event: { readonly data: unknown }) => void) | null
  onerror: ((event: { readonly message?: string; preventDefault(): void }) => void) | null
  postMessage(message: unknown, transfer?: readonly Port[]): void
  terminate(): void
}

interface Events {
  addEventListener(
    type: 'online' | 'pagehide' | 'pageshow' | 'freeze' | 'resume' | 'visibilitychange',
    listener: (event: { readonly persisted?: boolean }) => void,
    options: { readonly signal: AbortSignal },
  ): void
}

interface Web extends Events {
  /** Undefined in workers. */
  readonly document?: Events & { readonly hidden: boolean }
  readonly BroadcastChannel: new (name: string) => Port
  readonly MessageChannel: new () => { readonly port1: Port; readonly port2: Port }
  readonly Worker: new (url: string | URL, options?: { readonly name?: string }) => WebWorker
  readonly navigator: {
    /** The Web Locks API. Undefined in pages served over plain HTTP. */
    readonly locks?: unknown
    readonly storage?: { persist?(): Promise<boolean> }
  }
}

export const web = globalThis as unknown as Web
