/**
 * An OpenID Connect provider on this machine, with pages on which people log in: any name, any password. Its address
 * stays the same when it is stopped, started again, or replaces its keys. Stop it in the end.
 */
import { createHash, randomBytes } from 'node:crypto'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { exportJWK, generateKeyPair } from 'jose'
import Provider from 'oidc-provider'

/** The app for which people log in, as the provider knows it. */
export const APP = 'notes'
/** Access tokens for this are JWTs. Others cannot be read by anybody but the provider. */
export const API = 'https://api.example.org'

export interface Tokens {
  readonly id_token: string
  readonly access_token: string
}

export interface TestProvider {
  readonly issuer: string
  /** How often somebody asked for its keys. */
  readonly keyRequests: number
  /** Logs in as a browser would: authorization code with PKCE. */
  logIn(name: string, app?: string): Promise<Tokens>
  /** Signs with a new key from now on, and only publishes that. */
  rotate(): Promise<void>
  stop(): Promise<void>
  start(): Promise<void>
}

interface ProviderInit {
  /** Origins of pages to which it sends people back. */
  readonly pages?: readonly string[]
  /** How long ID tokens are valid, in seconds. */
  readonly lifetime?: number
}

const CALLBACK = 'http://localhost:9/back'

export async function startLoginProvider({
  pages = [],
  lifetime = 3_600,
}: ProviderInit = {}): Promise<TestProvider> {
  let server: Server
  let port = 0
  let keyRequests = 0
  let answer: ReturnType<Provider['callback']>
  const start = async () => {
    server = createServer((request, response) => {
      if (request.url === '/jwks') keyRequests++
      response.setHeader('content-security-policy', "style-src 'unsafe-inline'") // its pages import a web font
      answer(request, response)
    })
    await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve))
    port = (server.address() as AddressInfo).port
  }
  const stop = async () => {
    server.closeAllConnections()
    await new Promise((resolve) => server.close(resolve))
  }
  await start()
  const issuer = `http://localhost:${port}`
  const rotate = async () => {
    answer = new Provider(issuer, await configuration({ pages, lifetime })).callback()
  }
  await rotate()
  return {
    ...{ issuer, rotate, start, stop },
    get keyRequests() {
      return keyRequests
    },
    logIn: (name, app = APP) => logIn(issuer, name, app),
  }
}

async function configuration({ pages, lifetime }: Required<ProviderInit>) {
  const { privateKey } = await generateKeyPair('RS256', { extractable: true })
  const key = {
    ...(await exportJWK(privateKey)),
    kid: randomBytes(6).toString('hex'),
    use: 'sig',
    alg: 'RS256',
  }
  const client = {
    token_endpoint_auth_method: 'none',
    redirect_uris: [CALLBACK, ...pages.map((origin) => `${origin}/`)],
    application_type: 'native', // so that it may be at http://localhost
    grant_types: ['authorization_code', 'refresh_token'],
  } as const
  return {
    jwks: { keys: [key] },
    clients: [APP, 'other'].map((client_id) => ({ ...client, client_id })),
    clientBasedCORS: () => true,
    conformIdTokenClaims: false,
    claims: { openid: ['sub'], email: ['email', 'email_verified'], groups: ['groups'] },
    scopes: ['openid', 'email', 'groups', 'offline_access'],
    findAccount: (_: unknown, accountId: string) => ({
      accountId,
      claims: () => ({
        ...{ sub: accountId, email: `${accountId}@example.org`, email_verified: accountId !== 'mallory' },
        groups: accountId === 'anna' ? ['staff', 'admins'] : ['guests'],
      }),
    }),
    features: {
      resourceIndicators: {
        enabled: true,
        defaultResource: () => undefined,
        useGrantedResource: () => true,
        getResourceServerInfo: () => ({ scope: 'notes', audience: API, accessTokenFormat: 'jwt' }),
      },
    },
    ttl: { IdToken: lifetime, AccessToken: lifetime, Session: 3_600, Grant: 3_600, Interaction: 3_600 },
  } as ConstructorParameters<typeof Provider>[1]
}

async function logIn(issuer: string, name: string, app: string): Promise<Tokens> {
  const verifier = randomBytes(32).toString('base64url')
  const query = new URLSearchParams({
    ...{ client_id: app, response_type: 'code', redirect_uri: CALLBACK, scope: 'openid email groups notes' },
    ...{
      code_challenge: createHash('sha256').update(verifier).digest('base64url'),
      code_challenge_method: 'S256',
    },
    ...{ resource: API, state: 'x', nonce: 'y' },
  })
  const cookies = new Map<string, string>()
  let next: { url: string; form?: Record<string, string> } = { url: `${issuer}/auth?${query}` }
  while (!next.url.startsWith(CALLBACK)) {
    const { url, form } = next
    const cookie = [...cookies].map((pair) => pair.join('=')).join('; ')
    const page = await fetch(url, {
      ...{ redirect: 'manual', headers: { cookie } },
      ...(form && { method: 'POST', body: new URLSearchParams(form) }),
    })
    for (const line of page.headers.getSetCookie()) {
      const [, key = '', value = ''] = /^([^=]+)=([^;]*)/.exec(line) ?? []
      cookies.set(key, value)
    }
    const to = page.headers.get('location')
    if (to !== null) {
      next = { url: new URL(to, url).href }
      continue
    }
    const html = await page.text()
    const [, action] = /<form[^>]* action="([^"]+)"/.exec(html) ?? []
    const [, prompt] = /name="prompt" value="(\w+)"/.exec(html) ?? []
    if (action === undefined || prompt === undefined) throw new Error(`no form: ${page.status} ${html}`)
    next = { url: new URL(action, url).href, form: { prompt, login: name, password: 'any' } }
  }
  const code = new URL(next.url).searchParams.get('code')
  if (code === null) throw new Error(`no code: ${next.url}`)
  const form = {
    grant_type: 'authorization_code',
    client_id: app,
    redirect_uri: CALLBACK,
    code,
    code_verifier: verifier,
  }
  const answer = await fetch(`${issuer}/token`, {
    method: 'POST',
    body: new URLSearchParams({ ...form, resource: API }),
  })
  if (!answer.ok) throw new Error(await answer.text())
  return (await answer.json()) as Tokens
}
