/** The console's view of the key-value store. */

import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { CloseButton, Confirm } from './confirm.tsx'
import { CopyAs } from './copy-as.tsx'
import { Dialog, Field, Form, Input, Line, Listing, msText, Problem, Title } from './parts.tsx'
import type { Action } from './snippets.ts'
import { textOf, useAction, useAnswer, useOpened, useProblem, useShared } from './state.tsx'
import { withLineEndsOf } from './typed-values.ts'
import { Bytes, decodeText, fromHex, hex, Text, toBase64, toBytes } from './values.tsx'

const PAGE_KEYS = 100
const NOT_HEX = 'The value must be pairs of hexadecimal digits.'

export function Keys(): JSX.Element {
  const { session } = useShared()
  const [typed, setTyped] = useState('')
  const [prefix, setPrefix] = useState('')
  /** The start cursor of each page of keys visited so far. */
  const [cursors, setCursors] = useState<readonly (string | undefined)[]>([undefined])
  const [opened, setOpened] = useOpened<string | 'new'>()
  const cursor = cursors.at(-1)
  const { data, error, reload } = useAnswer<{ entries: readonly Entry[]; cursor?: string }>('keys', {
    prefix: toBase64(new TextEncoder().encode(prefix)),
    limit: PAGE_KEYS,
    cursor,
  })
  return (
    <>
      <Title text="Keys">
        <CopyAs what={{ kind: 'list', prefix }} />
      </Title>
      <Line
        label="Key prefix"
        placeholder="Key prefix"
        text={typed}
        change={setTyped}
        enter={() => {
          setCursors([undefined])
          setPrefix(typed)
          reload()
        }}
      >
        <button type="submit">Find</button>
        {session.may.write === true && (
          <button type="button" onClick={() => setOpened('new')}>
            New key
          </button>
        )}
      </Line>
      <Problem text={error} />
      {data?.entries.length === 0 && (
        <p class="notice">There are no {prefix === '' ? 'keys yet' : 'matching keys'}.</p>
      )}
      {data && data.entries.length > 0 && (
        <Listing
          label="Keys"
          columns={['Key', 'Value', { number: 'Bytes' }, { number: 'TTL' }, { number: 'Revision' }]}
        >
          {data.entries.map((entry) => (
            <tr key={entry.key}>
              <td>
                <button type="button" class="plain" onClick={() => setOpened(entry.key)}>
                  <Blob data={entry.key} />
                </button>
              </td>
              <td>
                <Blob data={entry.value} size={entry.size} />
              </td>
              <td class="number">{entry.size.toLocaleString()}</td>
              <td class="number">{entry.ttlMs && msText(entry.ttlMs)}</td>
              <td class="number">{entry.revision}</td>
            </tr>
          ))}
        </Listing>
      )}
      <div class="tools">
        <button type="button" disabled={cursors.length < 2} onClick={() => setCursors(cursors.slice(0, -1))}>
          Previous
        </button>
        <button type="button" disabled={!data?.cursor} onClick={() => setCursors([...cursors, data?.cursor])}>
          Next
        </button>
      </div>
      {opened && (
        <KeyDialog
          name={opened === 'new' ? undefined : opened}
          close={(isChanged) => {
            setOpened(undefined)
            if (isChanged) reload()
          }}
        />
      )}
    </>
  )
}

/**
 * Shows valid UTF-8 as text, and anything else in hexadecimal. Ignores an incomplete last character in a truncated
 * value.
 */
function Blob({ data, size }: { readonly data: string; readonly size?: number }): JSX.Element {
  const bytes = toBytes(data)
  const isCut = size !== undefined && size > bytes.length
  const whole = isCut ? bytes.subarray(0, endOfText(bytes)) : bytes
  const text = decodeText(whole)
  if (text === undefined) return <Bytes bytes={bytes} {...(size !== undefined && { size })} />
  return <Text text={isCut ? `${text}…` : text} />
}

function endOfText(bytes: Uint8Array): number {
  let end = bytes.length
  while (end > 0 && ((bytes[end - 1] ?? 0) & 0xc0) === 0x80) end--
  return Math.max(0, end - 1)
}

interface Entry {
  /** The key and the value are both in base64. */
  readonly key: string
  readonly value: string
  readonly size: number
  readonly revision: number
  /** The remaining TTL, if the key expires. */
  readonly ttlMs?: number
}

interface KeyDialogInit {
  /** The key to show, in base64, or undefined to create a key. */
  readonly name: string | undefined
  readonly close: (isChanged: boolean) => void
}

/** Shows one key in full. */
function KeyDialog({ name, close }: KeyDialogInit): JSX.Element {
  const { connection, session, say } = useShared()
  const [key, setKey] = useState(name === undefined ? '' : readable(toBytes(name)).text)
  const [value, setValue] = useState('')
  /** Undefined while it loads, or if the key does not exist yet. */
  const [stored, setStored] = useState<Entry>()
  /** The value before it was edited as text. A text area does not keep its line ends. */
  const [unedited, setUnedited] = useState('')
  const [isHex, setHex] = useState(false)
  /** Undefined until the user edits the TTL. */
  const [typedSeconds, setSeconds] = useState<string>()
  const [problem, setProblem] = useProblem()
  const [isSure, setSure] = useState(false)
  const [isBusy, act] = useAction(setProblem)
  const canWrite = session.may.write === true
  const isLoading = name !== undefined && stored === undefined

  const show = ({ text, isText }: Readable): void => {
    setValue(text)
    setUnedited(text)
    setHex(!isText)
  }
  useEffect(() => {
    if (name === undefined) return
    connection.call<{ entry?: Entry }>('key-get', { key: name }).then(
      ({ entry }) => {
        if (entry === undefined) return setProblem('This key no longer exists.')
        setStored(entry)
        show(readable(toBytes(entry.value)))
      },
      (error) => setProblem(textOf(error)),
    )
  }, [connection, name])

  const run = (work: () => Promise<unknown>, done: string): void =>
    act(async () => {
      await work()
      say(done)
      close(true)
    })
  const seconds = typedSeconds ?? (stored?.ttlMs === undefined ? '' : String(Math.ceil(stored.ttlMs / 1_000)))
  const ttlMs = Math.ceil(Number(seconds) * 1_000) || undefined
  const exact = withLineEndsOf(unedited, value)
  const bytes = isHex ? fromHex(value) : new TextEncoder().encode(exact)
  const isEdited =
    typedSeconds !== undefined || bytes === undefined || toBase64(bytes) !== (stored?.value ?? '')
  const switchNotation = (): void => {
    const next = bytes && (isHex ? readable(bytes) : { text: hex(bytes), isText: false })
    if (next === undefined) setProblem(NOT_HEX)
    else if (isHex && !next.isText) setProblem('These bytes are not UTF-8 text.')
    else {
      setProblem(undefined)
      show(next)
    }
  }
  const save = async (): Promise<void> => {
    if (bytes === undefined) throw new Error(NOT_HEX)
    // A write replaces the TTL. Read what remains of it now, so that the time spent editing does not extend it.
    const keepsTtl = name !== undefined && typedSeconds === undefined
    const current = keepsTtl ? await connection.call<{ entry?: Entry }>('key-get', { key: name }) : undefined
    await connection.call('key-put', {
      key: name ?? toBase64(new TextEncoder().encode(key)),
      value: toBase64(bytes),
      revision: stored?.revision ?? 0,
      ttlMs: keepsTtl ? current?.entry?.ttlMs : ttlMs,
    })
  }
  /** The action that the button would perform, for the "copy as" commands. */
  const action = (): Action => {
    const named = name === undefined ? key : (decodeText(toBytes(name)) ?? toBytes(name))
    if (isSure) return { kind: 'delete', key: named }
    if (bytes === undefined || (stored && !isEdited)) return { kind: 'get', key: named }
    return { kind: 'put', key: named, value: isHex ? bytes : exact, ...(ttlMs && { ttlMs }) }
  }
  return (
    <Dialog title={name === undefined ? 'New key' : 'Key'} close={() => close(false)} isEdited={isEdited}>
      <Problem text={problem} />
      <Form submit={() => run(save, 'Saved')}>
        <Field label="Key">
          <Input class="mono" required readOnly={name !== undefined} value={key} change={setKey} />
        </Field>
        <Field label={isHex ? 'Value, in hexadecimal' : 'Value'}>
          <textarea
            rows={8}
            dir="auto"
            readOnly={!canWrite || isLoading}
            placeholder={isLoading && problem === undefined ? 'Loading…' : ''}
            value={value}
            onInput={({ currentTarget }) => setValue(currentTarget.value)}
          />
        </Field>
        <label class="choice">
          <input
            type="checkbox"
            checked={isHex}
            disabled={isLoading}
            onChange={({ currentTarget }) => {
              currentTarget.checked = isHex // stays as it is if the value cannot be converted
              switchNotation()
            }}
          />
          Edit as hexadecimal
        </label>
        <Field
          label="TTL in seconds"
          hint="Empty means no expiry. Unless you edit it, the TTL keeps running."
        >
          <Input
            type="number"
            min="0.001"
            step="any"
            readOnly={!canWrite || isLoading}
            value={seconds}
            change={setSeconds}
          />
        </Field>
        <div class="tools">
          {canWrite && (
            <button type="submit" class="main" disabled={isBusy || isLoading}>
              Save
            </button>
          )}
          <CloseButton close={() => close(false)} isEdited={isEdited} />
          {canWrite && name !== undefined && (
            <button type="button" class="danger" disabled={isBusy || isLoading} onClick={() => setSure(true)}>
              Delete
            </button>
          )}
          <CopyAs what={action()} />
        </div>
      </Form>
      {isSure && (
        <Confirm
          title={`Delete the key ${key}?`}
          label="Confirm delete"
          close={() => setSure(false)}
          run={async () => {
            await connection.call(stored ? 'key-delete-if' : 'key-delete', {
              key: name,
              revision: stored?.revision,
            })
            say('Deleted')
            close(true)
          }}
        >
          <CopyAs what={action()} />
        </Confirm>
      )}
    </Dialog>
  )
}

interface Readable {
  readonly text: string
  readonly isText: boolean
}

function readable(bytes: Uint8Array): Readable {
  const text = decodeText(bytes)
  return text === undefined ? { text: hex(bytes), isText: false } : { text, isText: true }
}
