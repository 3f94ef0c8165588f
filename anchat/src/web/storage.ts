/** The browser's storage, which all tabs share. */
import type { DeviceStore } from '../core/device.ts'

export const WALLET = 'anchat wallet'

/** The values of one wallet. After a sign-out, it takes no more. */
export function browserStore(address: string): DeviceStore {
  const prefix = `anchat ${address} `
  const wallet = localStorage.getItem(WALLET)
  return {
    keys: () =>
      Object.keys(localStorage).flatMap((key) => (key.startsWith(prefix) ? [key.slice(prefix.length)] : [])),
    get: (key) => localStorage.getItem(prefix + key) ?? undefined,
    set: (key, value) => {
      if (localStorage.getItem(WALLET) !== wallet) throw new Error('you have signed out')
      localStorage.setItem(prefix + key, value)
    },
    delete: (key) => localStorage.removeItem(prefix + key),
    exclusively: async (name, task) => await navigator.locks.request(prefix + name, task),
  }
}

export function forgetEverything(): void {
  for (const key of Object.keys(localStorage)) if (key.startsWith('anchat ')) localStorage.removeItem(key)
}
