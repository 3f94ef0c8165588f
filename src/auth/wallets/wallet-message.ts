/**
 * Login messages that wallets display well: EIP-4361 for Ethereum, and Solana's equivalent, which differs only in the
 * blockchain's name. Wallets warn if the message's domain is not that of the requesting page.
 */

import { ParsedMessage, toChecksumAddress } from '@signinwithethereum/siwe-parser'
import type { LoginSite } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import type { Wallet } from './wallet.ts'

interface LoginMessage {
  readonly site: LoginSite
  readonly nonce: string
  readonly issuedMs: number
  readonly expiresMs: number
}

const STATEMENT = 'Log in. This costs nothing and sends no transaction.'
const CHAIN_NAMES = { ethereum: 'Ethereum', solana: 'Solana' } as const
/** The chain ids for login messages: each blockchain's main network. Any id would work, because no network is contacted. */
const CHAIN_IDS = { ethereum: '1', solana: 'mainnet' } as const
/** How far clients' clocks may be ahead. */
const SKEW_MS = 60_000

export function writeLoginMessage(wallet: Wallet, message: LoginMessage): string {
  const { site, nonce, issuedMs, expiresMs } = message
  const { chain } = wallet
  return [
    `${site.domain} wants you to sign in with your ${CHAIN_NAMES[chain]} account:`,
    chain === 'ethereum' ? toChecksumAddress(wallet.address) : wallet.address,
    '',
    STATEMENT,
    '',
    `URI: ${site.uri}`,
    'Version: 1',
    `Chain ID: ${CHAIN_IDS[chain]}`,
    `Nonce: ${nonce}`,
    `Issued At: ${new Date(issuedMs).toISOString()}`,
    `Expiration Time: ${new Date(expiresMs).toISOString()}`,
  ].join('\n')
}

interface Fields {
  readonly domain: string
  readonly address: string
  readonly nonce: string
  readonly expires: string | undefined
  readonly notBefore: string | undefined
}

/** Checks a message that a wallet or page wrote itself. Throws `LOGIN_MESSAGE_INVALID`. */
export function checkLoginMessage(
  text: string,
  wallet: Wallet,
  expected: { readonly nonce: string; readonly nowMs: number; readonly site?: LoginSite | undefined },
): void {
  const { nonce, nowMs, site } = expected
  const fields = parse(text, wallet)
  const isAddress =
    wallet.chain === 'ethereum'
      ? fields.address.toLowerCase() === wallet.address
      : fields.address === wallet.address
  if (!isAddress) throw invalid('it names another wallet')
  // Without the domain check, another site could request a signature and replay it to log in here.
  if (site !== undefined && fields.domain !== site.domain) throw invalid('it is for another site')
  if (fields.nonce !== nonce) throw invalid('it has another nonce')
  if (fields.expires !== undefined && !(Date.parse(fields.expires) > nowMs)) throw invalid('it has expired')
  if (fields.notBefore !== undefined && !(Date.parse(fields.notBefore) <= nowMs + SKEW_MS)) {
    throw invalid('it is not valid yet')
  }
}

function parse(text: string, wallet: Wallet): Fields {
  if (wallet.chain === 'solana') return parseSolana(text)
  try {
    const { domain, address, nonce, expirationTime, notBefore } = new ParsedMessage(text)
    return { domain, address, nonce, expires: expirationTime, notBefore }
  } catch (cause) {
    throw invalid('it does not follow EIP-4361', cause)
  }
}

/** Parses a Solana login message, in which empty lines separate the address, an optional statement, and the fields. */
function parseSolana(text: string): Fields {
  const lines = text.split('\n')
  const [head = '', address = ''] = lines
  const before = lines.lastIndexOf('')
  const [, domain] = /^(\S+) wants you to sign in with your Solana account:$/.exec(head) ?? []
  if (domain === undefined || lines[2] !== '' || (before !== 2 && before !== 4))
    throw invalid('it does not follow "Sign in with Solana"')
  const field = (name: string): string | undefined => {
    const values = lines.slice(before).filter((line) => line.startsWith(`${name}: `))
    if (values.length > 1) throw invalid(`it has several lines "${name}"`)
    return values[0]?.slice(name.length + 2)
  }
  const times = { expires: field('Expiration Time'), notBefore: field('Not Before') }
  return { domain, address, nonce: field('Nonce') ?? '', ...times }
}

function invalid(why: string, cause?: unknown): DebrosError {
  return new DebrosError('LOGIN_MESSAGE_INVALID', `the signed message cannot be used: ${why}`, { cause })
}
