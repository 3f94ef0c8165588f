/**
 * An ordered stream of events that can be consumed once: in batches with `read`, or one by one by iterating. The stream
 * closes when the iteration ends.
 */
export interface Events<Event> extends AsyncIterable<Event>, AsyncDisposable {
  /** Waits for at least one event, and returns all that have arrived. Returns an empty array once the stream is closed. */
  read(): Promise<readonly Event[]>
  /**
   * Like `read`, but preserves batch boundaries. Readers may share the same arrays, so a batch can be encoded once for
   * all of them.
   */
  readBatches?(): Promise<readonly EventBatch<Event>[]>
  /** Ends the stream, and releases its resources. Idempotent. */
  close(): Promise<void>
}

/** An immutable batch of events that arrived together. */
export type EventBatch<Event> = readonly Event[]

/** Reads batches, falling back to `read` if the stream has no `readBatches`. Empty at the end of the stream. */
export async function batchesFrom<Event>(
  stream: Pick<Events<Event>, 'read' | 'readBatches'>,
): Promise<readonly EventBatch<Event>[]> {
  if (stream.readBatches !== undefined) return await stream.readBatches()
  const events = await stream.read()
  return events.length === 0 ? [] : [events]
}

export function eventsIn<Event>(batches: readonly EventBatch<Event>[]): EventBatch<Event> {
  return batches.length === 1 ? (batches[0] ?? []) : batches.flat()
}

export abstract class EventStream<Event> implements Events<Event> {
  abstract read(): Promise<readonly Event[]>
  abstract close(): Promise<void>

  /** Whether iteration must stop, even in the middle of a batch that `read` has returned. */
  protected get isOver(): boolean {
    return false
  }

  /** Calls `receive` for each event, and awaits it before the next. Much faster than iterating with `for await`. */
  async forEach(receive: (event: Event) => void | Promise<void>): Promise<void> {
    try {
      for (let events = await this.read(); events.length > 0; events = await this.read()) {
        for (const event of events) {
          if (this.isOver) return
          await receive(event)
        }
      }
    } finally {
      await this.close()
    }
  }

  async *[Symbol.asyncIterator](): AsyncIterator<Event> {
    try {
      for (let events = await this.read(); events.length > 0; events = await this.read()) {
        for (const event of events) {
          if (this.isOver) return
          yield event
        }
      }
    } finally {
      await this.close()
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }
}
