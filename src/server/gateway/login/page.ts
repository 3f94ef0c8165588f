/**
 * The wallet login page, for programs that cannot access a wallet themselves, such as the CLI. The program listens at a
 * callback URL on the user's machine, and receives the API key there.
 *
 * The page is static: it contains nothing from the request. Its script reads the parameters from the URL, and shows
 * them as text. The browser loads nothing else, and submits the form only to the callback URL.
 */

import { randomBytes } from 'node:crypto'
import { z } from 'zod'
import { isLoopback } from '../../../api/access/index.ts'
import { checkNamespace, DEFAULT_NAMESPACE } from '../../../base/index.ts'
import { pageHeaders } from '../../http/index.ts'
import { invalidRequest } from '../errors.ts'
import { get, type MainCall, type MainRoute } from '../route.ts'

/** The callback URL's schema, used only for the documentation. `checkCallback` does the validation. */
const CALLBACK = z
  .string()
  .regex(/^https?:\/\/(?:localhost|127\.0\.0\.1|\[::1\])(?::[1-9]\d{0,3})?(?:\/[\w./-]*)?$/)

export const PAGE_ROUTES: readonly MainRoute[] = [
  get('/v1/auth/login', {
    access: 'public',
    summary: 'Get the wallet login page for an application on the same machine',
    needs: 'callback',
    query: {
      callback: CALLBACK.describe(
        'Local URL that receives a form POST with api_key, namespace, wallet, plan and state',
      ),
      namespace: "Defaults to the gateway's namespace",
      plan: 'Returned unchanged',
      state: 'Returned unchanged, so that the application can match its request',
    },
    replies: { 200: 'text/html' },
    handle: showPage,
  }),
]

function showPage({ query }: MainCall): ReturnType<MainRoute['handle']> {
  const callback = checkCallback(query.get('callback') ?? '')
  checkNamespace(query.get('namespace') || DEFAULT_NAMESPACE)
  const nonce = randomBytes(16).toString('base64')
  const headers = pageHeaders([
    `script-src 'nonce-${nonce}'`,
    `style-src 'nonce-${nonce}'`,
    'img-src data:', // icons of wallets
    "connect-src 'self'",
    `form-action ${callback.origin}`,
  ])
  return { status: 200, type: 'html', body: pageWith(nonce), headers }
}

/**
 * Requires the callback URL, which receives the API key, to be on the user's own machine, because anybody can craft a
 * link to this page.
 */
function checkCallback(text: string): URL {
  if (text === '') throw invalidRequest('callback parameter is required')
  const url = URL.canParse(text) ? new URL(text) : undefined
  const host = url?.hostname.replace(/^\[|\]$/g, '') ?? ''
  const isHere = host === 'localhost' || isLoopback(host)
  if (url !== undefined && /^https?:$/.test(url.protocol) && isHere && url.username === '') return url
  throw invalidRequest(
    'the callback must be an address on this machine, such as http://127.0.0.1:8080/callback',
  )
}

function pageWith(nonce: string): string {
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Log in</title>
<style nonce="${nonce}">${STYLE}</style>
</head>
<body>
<main>
<h1>Log in with your wallet</h1>
<p>An application on this computer (<b id="program"></b>) wants to act on behalf of your wallet in <b id="namespace"></b>.
Continue only if you just started this login.</p>
<ul id="wallets" aria-label="Wallets in this browser"></ul>
<p id="status" role="status">Looking for wallets…</p>
<p class="note">You will sign a message. Signing is free and sends no transaction.</p>
<noscript><p>This page needs JavaScript to connect to your wallet.</p></noscript>
</main>
<script type="module" nonce="${nonce}">${SCRIPT}</script>
</body>
</html>
`
}

const STYLE = `
:root { color-scheme: light dark; --line: #d0d7de; --card: #fff; --back: #f3f5f7; --text: #1f2328; --soft: #59636e; --accent: #0b63ce; --bad: #b3261e }
@media (prefers-color-scheme: dark) {
  :root { --line: #3a424b; --card: #1b2027; --back: #11151a; --text: #e8ecf0; --soft: #9aa5b1; --accent: #6cb0ff; --bad: #ff8a80 }
}
* { box-sizing: border-box }
body { margin: 0; min-height: 100vh; display: grid; place-items: center; padding: 16px; background: var(--back); color: var(--text); font: 16px/1.5 system-ui, sans-serif }
main { width: 100%; max-width: 440px; padding: 28px; background: var(--card); border: 1px solid var(--line); border-radius: 14px }
h1 { margin: 0 0 8px; font-size: 22px; line-height: 1.25 }
p { margin: 0 0 16px; overflow-wrap: anywhere }
ul { list-style: none; margin: 0 0 16px; padding: 0; display: grid; gap: 8px }
button { width: 100%; min-height: 52px; display: flex; align-items: center; gap: 12px; padding: 8px 14px; font: inherit; font-weight: 600; text-align: left; color: inherit; background: transparent; border: 1px solid var(--line); border-radius: 10px; cursor: pointer }
button:hover { border-color: var(--accent) }
button:focus-visible { outline: 3px solid var(--accent); outline-offset: 2px }
button:disabled { opacity: .55; cursor: default }
button img, button i { width: 32px; height: 32px; border-radius: 8px; flex: none }
button i { background: var(--line) }
button span { flex: 1; min-width: 0; overflow: hidden; text-overflow: ellipsis }
button small { font-weight: 400; color: var(--soft) }
.note { margin: 0; font-size: 14px; color: var(--soft) }
.bad { color: var(--bad) }
`

/**
 * The script of the login page. It discovers wallet extensions through the events of EIP-6963 (Ethereum) and the Wallet
 * Standard (Solana). Parameters and wallet data are only ever inserted as text. It runs as a module, because a classic
 * script's top-level functions would overwrite the globals that wallets put on `window`.
 */
const SCRIPT = `
const parameters = new URLSearchParams(location.search)
const callback = new URL(parameters.get('callback'))
const wanted = parameters.get('namespace') || ''
const $ = (id) => document.getElementById(id)
$('program').textContent = callback.host
$('namespace').textContent = wanted || 'the default namespace'

const say = (text, isBad) => {
  $('status').textContent = text
  $('status').className = isBad ? 'bad' : ''
}

async function ask(path, body) {
  // Relative, because a proxy may serve the gateway below a path.
  const response = await fetch(location.pathname.replace(/login\\/?$/, '') + path, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  })
  const answer = await response.json()
  if (!response.ok) throw new Error(answer.error)
  return answer
}

/** connect: returns the address, and a function that signs a text with it. */
const wallets = new Map()
function add(id, wallet) {
  if (wallets.has(id)) return
  wallets.set(id, wallet)
  const button = document.createElement('button')
  const name = document.createElement('span')
  const chain = document.createElement('small')
  const hasIcon = typeof wallet.icon === 'string' && wallet.icon.startsWith('data:image/')
  const icon = document.createElement(hasIcon ? 'img' : 'i')
  if (hasIcon) Object.assign(icon, { src: wallet.icon, alt: '' })
  name.textContent = wallet.name
  chain.textContent = wallet.chain
  button.append(icon, name, chain)
  button.addEventListener('click', () => logIn(wallet))
  const item = document.createElement('li')
  item.append(button)
  $('wallets').append(item)
  say('Choose a wallet.')
}

async function logIn(wallet) {
  const buttons = document.querySelectorAll('button')
  for (const button of buttons) button.disabled = true
  try {
    say('Allow this page to see your address in ' + wallet.name + '.')
    const { address, sign } = await wallet.connect()
    const common = { wallet: address, chain_type: wallet.type, namespace: wanted }
    const { nonce, message } = await ask('challenge', { ...common, purpose: 'api_key_generation' })
    say('Sign the message in ' + wallet.name + '.')
    const signature = await sign(message || nonce)
    say('Verifying the signature…')
    const plan = parameters.get('plan') || ''
    hand({ ...(await ask('api-key', { ...common, nonce, signature, plan })), state: parameters.get('state') || '' })
    say('Done. You can close this page.')
  } catch (error) {
    const isRefusal = error && (error.code === 4001 || /reject|denied|declin/i.test(error.message))
    say(isRefusal ? 'You declined the request. Choose a wallet to try again.' : 'Login failed: ' + ((error && error.message) || error), true)
    for (const button of buttons) button.disabled = false
  }
}

/** Sent in a request body, so that the key does not get into histories and logs. */
function hand(fields) {
  const form = document.createElement('form')
  form.method = 'post'
  form.action = callback.href
  for (const [name, value] of Object.entries(fields)) {
    form.append(Object.assign(document.createElement('input'), { type: 'hidden', name, value }))
  }
  document.body.append(form)
  form.submit()
}

function ethereum(provider) {
  return async () => {
    const [address] = await provider.request({ method: 'eth_requestAccounts' })
    if (!address) throw new Error('the wallet has no account')
    const sign = (text) => {
      const bytes = Array.from(new TextEncoder().encode(text), (byte) => byte.toString(16).padStart(2, '0'))
      return provider.request({ method: 'personal_sign', params: ['0x' + bytes.join(''), address] })
    }
    return { address, sign }
  }
}

addEventListener('eip6963:announceProvider', ({ detail }) => {
  const { info, provider } = detail
  add(info.uuid, { name: info.name, icon: info.icon, chain: 'Ethereum', type: 'ETH', connect: ethereum(provider) })
})
dispatchEvent(new Event('eip6963:requestProvider'))

const SIGN = 'solana:signMessage'
function solana(wallet) {
  return async () => {
    const { accounts } = await wallet.features['standard:connect'].connect()
    const account = accounts.find(({ features }) => features.includes(SIGN))
    if (!account) {
      throw new Error(accounts.length === 0 ? 'the wallet has no account' : 'this account cannot sign messages (some hardware wallets cannot); choose another account')
    }
    const sign = async (text) => {
      const message = new TextEncoder().encode(text)
      const [{ signature }] = await wallet.features[SIGN].signMessage({ account, message })
      return btoa(String.fromCharCode(...signature))
    }
    return { address: account.address, sign }
  }
}

const registry = Object.freeze({
  register(...found) {
    for (const wallet of found) {
      const isSolana = wallet.chains.some((chain) => chain.startsWith('solana:'))
      if (!isSolana || !wallet.features['standard:connect']) continue
      add('solana ' + wallet.name, { name: wallet.name, icon: wallet.icon, chain: 'Solana', type: 'SOL', connect: solana(wallet) })
    }
    return () => {}
  },
})
addEventListener('wallet-standard:register-wallet', ({ detail }) => detail(registry))
dispatchEvent(new CustomEvent('wallet-standard:app-ready', { detail: registry }))

setTimeout(() => {
  // For wallets that are older than EIP-6963.
  if (wallets.size === 0 && window.ethereum) {
    add('ethereum', { name: 'Browser wallet', chain: 'Ethereum', type: 'ETH', connect: ethereum(window.ethereum) })
  }
  if (wallets.size === 0) say('No wallet found. Install a wallet and reload, or open this page in a browser that has one.', true)
}, 500)
`
