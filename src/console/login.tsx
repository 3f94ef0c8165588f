/** Logs in with a user, an API key or a wallet. */

import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { Connection } from './connection.ts'
import { Field } from './parts.tsx'
import { textOf } from './state.tsx'
import { hex, toBase64 } from './values.tsx'

interface LoginInit {
  readonly connection: Connection
  readonly refusal: string
  readonly enter: () => Promise<void>
}

export function Login({ connection, refusal, enter }: LoginInit): JSX.Element {
  const [problem, setProblem] = useState('')
  const [isBusy, setBusy] = useState(false)
  const [wallets, setWallets] = useState<readonly Wallet[]>([])
  useEffect(() => findWallets((wallet) => setWallets((known) => [...known, wallet])), [])

  const attempt = async (
    credential: () => Promise<string | undefined> | string | undefined,
  ): Promise<void> => {
    setBusy(true)
    setProblem('')
    try {
      connection.refresh = undefined
      connection.credential = await credential()
      await enter()
    } catch (error) {
      setProblem(textOf(error))
    } finally {
      setBusy(false)
    }
  }
  const submit = (event: SubmitEvent): void => {
    event.preventDefault()
    const form = new FormData(event.currentTarget as HTMLFormElement)
    const text = (name: string): string => String(form.get(name) ?? '')
    void attempt(() =>
      text('key') === '' ? basic(text('user'), text('password')) : `Bearer ${text('key').trim()}`,
    )
  }
  const sign = (wallet: Wallet): void =>
    void attempt(async () => {
      const { address, sign } = await wallet.connect()
      const about = { wallet: address, chain: wallet.chain, namespace: connection.namespace || 'default' }
      const { nonce, message } = await connection.call<{ nonce: string; message?: string }>(
        'challenge',
        about,
      )
      const signature = await sign(message ?? nonce)
      const { token, refresh } = await connection.call<{ token: string; refresh: string }>('log-in', {
        ...about,
        nonce,
        signature,
      })
      connection.refresh = refresh
      return `Bearer ${token}`
    })
  return (
    <main class="login">
      <h1>debros</h1>
      <p role="alert">{problem || refusal}</p>
      <form onSubmit={submit}>
        <fieldset disabled={isBusy}>
          <Field label="User">
            <input name="user" autocomplete="username" autocapitalize="none" />
          </Field>
          <Field label="Password">
            <input name="password" type="password" autocomplete="current-password" />
          </Field>
          <p class="or">or</p>
          <Field label="API key">
            <input name="key" type="password" autocomplete="off" placeholder="ak_…" />
          </Field>
          <div class="tools">
            <button type="submit" class="main">
              Log in
            </button>
            <button type="button" onClick={() => void attempt(() => undefined)}>
              Continue without logging in
            </button>
          </div>
          {wallets.map((wallet) => (
            <button type="button" key={wallet.name} onClick={() => sign(wallet)}>
              {wallet.name}
            </button>
          ))}
        </fieldset>
      </form>
    </main>
  )
}

function basic(user: string, password: string): string | undefined {
  return user === '' ? undefined : `Basic ${toBase64(new TextEncoder().encode(`${user}:${password}`))}`
}

interface Wallet {
  readonly name: string
  readonly chain: 'ethereum' | 'solana'
  connect(): Promise<{ readonly address: string; readonly sign: (text: string) => Promise<string> }>
}

interface Provider {
  request(call: { readonly method: string; readonly params?: readonly unknown[] }): Promise<unknown>
}

interface SolanaWallet {
  readonly name: string
  readonly chains: readonly string[]
  readonly features: Readonly<Record<string, Record<string, (init?: object) => Promise<unknown>>>>
}

const SIGN = 'solana:signMessage'
const CONNECT = 'standard:connect'

/**
 * Discovers wallets through EIP-6963 (Ethereum) and the Wallet Standard (Solana). Returns a function that stops the
 * discovery.
 */
function findWallets(found: (wallet: Wallet) => void): () => void {
  const known = new Set<string>()
  const add = (wallet: Wallet): void => {
    if (known.has(`${wallet.chain} ${wallet.name}`)) return
    known.add(`${wallet.chain} ${wallet.name}`)
    found(wallet)
  }
  const announced = (event: Event): void => {
    const { info, provider } = (event as CustomEvent<{ info: { name: string }; provider: Provider }>).detail
    add(ethereum(info.name, provider))
  }
  const registry = Object.freeze({
    register(...wallets: SolanaWallet[]): () => void {
      for (const wallet of wallets) {
        const isUsable =
          wallet.chains.some((chain) => chain.startsWith('solana:')) && wallet.features[CONNECT]
        if (isUsable) add(solana(wallet))
      }
      return () => {}
    },
  })
  const registered = (event: Event): void => (event as CustomEvent<(api: object) => void>).detail(registry)
  addEventListener('eip6963:announceProvider', announced)
  addEventListener('wallet-standard:register-wallet', registered)
  dispatchEvent(new Event('eip6963:requestProvider'))
  dispatchEvent(new CustomEvent('wallet-standard:app-ready', { detail: registry }))
  return () => {
    removeEventListener('eip6963:announceProvider', announced)
    removeEventListener('wallet-standard:register-wallet', registered)
  }
}

function ethereum(name: string, provider: Provider): Wallet {
  return {
    name,
    chain: 'ethereum',
    async connect() {
      const [address] = (await provider.request({ method: 'eth_requestAccounts' })) as string[]
      if (address === undefined) throw new Error('the wallet has no account')
      const sign = async (text: string): Promise<string> => {
        const params = [`0x${hex(new TextEncoder().encode(text))}`, address]
        return String(await provider.request({ method: 'personal_sign', params }))
      }
      return { address, sign }
    },
  }
}

function solana(wallet: SolanaWallet): Wallet {
  return {
    name: wallet.name,
    chain: 'solana',
    async connect() {
      interface Account {
        readonly address: string
        readonly features: readonly string[]
      }
      const { accounts } = ((await wallet.features[CONNECT]?.connect?.()) ?? { accounts: [] }) as {
        accounts: readonly Account[]
      }
      const account = accounts.find(({ features }) => features.includes(SIGN))
      if (account === undefined) throw new Error('the wallet has no account that can sign a message')
      const sign = async (text: string): Promise<string> => {
        const message = new TextEncoder().encode(text)
        const signed = await wallet.features[SIGN]?.signMessage?.({ account, message })
        const [{ signature }] = signed as [{ signature: Uint8Array }]
        return toBase64(signature)
      }
      return { address: account.address, sign }
    },
  }
}
