/** Web storage, which some browsers deny, and which may be full. The console works without it. */
import { useState } from 'preact/hooks'
import { useShared } from './state.tsx'

type Storage = 'localStorage' | 'sessionStorage'

export function readStored<T>(storage: Storage, key: string): T | undefined {
  try {
    return (JSON.parse(window[storage].getItem(key) ?? 'null') as T | null) ?? undefined
  } catch {
    return undefined
  }
}

/** Removes the key if `value` is undefined or does not fit, so that an older value cannot come back. */
export function writeStored(storage: Storage, key: string, value: unknown): void {
  try {
    window[storage].removeItem(key)
    if (value !== undefined) window[storage].setItem(key, JSON.stringify(value))
  } catch {
    // The value lasts only as long as the page.
  }
}

/** Returns a storage key that no other login or namespace uses. */
export function useOwnKey(name: string): string {
  const { session } = useShared()
  return `debros ${JSON.stringify([name, session.kind, session.name, session.namespace])}`
}

const TAB_KEY = 'debros tab'
let tabState = readStored<Record<string, unknown>>('sessionStorage', TAB_KEY) ?? {}

/** State that survives a visit to another page, and a reload. It ends with the login or the tab. */
export function useTabState<T>(name: string): readonly [T | undefined, (value: T) => void] {
  const key = useOwnKey(name)
  const [value, setValue] = useState(tabState[key] as T | undefined)
  const keep = (next: T): void => {
    tabState[key] = next
    writeStored('sessionStorage', TAB_KEY, tabState)
    setValue(next)
  }
  return [value, keep]
}

export function forgetTabState(): void {
  // Earlier versions kept one SQL history for all logins.
  writeStored('localStorage', 'debros statements', undefined)
  tabState = {}
  writeStored('sessionStorage', TAB_KEY, undefined)
}
