/** `anchat`: the chat in a terminal, or in a pipe. */

import process from 'node:process'
import { createInterface } from 'node:readline'
import { parseArgs } from 'node:util'
import { type ClientConfig, type NetworkClient, newClient } from 'debros/client'
import { errorText, isUnauthorized } from '../core/errors.ts'
import { checkNick } from '../core/names.ts'
import type { Session } from '../core/session.ts'
import { setUp, WALLET_RIGHTS } from '../setup.ts'
import { chatOnScreen } from './interactive.ts'
import { chatInPipe } from './pipe.ts'
import { openWallet, pathOf } from './wallet-file.ts'

const USAGE = `anchat [NAME] [options]

Chats with everybody on a debros cluster. Each NAME has a wallet of its own in ~/.anchat, which is made when it is
needed. In a pipe, each line of the input is a message or a command, and each message is a line of the output.

  --room ROOM       begin in this room, and make it if there is none
  --wallet FILE     another Solana keypair, such as ~/.config/solana/id.json
  --peers ADDRESSES nodes of the cluster, separated by commas; default: BOOTSTRAP_PEERS, or nodes on this machine
  --url URL         a gateway instead, such as http://localhost:8080
  --json            in a pipe: each message as a JSON object
  --web             chat in a browser instead; --port PORT, default 8090
  --setup           create the tables and rules, and admit all wallets; an operator's first start does this, too
  --help            this text

DEBROS_API_KEY may hold a key for the cluster. Without one, the wallet logs in if that is needed.
`

const OPTIONS = {
  room: { type: 'string' },
  wallet: { type: 'string' },
  peers: { type: 'string' },
  url: { type: 'string' },
  port: { type: 'string', default: '8090' },
  json: { type: 'boolean', default: false },
  web: { type: 'boolean', default: false },
  setup: { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h', default: false },
} as const

/** How long the web server waits for a local node, to set it up. */
const LOCAL_NODE_MS = 5_000

function readArguments() {
  try {
    return parseArgs({ allowPositionals: true, options: OPTIONS })
  } catch (error) {
    process.stderr.write(`anchat: ${errorText(error).split('. ')[0]}. See anchat --help\n`)
    return process.exit(2)
  }
}

const { values, positionals } = readArguments()

function connect(config: Partial<ClientConfig> = {}): NetworkClient {
  const apiKey = process.env.DEBROS_API_KEY?.trim()
  return newClient({
    appName: 'anchat',
    ...(values.peers !== undefined && { bootstrapPeers: values.peers.split(',') }),
    ...(values.url !== undefined && { url: values.url.split(',') }),
    ...(apiKey && { apiKey }),
    ...config,
  })
}

/** Only an operator can set Anchat up, so a rejection is an error only with --setup. */
async function prepare(client: NetworkClient, print: (text: string) => void = console.error): Promise<void> {
  try {
    if (!(await setUp(client)) && !values.setup) return
    if (values.setup) await client.logins().grant('*', WALLET_RIGHTS)
    const isOpen = (await client.logins().grants()).get('*')?.includes('rows')
    const who = isOpen
      ? 'Any wallet that reaches this cluster can chat.'
      : 'To admit all wallets: anchat --setup'
    print(`Anchat is set up. ${who}`)
  } catch (error) {
    if (!isUnauthorized(error)) throw error
    const advice = 'set DEBROS_API_KEY to the key from: debros key issue --namespace anchat --rights admin'
    if (values.setup) throw new Error(`setup needs an administrator; ${advice}`, { cause: error })
  }
}

async function serveWeb(): Promise<void> {
  // With --web, --peers names addresses that only browsers can use.
  if (values.peers === undefined) {
    const client = connect()
    await client
      .connect({ timeoutMs: LOCAL_NODE_MS })
      .then(() => prepare(client))
      .catch((error: unknown) => isUnauthorized(error) || process.stderr.write(`${errorText(error)}\n`))
    await client.disconnect()
  }
  await (await import('./web-server.ts')).serve(Number(values.port), values)
}

async function askForName(): Promise<string> {
  const usual = (process.env.USER ?? 'me').replace(/[^\p{L}\p{N}_.-]/gu, '') || 'me'
  if (!process.stdin.isTTY) return usual
  const input = createInterface({ input: process.stdin, output: process.stdout })
  const answer = await new Promise<string>((resolve) => {
    input.question(`Your name [${usual}]: `, resolve)
    input.on('close', () => resolve(''))
  })
  input.close()
  return answer.trim() || usual
}

async function chat(): Promise<void> {
  const name = positionals[0] ?? (values.wallet === undefined ? await askForName() : undefined)
  if (name !== undefined) checkNick(name)
  const path = values.wallet ?? pathOf(name ?? '')
  const { wallet, isNew } = openWallet(path)
  let session: Session | undefined
  const client = connect({ onStatus: (status) => session?.showStatus(status) })
  const init = {
    client,
    wallet,
    // Without --wallet, the name mainly selects the wallet, and must not undo a /nick.
    [values.wallet === undefined ? 'defaultNick' : 'nick']: name,
    room: values.room,
    onSession: (made: Session): void => {
      session = made
    },
  }
  if (process.stdin.isTTY && process.stdout.isTTY && !values.json) {
    const welcome = isNew ? `Welcome! Your new wallet is in ${path}. Keep it: it is you.\n` : ''
    await chatOnScreen({ ...init, welcome, prepare: (print) => prepare(client, print) })
  } else {
    await prepare(client)
    await chatInPipe({ ...init, isJson: values.json })
  }
  await client.disconnect()
}

// The reader of the output may close it at any time.
process.stdout.on('error', () => process.exit())

async function main(): Promise<void> {
  if (values.help) process.stdout.write(USAGE)
  else if (values.setup) await prepare(connect())
  else if (values.web) await serveWeb()
  else await chat()
}

main().then(
  () => process.exit(),
  (error) => {
    process.stderr.write(`\n${errorText(error)}\n`)
    process.exit(1)
  },
)
