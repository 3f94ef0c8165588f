/** `anchat`: the chat in a terminal, or in a pipe. */

import { join } from 'node:path'
import process from 'node:process'
import { createInterface } from 'node:readline'
import { parseArgs } from 'node:util'
import { type ClientConfig, type NetworkClient, newClient } from 'debros/client'
import { COMMANDS, checkRoomName } from '../core/commands.ts'
import { errorText, isUnauthorized } from '../core/errors.ts'
import type { Line } from '../core/lines.ts'
import { checkNick, textOf } from '../core/names.ts'
import { inputOf } from '../core/outbox.ts'
import { Session } from '../core/session.ts'
import { harmless, harmlessLine } from '../core/text.ts'
import { setUp, WALLET_RIGHTS } from '../setup.ts'
import { fileStore } from './file-store.ts'
import { inputHandler } from './input.ts'
import { Screen } from './screen.ts'
import { lineToText } from './style.ts'
import { home, openWallet, pathOf } from './wallet-file.ts'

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
async function prepare(client: NetworkClient): Promise<void> {
  try {
    if (!(await setUp(client)) && !values.setup) return
    if (values.setup) await client.logins().grant('*', WALLET_RIGHTS)
    const isOpen = (await client.logins().grants()).get('*')?.includes('rows')
    const who = isOpen
      ? 'Any wallet that reaches this cluster can chat.'
      : 'To admit all wallets: anchat --setup'
    process.stderr.write(`Anchat is set up. ${who}\n`)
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

async function sendInput(session: Session): Promise<void> {
  for await (const text of createInterface({ input: process.stdin })) {
    const { exitCode } = process
    process.exitCode = 1 // until this line is sent
    const outcome = await session.type(text)
    if (outcome !== 'failed') process.exitCode = exitCode
    if (outcome === 'quit') return
    if (outcome === 'done') continue
    process.stderr.write(`failed input: ${harmlessLine(text)}\n`)
    if (!/^\/(?:join|create|private|msg)\s/i.test(text)) continue
    process.stderr.write('the remaining input was skipped, because it would go to the wrong room\n')
    return
  }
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
  const client = connect({ onStatus: (status) => session.showStatus(status) })
  await prepare(client)
  // `isTTY` is undefined in a pipe.
  const isScreen = process.stdin.isTTY === true && process.stdout.isTTY === true && !values.json
  const hasColors = isScreen && !process.env.NO_COLOR && process.env.TERM !== 'dumb'
  const waiting: Line[] = []
  let screen: Screen | undefined
  const print = (line: Line): void => {
    // The text of a failed post is nowhere else, and the screen may never appear.
    if (screen === undefined && isScreen && line.kind !== 'error') waiting.push(line)
    else if (screen) screen.print(styled(line))
    else printToPipe(line)
  }
  const session: Session = new Session({
    client,
    wallet,
    display: isScreen ? 'screen' : 'pipe',
    // A pipe reports what has failed, and its caller may repeat that, so it must not be sent later as well.
    store: isScreen ? fileStore(join(home(), wallet.address)) : undefined,
    // Without --wallet, the name mainly selects the wallet, and must not undo a /nick.
    [values.wallet === undefined ? 'defaultNick' : 'nick']: name,
    isTyping: () => screen?.isTyping === true,
    onLine: print,
    onChange: () => screen?.draw(),
  })
  const styled = (line: Line): string =>
    lineToText(line, {
      hasColors,
      current: session.current.name,
      titleOf: (room) => session.titleOf(room),
      columns: isScreen ? process.stdout.columns : undefined,
    })
  const printToPipe = (line: Line): void => {
    if (values.json) process.stdout.write(`${JSON.stringify(line)}\n`)
    else if (line.kind === 'error') process.stderr.write(`${isScreen ? '\r\x1b[K' : ''}${line.text}\n`)
    else if (line.kind !== 'divider') process.stdout.write(`${styled(line)}\n`)
  }

  if (isScreen) process.stdout.write('connecting…')
  await session.start()
  if (values.room !== undefined) await enter(session, values.room)
  if (!isScreen) {
    await sendInput(session)
    await session.stop()
    await client.disconnect()
    return
  }

  process.stdout.write('\r\x1b[K')
  const ended = Promise.withResolvers<void>()
  screen = new Screen({
    prompt: () => promptOf(session, hasColors),
    complete: (line) => completionsOf(session, line),
    onInput: inputHandler(session, () => screen as Screen),
    onClose: ended.resolve,
  })
  const me = textOf(session.names.person(wallet.address))
  const hint = session.current.name === '' ? '/list shows the rooms, /create ROOM makes one, ' : ''
  screen.print(
    `${isNew ? `Welcome! Your new wallet is in ${path}. Keep it: it is you.\n` : ''}You are ${me}. ${hint}/help shows the rest.`,
  )
  for (const line of waiting) screen.print(styled(line))
  const listWaiting = (state: string): void => {
    for (const post of session.outbox.posts)
      screen?.print(
        `${post.failure ? 'Not sent to' : state} ${session.titleOf(post.room)}: ${harmless(inputOf(post))}`,
      )
  }
  listWaiting('Sending to')
  await ended.promise
  await session.stop()
  listWaiting('The next start sends this to')
  await client.disconnect()
}

async function enter(session: Session, text: string): Promise<void> {
  const room = checkRoomName(text)
  const isIn = await session.join(room).catch(async (error: { code?: string }) => {
    if (error.code !== 'ROOM_UNKNOWN') throw error
    // Somebody else may have just created it.
    return await session.create(room, {}).catch(() => session.join(room))
  })
  if (!isIn) throw new Error(`cannot enter #${room}`)
}

function promptOf(session: Session, hasColors: boolean): string {
  const unread = session.rooms.filter((room) => room.unread > 0).map((room) => `${room.title} ${room.unread}`)
  const { length: sending } = session.outbox.posts
  const notes = [...unread, ...(sending > 0 ? [`sending ${sending}`] : [])]
  const text = `${notes.length === 0 ? '' : `[${notes.join(', ')}] `}${session.current.title} › `
  return hasColors ? `\x1b[1m${text}\x1b[0m` : text
}

function completionsOf(session: Session, line: string): readonly string[] {
  const commands = COMMANDS.map(([usage]) => usage.split(' ')[0] ?? '')
  if (/^\/\S*$/.test(line)) return commands.filter((one) => one.startsWith(line)).map((one) => `${one} `)
  const [, start = '', word = ''] = /^(.*?)(\S*)$/s.exec(line) ?? []
  const words = line.startsWith('/join')
    ? session.rooms.flatMap(({ name, partner }) => (partner ? [] : name))
    : session.names.known.map((person) => person.name || person.tag)
  return words.filter((one) => word !== '' && one.startsWith(word)).map((one) => `${start}${one} `)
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
