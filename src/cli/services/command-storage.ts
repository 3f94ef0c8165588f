/** `debros storage`: reads and writes keys, interactively or in scripts. Binary-safe. */
import { type Command, InvalidArgumentError, Option } from 'commander'
import { bytesToJson } from '../../backup/format/index.ts'
import type { NetworkEntry, NetworkExpectation, NetworkKeyChange } from '../../client/index.ts'
import { type KvOperation, OFFERS, type Offer } from '../../kv/operations/index.ts'
import type { CommandContext } from '../command-context.ts'
import { type CommandCall, onCluster } from '../connect/client-command.ts'
import { withLevel, withRequestId } from '../connect/client-options.ts'
import { EXIT_NO } from '../exit-codes.ts'
import { formatCount, prettyJson } from '../io.ts'
import { positiveNumber, readValue, timeoutMs } from '../option-values.ts'
import { visible } from '../terminal/display.ts'
import { type FeedOptions, withFeedOptions, writeFeed } from './feed-output.ts'
import { BufferedOutput, ItemProgress } from './output.ts'
import { exportEntries, importEntries, writeInBatches } from './transfer.ts'

/** How many keys a terminal shows without --limit. */
const SHOWN_KEYS = 100
const PAGE_KEYS = 5_000

const HELP = `
Exits with 3 if a key does not exist, or if the comparison of "cas" fails.

Examples:
  $ debros storage put greeting hello
  $ debros storage get greeting
  $ debros storage put photo - < photo.jpg
  $ debros storage list user/ | wc -l
  $ debros storage cas greeting hi --expected hello
  $ debros storage watch user/ --json
  $ debros storage export | debros storage import --namespace copy
`

export function addStorageCommand(context: CommandContext): void {
  const storage = context.program
    .command('storage')
    .summary('use the key-value store')
    .description('Reads and writes keys and values. Both can hold any bytes; text is UTF-8.')
    .addHelpText('after', HELP)
  const add = (usage: string, description: string): Command => storage.command(usage).description(description)

  onCluster(withLevel(add('get <key>', 'Prints the value of a key as raw bytes.')), context, get)
  onCluster(withLevel(add('exists <key>', 'Checks whether a key exists.')), context, exists)
  const put = add('put <key> [value]', 'Stores a value. "-" reads the value from standard input.')
    .option('--file <file>', 'read the value from a file')
    .addOption(ttlOption())
    .hook('preAction', () =>
      exactlyOne(put, { 'a value': put.args[1], '--file': put.opts<WriteOptions>().file }),
    )
  onCluster(withRequestId(put), context, putValue)
  const remove = add('delete [keys...]', 'Deletes keys, and prints how many were deleted.')
    .option('--prefix <prefix>', 'delete all keys with this prefix')
    .option('--all', 'delete all keys in the namespace')
    .hook('preAction', () => {
      const { prefix, all } = remove.opts<DeleteOptions>()
      exactlyOne(remove, { keys: remove.args[0], '--prefix': prefix, '--all': all })
      // Reject an empty prefix, which would delete every key. It usually comes from an unset variable in a script.
      if (prefix === '') remove.error('error: every key begins with ""; --all deletes them all')
    })
  onCluster(remove, context, deleteKeys)
  const list = add('list [prefix]', 'Lists keys in bytewise order, one per line.')
    .option(
      '--limit <keys>',
      `maximum number of keys (default: ${SHOWN_KEYS} on a terminal, otherwise all)`,
      positiveNumber,
    )
    .option('-0, --null', 'end each key with NUL instead of a newline, for "xargs -0"')
  onCluster(withLevel(list), context, listKeys)
  const cas = add(
    'cas <key> [value]',
    'Compare-and-swap: stores a value only if the key is in the expected state. "-" reads the value from standard input.',
  )
    .option('--expected <value>', 'only if the key has this value')
    .option(
      '--expected-revision <number>',
      'only if the key has this revision, as shown by "get --json"',
      positiveNumber,
    )
    .option('--absent', 'only if the key does not exist')
    .option('--file <file>', 'read the new value from a file')
    .option('--delete', 'delete the key instead')
    .hook('preAction', () => {
      const { expected, expectedRevision, absent, ...next } = cas.opts<SwapOptions>()
      exactlyOne(cas, { '--expected': expected, '--expected-revision': expectedRevision, '--absent': absent })
      exactlyOne(cas, { 'a value': cas.args[1], '--file': next.file, '--delete': next.delete })
    })
  onCluster(withRequestId(cas), context, swap)
  for (const [kind, offer] of OFFERS) addOffered(context, storage, kind, offer)
  const watched = add('watch [prefix]', 'Prints changes to keys as they happen.')
  onCluster(withFeedOptions(watched, { state: 'print the existing keys first' }), context, watch)
  const exported = add('export [prefix]', 'Exports keys and values as JSON Lines, for "import".')
  onCluster(withLevel(exported), context, exportEntries)
  const imported = add(
    'import [file]',
    'Imports the output of "export" from a file or standard input. Safe to retry.',
  )
  onCluster(imported, context, importEntries)
}

/** Adds a subcommand for a key-value operation, with the arguments that `offer` describes. */
function addOffered(context: CommandContext, storage: Command, kind: string, offer: Offer): void {
  const { summary, numbers = {}, takesValue = false, lifetime: detail, count } = offer
  const command = storage
    .command(`${kind} <key>${takesValue ? ' [value]' : ''}`)
    .description(takesValue ? `${summary} "-" reads the value from standard input.` : summary)
  for (const [name, { what, default: usual }] of Object.entries(numbers)) {
    command.addOption(
      new Option(`--${name} <number>`, what.toLowerCase()).argParser(anyNumber).default(usual),
    )
  }
  if (takesValue) {
    command.option('--file <file>', 'read the value from a file').hook('preAction', () => {
      exactlyOne(command, { 'a value': command.args[1], '--file': command.opts<WriteOptions>().file })
    })
  }
  const run = async (call: CommandCall<WriteOptions>, key: string, given?: string) => {
    const { client, options, json, io, streams } = call
    const value = takesValue && { value: await readValue(given, options.file, streams.input) }
    const fields = Object.fromEntries(Object.keys(numbers).map((name) => [name, Reflect.get(options, name)]))
    const operation = { kind, key: Buffer.from(key), ...value, ttlMs: options.ttl, ...fields } as KvOperation
    const result = await client.storage().batch([operation], options)
    const counted = result.swapped ? result.counts?.[0] : undefined
    io.out(json ? JSON.stringify({ key, [count]: counted }) : String(counted))
  }
  onCluster(withRequestId(command.addOption(ttlOption(detail))), context, run)
}

function ttlOption(detail = 'unless it is written again'): Option {
  return new Option('--ttl <duration>', `delete the key after this time, ${detail}`).argParser(timeoutMs)
}

function anyNumber(text: string): number {
  if (/^-?\d+$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text)
  throw new InvalidArgumentError('Use a whole number.')
}

/** Exits with a usage error unless exactly one of the alternatives is given. */
function exactlyOne(command: Command, ways: Readonly<Record<string, unknown>>): void {
  if (Object.values(ways).filter((value) => value !== undefined).length === 1) return
  command.error(`error: give one of these: ${Object.keys(ways).join(', ')}`)
}

interface ReadOptions {
  readonly level?: 'linearizable' | 'weak' | 'none'
}

interface WriteOptions {
  readonly requestId?: string
  readonly file?: string
  readonly ttl?: number
}

interface DeleteOptions {
  readonly prefix?: string
  readonly all?: boolean
}

interface ListOptions extends ReadOptions {
  readonly limit?: number
  readonly null?: boolean
}

interface SwapOptions extends WriteOptions {
  readonly expected?: string
  readonly expectedRevision?: number
  readonly absent?: boolean
  readonly delete?: boolean
}

async function get({ client, options, json, io, streams }: CommandCall<ReadOptions>, key: string) {
  const entry = await client.storage().entry(key, options)
  if (entry === undefined) {
    io.error(`debros: there is no key ${JSON.stringify(key)} in namespace "${client.config().namespace}"`)
    return EXIT_NO
  }
  if (json) {
    io.out(prettyJson(entryToJson(entry)))
    return undefined
  }
  const output = new BufferedOutput(streams.output)
  await output.write(entry.value)
  // End with a newline on a terminal, so that the prompt starts on its own line.
  if (streams.output.isTTY === true && entry.value.at(-1) !== 10) await output.write('\n')
  await output.flush()
  return undefined
}

async function exists({ client, options, json, io }: CommandCall<ReadOptions>, key: string) {
  const found = await client.storage().exists(key, options)
  io.out(json ? JSON.stringify({ exists: found }) : String(found))
  return found ? undefined : EXIT_NO
}

async function putValue(
  { client, options, json, io, streams }: CommandCall<WriteOptions>,
  key: string,
  value?: string,
): Promise<void> {
  const bytes = await readValue(value, options.file, streams.input)
  await client
    .storage()
    .put(key, bytes, { ...options, ...(options.ttl !== undefined && { ttlMs: options.ttl }) })
  io.out(json ? JSON.stringify({ key, size: bytes.length }) : `Stored key: ${key}`)
}

async function deleteKeys(call: CommandCall<DeleteOptions>, keys: readonly string[]): Promise<void> {
  const { client, options, json, io, streams } = call
  const storage = client.storage()
  using progress = new ItemProgress(streams.error, 'keys deleted')
  if (keys.length > 0) {
    for (const key of keys) progress.add((await storage.delete(key)) ? 1 : 0)
  } else {
    const entries = storage.entries({ prefix: options.prefix ?? '', keysOnly: true })
    await writeInBatches(storage, deletionsOf(entries), (count) => progress.add(count))
  }
  const count = progress.end()
  io.out(json ? JSON.stringify({ deleted: count }) : `Deleted ${formatCount(count, 'key')}`)
}

async function* deletionsOf(entries: AsyncIterable<NetworkEntry>) {
  for await (const { keyBytes } of entries) yield { delete: keyBytes }
}

async function listKeys(
  { client, options, json, io, streams }: CommandCall<ListOptions>,
  prefix = '',
): Promise<void> {
  const isTerminal = streams.output.isTTY === true
  const limit = options.limit ?? (isTerminal && !json ? SHOWN_KEYS : Number.POSITIVE_INFINITY)
  const output = new BufferedOutput(streams.output)
  using progress = new ItemProgress(isTerminal ? streams.output : streams.error, 'keys')
  const end = options.null === true ? '\0' : '\n'
  let isMore = false
  const pages = { ...options, prefix, keysOnly: true, limit: Math.min(PAGE_KEYS, limit + 1) }
  for await (const { key, keyBytes } of client.storage().entries(pages)) {
    if (progress.count === limit) {
      isMore = true
      break
    }
    if (json)
      await output.write(
        `${progress.count === 0 ? '[\n  ' : ',\n  '}${JSON.stringify(bytesToJson(keyBytes))}`,
      )
    else await output.write(isTerminal ? visible(key) : keyBytes)
    if (!json) await output.write(end)
    progress.add(1)
  }
  if (json) await output.write(progress.count === 0 ? '[]\n' : '\n]\n')
  await output.flush()
  progress.end()
  if (isMore && options.limit === undefined)
    io.error('There are more keys. Use --limit, or redirect the output to list them all.')
}

async function swap(
  { client, options, json, io, streams }: CommandCall<SwapOptions>,
  key: string,
  value?: string,
) {
  const next = options.delete === true ? undefined : await readValue(value, options.file, streams.input)
  const result = await client.storage().compareAndSwap(key, expectationOf(options), next, options)
  if (json) {
    const { swapped } = result
    const rest = result.swapped
      ? { revision: result.revision }
      : { actual: result.actual && entryToJson(result.actual) }
    io.out(prettyJson({ swapped, ...rest }))
  } else if (result.swapped) {
    io.out(next === undefined ? `Deleted key: ${key}` : `Stored key: ${key}`)
  } else {
    const { actual } = result
    const holds =
      actual === undefined
        ? 'there is no such key'
        : `it has a different value, at revision ${actual.revision}`
    io.error(`debros: ${JSON.stringify(key)} was not changed: ${holds}`)
  }
  return result.swapped ? undefined : EXIT_NO
}

async function watch(call: CommandCall<FeedOptions>, prefix = ''): Promise<void> {
  const { from, state = false } = call.options
  const options = { state, from }
  await writeFeed(call, await call.client.storage().watch(prefix, options), {
    itemToJson: entryToJson,
    changeToJson,
    itemToText: ({ key, value }) => `${visible(key)} = ${textOf(value)}`,
    changeToText: ({ kind, key, value }) =>
      value === undefined ? `${kind} ${visible(key)}` : `${kind} ${visible(key)} = ${textOf(value)}`,
  })
}

function textOf(value: Uint8Array): string {
  return visible(new TextDecoder().decode(value))
}

function changeToJson({ kind, keyBytes, value, revision }: NetworkKeyChange): object {
  const key = bytesToJson(keyBytes)
  return { kind, key, ...(value !== undefined && { value: bytesToJson(value) }), revision }
}

function expectationOf({ expected, expectedRevision }: SwapOptions): NetworkExpectation {
  return expectedRevision === undefined ? expected : { revision: expectedRevision }
}

function entryToJson({ keyBytes, value, revision }: NetworkEntry): object {
  return { key: bytesToJson(keyBytes), value: bytesToJson(value), revision }
}
