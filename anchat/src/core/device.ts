/** What a wallet keeps on one device, encrypted: its outbox, its drafts, and a copy of its settings. */
import { decrypt, encrypt, ownKey } from './seal.ts'
import type { Wallet } from './wallet.ts'

/** The key of the room that was shown last. */
export const CURRENT = 'current'

/** Texts by name. All tabs or processes of a wallet share them. A write is stored when it returns, or throws. */
export interface DeviceStore {
  keys(): Iterable<string>
  get(key: string): string | undefined
  set(key: string, value: string): unknown
  delete(key: string): unknown
  /** Runs a task while no other tab runs one of this name. */
  exclusively?(name: string, task: () => Promise<void>): Promise<void>
}

export class Device {
  readonly #store: DeviceStore
  readonly #key: Uint8Array

  constructor(store: DeviceStore, wallet: Wallet) {
    this.#store = store
    this.#key = ownKey(wallet, 'device')
  }

  /** The rest of each name that begins with `prefix`. */
  names(prefix: string): readonly string[] {
    return [...this.#store.keys()]
      .filter((key) => key.startsWith(prefix))
      .map((key) => key.slice(prefix.length))
  }

  get<Value>(name: string): Value | undefined {
    const sealed = this.#store.get(name)
    return sealed === undefined ? undefined : (decrypt(sealed, this.#key, name) as Value) // nobody else has the key
  }

  /** `undefined` deletes the value. */
  set(name: string, value: unknown): void {
    if (value === undefined) this.#store.delete(name)
    else this.#store.set(name, encrypt(value, this.#key, name))
  }

  /** For a value that is also on the screen or the cluster, so that a full disk does not stop the chat. */
  cache(name: string, value: unknown): void {
    try {
      this.set(name, value)
    } catch {
      // The outbox reports a full disk.
    }
  }

  async exclusively(name: string, task: () => Promise<void>): Promise<void> {
    await (this.#store.exclusively?.(name, task) ?? task())
  }
}
