/** Prints change feed events as they arrive: one readable line per change, or one JSON line per event. */
import type { Command } from 'commander'
import type { Feed, FeedEvent } from '../../api/index.ts'
import type { CommandCall } from '../connect/client-command.ts'
import { positiveNumber } from '../option-values.ts'
import { BufferedOutput } from './output.ts'

export interface FeedOptions {
  readonly from?: string
  readonly state?: boolean
  readonly count?: number
}

interface FeedStyle<Item, Change> {
  readonly itemToJson: (item: Item) => object
  readonly changeToJson: (change: Change) => object
  /** Formats an item as one line, without a line feed. */
  readonly itemToText: (item: Item) => string
  readonly changeToText: (change: Change) => string
}

/**
 * Adds the change feed options. `state` is the help text for `--state`, or undefined to omit that option. `when` is a
 * help note on when the options apply.
 */
export function withFeedOptions(
  command: Command,
  { state, when }: { readonly state: string | undefined; readonly when?: string },
): Command {
  const suffix = when === undefined ? '' : ` (${when})`
  if (state !== undefined) command.option('--state', state)
  return command
    .option('--from <cursor>', `resume after this cursor, as shown by --json${suffix}`)
    .option('--count <transactions>', `exit after this many transactions${suffix}`, positiveNumber)
}

export async function writeFeed<Item, Change>(
  { io, json, streams, options }: CommandCall<FeedOptions>,
  feed: Feed<Item, Change>,
  style: FeedStyle<Item, Change>,
): Promise<void> {
  const { count = Number.POSITIVE_INFINITY } = options
  const output = new BufferedOutput(streams.output)
  let transactions = 0
  let isLive = false
  try {
    while (transactions < count) {
      const events = await feed.read()
      if (events.length === 0) break
      for (const event of events) {
        if (json) await output.write(`${JSON.stringify(eventToJson(event, style))}\n`)
        else for (const line of linesOf(event, style)) await output.write(`${line}\n`)
        // Scripts can wait for this message, to be sure that the subscription is active before they write.
        if (event.type === 'live' && !isLive) io.error(`Subscribed from cursor ${event.cursor}`)
        if (event.type === 'live') isLive = true
        if (event.type === 'reset') io.error(`debros: changes are missing: ${event.message}`)
        if (event.type === 'changes' && ++transactions === count) break
      }
      await output.flush()
    }
  } finally {
    await feed.close()
  }
}

function linesOf<Item, Change>(
  event: FeedEvent<Item, Change>,
  { itemToText, changeToText }: FeedStyle<Item, Change>,
): readonly string[] {
  if (event.type === 'state') return event.items.map(itemToText)
  return event.type === 'changes' ? event.changes.map(changeToText) : []
}

function eventToJson<Item, Change>(
  event: FeedEvent<Item, Change>,
  { itemToJson, changeToJson }: FeedStyle<Item, Change>,
): object {
  if (event.type === 'state') {
    const { items, isLast: last, ...rest } = event
    return { ...rest, items: items.map(itemToJson), last }
  }
  if (event.type !== 'changes') return event
  const { timeMs, changes, ...rest } = event
  return { ...rest, time: new Date(timeMs).toISOString(), changes: changes.map(changeToJson) }
}
