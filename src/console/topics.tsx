/** Live topics: messages, members, and publishing. */

import type { JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { TopicLine } from '../server/console/index.ts'
import { StreamReleased } from './connection.ts'
import { CopyAs } from './copy-as.tsx'
import { Input, Line, Title, timeText } from './parts.tsx'
import { repeat, textOf, useAction, useAnswer, useShared } from './state.tsx'
import { Bytes, decodeText, Text, toBytes } from './values.tsx'

interface Entry {
  readonly number: number
  readonly timeMs: number
  readonly data?: string
  readonly note?: string
}

const KEPT = 1_000
const SHOWN = 300
const RECONNECT_MS = 1_000

export function Topics(): JSX.Element {
  const { data } = useAnswer<{ topics: readonly string[] }>('topics', {}, 5_000)
  const [typed, setTyped] = useState('')
  const [topic, setTopic] = useState('')
  const others = (data?.topics ?? []).filter((one) => one !== topic)
  return (
    <>
      <Title text="Topics">{topic !== '' && <CopyAs what={{ kind: 'subscribe', topic }} />}</Title>
      <Line label="Topic" required text={typed} change={setTyped} enter={() => setTopic(typed)}>
        <button type="submit" class="main">
          Subscribe
        </button>
      </Line>
      {others.length > 0 && (
        <div class="tools">
          <small>Active or durable topics:</small>
          {others.slice(0, 50).map((one) => (
            <button
              type="button"
              key={one}
              onClick={() => {
                setTyped(one)
                setTopic(one)
              }}
            >
              <Text text={one} />
            </button>
          ))}
        </div>
      )}
      {topic !== '' && <Topic key={topic} topic={topic} />}
    </>
  )
}

function Topic({ topic }: { readonly topic: string }): JSX.Element {
  const { connection, session } = useShared()
  const [lines, setLines] = useState<readonly Entry[]>([])
  const [members, setMembers] = useState<readonly string[]>([])
  const [filter, setFilter] = useState('')
  /** The messages to show while paused. */
  const [held, setHeld] = useState<readonly Entry[]>()
  const isPaused = held !== undefined
  const [state, setState] = useState('Connecting…')
  const count = useRef(0)

  useEffect(() => {
    const add = (line: Omit<Entry, 'number'>): void => {
      const numbered = { ...line, number: ++count.current }
      setLines((known) => [numbered, ...known].slice(0, KEPT))
    }
    const take = (event: TopicLine): void => {
      if (event.type === 'live') setState('')
      else if (event.type === 'message') add({ timeMs: event.publishedMs, data: event.data })
      else if (event.type === 'lost') {
        add({ timeMs: Date.now(), note: `${event.messages ?? 'Some'} messages may be missing here` })
      } else {
        const { id } = event.member
        setMembers((known) => {
          const rest = known.filter((one) => one !== id)
          return event.type === 'leave' ? rest : [...rest, id].sort()
        })
      }
    }
    let gap = ''
    return repeat(RECONNECT_MS, async (signal) => {
      try {
        if (gap !== '') add({ timeMs: Date.now(), note: `${gap}. Messages may be missing here` })
        gap = 'The connection was lost'
        setMembers([])
        for await (const event of connection.subscribe<TopicLine>('subscribe', { topic }, signal)) take(event)
      } catch (error) {
        if (error instanceof StreamReleased) gap = 'Other tabs took over the connection'
        else if (!signal.aborted) setState(textOf(error))
      }
    })
  }, [connection, topic])

  const shown = (held ?? lines).filter(({ data, note }) => note !== undefined || matches(data, filter))
  return (
    <>
      {state !== '' && <p role="status">{state}</p>}
      {session.may.publish === true && <Publisher topic={topic} />}
      <div class="tools">
        <Input
          class="grow"
          aria-label="Filter messages"
          placeholder="Filter messages"
          value={filter}
          change={setFilter}
        />
        <button type="button" aria-pressed={isPaused} onClick={() => setHeld(isPaused ? undefined : lines)}>
          {isPaused ? 'Resume' : 'Pause'}
        </button>
        <button type="button" onClick={() => setLines([])}>
          Clear
        </button>
      </div>
      <p class="quiet">
        {members.length === 0 ? (
          'No subscriber has announced its presence.'
        ) : (
          <>
            Present: <Text text={members.slice(0, 50).join(', ')} limit={2_000} />
          </>
        )}
      </p>
      <ol class="log" aria-label="Messages">
        {shown.slice(0, SHOWN).map(({ number, timeMs, data, note }) => (
          <li key={number}>
            <time>{timeText(timeMs)}</time>
            {note === undefined ? <Message data={data ?? ''} /> : <i>{note}</i>}
          </li>
        ))}
      </ol>
      {shown.length === 0 && <p class="quiet">No messages yet. Only durable topics have a history.</p>}
    </>
  )
}

function Publisher({ topic }: { readonly topic: string }): JSX.Element {
  const { connection } = useShared()
  const [message, setMessage] = useState('')
  const [isBusy, act] = useAction()
  return (
    <Line
      label="Message"
      text={message}
      change={setMessage}
      enter={() =>
        act(async () => {
          await connection.call('publish', { topic, data: message }, { once: true })
          setMessage('')
        })
      }
    >
      <button type="submit" disabled={isBusy}>
        Publish
      </button>
      <CopyAs what={{ kind: 'publish', topic, message }} />
    </Line>
  )
}

function Message({ data }: { readonly data: string }): JSX.Element {
  const bytes = toBytes(data)
  const text = decodeText(bytes)
  return text === undefined ? <Bytes bytes={bytes} /> : <Text text={text} />
}

function matches(data: string | undefined, filter: string): boolean {
  if (filter === '' || data === undefined) return true
  return (decodeText(toBytes(data)) ?? '').toLowerCase().includes(filter.toLowerCase())
}
