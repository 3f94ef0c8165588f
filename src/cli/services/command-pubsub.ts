/** `debros pubsub`: publishes and prints messages, interactively or in scripts. Binary-safe. */
import type { Readable } from 'node:stream'
import { type Command, Option } from 'commander'
import { bytesToJson } from '../../backup/format/index.ts'
import { DebrosError, timerMs } from '../../base/index.ts'
import type { PublishReceipt, ReplayEvent, TopicMember } from '../../client/index.ts'
import type { CommandContext } from '../command-context.ts'
import { type CommandCall, onCluster } from '../connect/client-command.ts'
import { formatCount, prettyJson } from '../io.ts'
import { positiveNumber, readValue, timeoutMs, wholeNumber } from '../option-values.ts'
import { visible } from '../terminal/display.ts'
import { formatTable } from '../terminal/table.ts'
import { BufferedOutput } from './output.ts'

/** Wildcard patterns in the style of NATS (`a.*`, `a.>`), MQTT (`a/+`, `a/#`) and Redis (`a*`). */
const PATTERN = /\*|(^|\.)>$|(^|\/)(#$|\+(\/|$))/

/** Maximum unacknowledged publishes. */
const IN_FLIGHT_MAX = 256

const HELP = `
Only current subscribers receive a message, unless the topic is durable (see
"keep"). Subscribers replay the messages of a durable topic with --from.

Topic names have no wildcards: "orders.*" does not match "orders.new".

Examples:
  $ debros pubsub subscribe news
  $ debros pubsub publish news hello
  $ debros pubsub publish photos - < photo.jpg
  $ tail -f server.log | debros pubsub publish log --lines
  $ debros pubsub subscribe log --json | jq .data
  $ debros pubsub keep room --count 1000 --age 7d
  $ debros pubsub publish room hello --must-be-kept
  $ debros pubsub subscribe room --from start
`

interface PubSubStyle {
  /** How long "subscribe" listens by default. @default until it is interrupted */
  readonly listenMs?: number
  /** Show time and topic of messages even if the output is not a terminal. @default false */
  readonly labelled?: boolean
}

export function addPubSubCommand(context: CommandContext, style: PubSubStyle = {}): void {
  const pubsub = context.program
    .command('pubsub')
    .summary('publish and receive messages')
    .description('Publishes messages to all subscribers of a topic, on any node.')
    .addHelpText('after', HELP)
  const add = (usage: string, description: string): Command => pubsub.command(usage).description(description)

  const publish = add('publish <topic> [message]', 'Publishes a message. "-" reads standard input.')
    .option('--file <file>', 'read the message from a file')
    .option('--lines', 'publish each line of standard input as it arrives')
    .option('--must-be-kept', 'fail unless the message is stored in a durable topic')
    .option('--no-must-be-kept', 'do not wait for a node that may have missed "keep"')
    .hook('preAction', () => {
      const { file, lines } = publish.opts<PublishOptions>()
      const given = [publish.args[1], file, lines].filter((one) => one !== undefined)
      if (given.length !== 1) publish.error('error: give one of these: a message, --file, --lines')
    })
  onCluster(publish, context, publishMessages)
  const subscribe = add('subscribe <topic>', 'Prints messages as they arrive, one per line.')
    .argument('[duration]', 'how long to listen, such as 30s', timeoutMs)
    .option('--count <messages>', 'exit after this many messages', positiveNumber)
    .option('-0, --null', 'end each message with NUL instead of a newline')
    .option('--presence', 'also show who joins and leaves')
    .option('--member <id>', "member id to announce in the topic's presence")
    .option('--from <cursor>', 'replay a durable topic after this cursor, or from "start"')
  onCluster(subscribe, context, (call: CommandCall<SubscribeOptions>, topic: string, listenMs?: number) =>
    listen(call, topic, { ...style, ...(listenMs !== undefined && { listenMs }) }),
  )
  const keep = add('keep <topic>', 'Makes a topic durable, and sets its retention.')
    .option('--count <messages>', 'retain at most this many messages', positiveNumber)
    .option('--age <duration>', 'retain messages for this long, such as 12h or 7d', ageMs)
    .option('--bytes <bytes>', 'retain at most this many bytes', positiveNumber)
    .option('--forget', 'delete all stored messages and stop retaining new ones')
    .hook('preAction', () => {
      const { count, forget } = keep.opts<KeepOptions>()
      if ((count === undefined) === (forget === undefined)) keep.error('error: give --count or --forget')
    })
  onCluster(keep, context, keepTopic)
  const history = add('history <topic>', 'Prints the newest messages of a durable topic, one per line.')
    .addOption(new Option('--count <messages>', 'page size').argParser(wholeNumber(1, 1_000)).default(100))
    .option('--before <cursor>', 'print the messages before this cursor')
  onCluster(history, context, showHistory)
  const topics = add('topics', 'Lists topics that have subscribers.')
  onCluster(topics.option('--kept', 'include durable topics without subscribers'), context, listTopics)
  onCluster(add('presence <topic>', 'Lists the members present on a topic.'), context, listMembers)
}

/** Parses a duration. Unlike other durations, it may be given in days (`7d`). */
function ageMs(value: string): number {
  const [, days] = /^(\d{1,6})d$/.exec(value) ?? []
  return days === undefined ? timeoutMs(value) : Number(days) * 24 * 3_600_000
}

interface PublishOptions {
  readonly file?: string
  readonly lines?: boolean
  readonly mustBeKept?: boolean
}

interface SubscribeOptions {
  readonly count?: number
  readonly null?: boolean
  readonly presence?: boolean
  readonly member?: string
  readonly from?: string
}

interface KeepOptions {
  readonly count?: number
  readonly age?: number
  readonly bytes?: number
  readonly forget?: boolean
}

async function keepTopic(
  { client, options, json, io }: CommandCall<KeepOptions>,
  topic: string,
): Promise<void> {
  const { count, age, bytes } = options
  const memory = count === undefined ? undefined : { count, ageMs: age, bytes }
  await client.pubsub().keep(topic, memory)
  if (json) io.out(JSON.stringify({ topic, memory: memory ?? null }))
  else io.out(`${memory === undefined ? 'Deleted' : 'Retaining'} the messages of topic: ${topic}`)
}

async function showHistory(
  { client, options, json, io, streams }: CommandCall<{ readonly count: number; readonly before?: string }>,
  topic: string,
): Promise<void> {
  const { count: limit, before } = options
  const page = await client.pubsub().history(topic, { limit, before })
  if (json) {
    const messages = page.messages.map((message) => eventToJson(topic, message))
    io.out(prettyJson({ messages, before: page.before ?? null }))
    return
  }
  const output = new BufferedOutput(streams.output)
  const isTerminal = streams.output.isTTY === true
  for (const { data } of page.messages) {
    await output.write(isTerminal ? visible(new TextDecoder().decode(data)) : data)
    await output.write('\n')
  }
  await output.flush()
}

async function publishMessages(
  { client, options, json, io, streams }: CommandCall<PublishOptions>,
  topic: string,
  message?: string,
): Promise<void> {
  const pubsub = client.pubsub()
  const { lines = false, file, mustBeKept } = options
  const messages = lines ? linesOf(streams.input) : [await readValue(message, file, streams.input)]
  // Publishes can be pipelined, because messages are delivered in publishing order.
  const inFlight: Promise<PublishReceipt>[] = []
  let [published, stored] = [0, 0] // `stored` is NaN if a node does not say
  const settle = async (keep: number): Promise<void> => {
    for (; inFlight.length > keep; published++) stored += Number((await inFlight.shift())?.stored)
  }
  try {
    for await (const data of messages) {
      const sent = pubsub.publishWithReceipt(topic, data, { mustBeKept })
      sent.catch(() => {}) // awaited later
      inFlight.push(sent)
      await settle(IN_FLIGHT_MAX - 1)
    }
    await settle(0)
  } catch (error) {
    if (lines) io.error(`Only the first ${published} messages are known to be published.`)
    throw error
  }
  if (json) return io.out(JSON.stringify({ topic, published, stored }))
  io.out(`Published ${lines ? formatCount(published, 'message') : 'message'} to topic: ${topic}`)
  if (published === 0 || Number.isNaN(stored)) return
  // On a line of its own, and not in the output, which scripts may compare.
  if (stored === published) io.error('Stored in the durable topic.')
  else
    io.error(
      `${stored === 0 ? 'Not stored' : `Only ${stored} stored`}: the node does not know this topic as durable.`,
    )
}

async function listen(
  { client, options, json, io, streams }: CommandCall<SubscribeOptions>,
  topic: string,
  { listenMs, labelled = false }: PubSubStyle,
): Promise<void> {
  const { count = Number.POSITIVE_INFINITY, presence = false, member, from } = options
  const pubsub = client.pubsub()
  const who = { presence, ...(member !== undefined && { member: { id: member } }) }
  await using subscription = await (from === undefined
    ? pubsub.subscribe(topic, undefined, who)
    : pubsub.subscribe(topic, undefined, { ...who, from }))
  const timer =
    listenMs === undefined ? undefined : setTimeout(() => subscription.unsubscribe(), timerMs(listenMs))
  // Scripts can wait for this message, to be sure that the subscription is active before they publish.
  io.error(`Subscribed to topic: ${topic}`)
  if (PATTERN.test(topic))
    io.error('This is a literal topic name, not a pattern: subscribe to each topic separately.')
  const isTerminal = streams.output.isTTY === true
  const output = new BufferedOutput(streams.output)
  const end = options.null === true ? '\0' : '\n'
  let messages = 0
  let isFlushing = false
  for await (const event of subscription) {
    if (json) {
      await output.write(`${JSON.stringify(eventToJson(topic, event))}\n`)
    } else if (event.type === 'message') {
      if (isTerminal || labelled) await output.write(`[${timeOf(event.publishedMs)}] ${topic}: `)
      await output.write(isTerminal ? visible(new TextDecoder().decode(event.data)) : event.data)
      await output.write(end)
    } else if (event.type !== 'live') {
      io.error(describe(event))
    }
    if (event.type === 'message' && ++messages === count) break
    if (isFlushing) continue
    // Flush once per event loop turn, so that messages that arrive together share one write.
    isFlushing = true
    setImmediate(() => {
      isFlushing = false
      output.flush().catch(() => {}) // the next write reports the error
    })
  }
  clearTimeout(timer)
  await output.flush()
}

function timeOf(ms: number): string {
  return new Date(ms).toTimeString().slice(0, 8)
}

function describe(event: Exclude<ReplayEvent, { type: 'message' | 'live' }>): string {
  if (event.type === 'reset') return `debros: ${event.message}`
  if (event.type === 'lost') {
    if (event.messages === undefined) return 'debros: the connection was lost; messages may be missing'
    return `debros: ${event.messages.toLocaleString('en')} messages were lost`
  }
  const { id, meta } = event.member
  const what = { join: 'is here', leave: 'has left', update: 'has changed' }[event.type]
  return `${visible(id)} ${what}${meta === undefined ? '' : ` ${JSON.stringify(meta)}`}`
}

function eventToJson(topic: string, event: ReplayEvent): object {
  const { type } = event
  if (type === 'message') {
    const published = new Date(event.publishedMs).toISOString()
    const { cursor } = event
    return { type, topic, data: bytesToJson(event.data), published, cursor }
  }
  if (type === 'live' || type === 'reset') return { topic, ...event }
  if (type === 'lost') return { type, topic, messages: event.messages ?? null }
  return { type, topic, member: memberToJson(event.member) }
}

async function listTopics(call: CommandCall<{ readonly kept?: boolean }>): Promise<void> {
  const { client, options, json, io } = call
  const topics = await client.pubsub().topics({ kept: options.kept })
  if (json) io.out(prettyJson(topics))
  else if (topics.length > 0) io.out(topics.map(visible).join('\n'))
}

async function listMembers({ client, json, io }: CommandCall<object>, topic: string): Promise<void> {
  const members = await client.pubsub().presence(topic)
  if (json) {
    io.out(prettyJson({ topic, members: members.map(memberToJson), count: members.length }))
  } else if (members.length > 0) {
    const rows = members.map(({ id, meta, joinedMs }) => [
      visible(id),
      new Date(joinedMs).toISOString(),
      meta === undefined ? '' : JSON.stringify(meta),
    ])
    io.out(formatTable(['member', 'joined', 'meta'], rows))
  }
}

function memberToJson({ id, meta, joinedMs }: TopicMember): object {
  return { id, joined: new Date(joinedMs).toISOString(), meta }
}

const LINE_FEED = 10

/** The maximum line length, which equals the maximum message size. */
const LINE_BYTES_MAX = 1024 * 1024

/** Yields lines as they arrive, without their line feeds. Rejects with `INPUT_INVALID` if one is too long. */
async function* linesOf(input: Readable): AsyncGenerator<Uint8Array> {
  let begun: Buffer[] = []
  let begunBytes = 0
  for await (const chunk of input as AsyncIterable<Buffer>) {
    let from = 0
    for (let to = chunk.indexOf(LINE_FEED); to !== -1; to = chunk.indexOf(LINE_FEED, from)) {
      yield Buffer.concat([...begun, chunk.subarray(from, to)])
      begun = []
      begunBytes = 0
      from = to + 1
    }
    if (from === chunk.length) continue
    begun.push(chunk.subarray(from))
    begunBytes += chunk.length - from
    if (begunBytes > LINE_BYTES_MAX)
      throw new DebrosError('INPUT_INVALID', 'a line is too long for a message')
  }
  if (begunBytes > 0) yield Buffer.concat(begun)
}
