/** Stores the wallets of this machine. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import process from 'node:process'
import { newWallet, type Wallet, walletFromFile, walletToFile } from '../core/wallet.ts'

export function home(): string {
  return process.env.ANCHAT_HOME ?? join(homedir(), '.anchat')
}

/** A file for each name. */
export function pathOf(name: string): string {
  return join(home(), `${name.toLowerCase()}.json`)
}

/** Creates a wallet if there is none. Throws `WALLET_INVALID`. */
export function openWallet(path: string): { readonly wallet: Wallet; readonly isNew: boolean } {
  if (existsSync(path)) return { wallet: walletFromFile(readFileSync(path, 'utf8')), isNew: false }
  const wallet = newWallet()
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
  writeFileSync(path, walletToFile(wallet), { mode: 0o600, flag: 'wx' })
  return { wallet, isNew: true }
}
