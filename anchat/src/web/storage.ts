/** The browser's storage, which all tabs share. */
import { CURRENT, type DeviceStore } from '../core/device.ts'

export const WALLET = 'anchat wallet'

/** The values of one wallet. After a sign-out, it takes no more. */
export function browserStore(address: string): DeviceStore {
  const prefix = `anchat ${address} `
  const wallet = localStorage.getItem(WALLET)
  return {
    keys: () =>
      Object.keys(localStorage).flatMap((key) => (key.startsWith(prefix) ? [key.slice(prefix.length)] : [])),
    get: (key) => sessionStorage.getItem(prefix + key) ?? localStorage.getItem(prefix + key) ?? undefined,
    set: (key, value) => {
      if (localStorage.getItem(WALLET) !== wallet) throw new Error('you have signed out')
      // A reload must not move this tab to another tab's room.
      if (key === CURRENT) sessionStorage.setItem(prefix + key, value)
      localStorage.setItem(prefix + key, value)
    },
    delete: (key) => localStorage.removeItem(prefix + key),
    exclusively: async (name, task) => await navigator.locks.request(prefix + name, task),
  }
}

export function forgetEverything(): void {
  for (const storage of [localStorage, sessionStorage])
    for (const key of Object.keys(storage)) if (key.startsWith('anchat ')) storage.removeItem(key)
}
