/** The usage of each namespace, its limits, and its deletion. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import {
  formatLimit,
  LIMIT_NAMES,
  LIMITS,
  type LimitName,
  type NamespaceInfo,
  parseLimit,
} from '../api/namespaces/index.ts'
import { bytesText, Dialog, Field, Form, Input, Listing, msText, Problem, Title } from './parts.tsx'
import { useAction, useAnswer, useOpened, useProblem, useShared } from './state.tsx'
import { Text } from './values.tsx'

/** Caps the list, which can be long because each wallet may have its own namespace. */
const SHOWN_MAX = 200

const NUMBERS: readonly { readonly number: string; readonly of: (info: NamespaceInfo) => string | number }[] =
  [
    { number: 'Stored', of: ({ storedBytes: { sql, keys, topics } }) => bytesText(sql + keys + topics) },
    { number: 'Requests', of: ({ usage }) => usage.requests },
    { number: 'Write time', of: ({ usage }) => msText(usage.writeTimeMs) },
    { number: 'Read time', of: ({ usage }) => msText(usage.readTimeMs) },
    { number: 'Written', of: ({ usage }) => bytesText(usage.writtenBytes) },
    { number: 'Rejected', of: ({ usage }) => usage.rejections },
  ]

export function Namespaces(): JSX.Element {
  const { data = [], error, reload } = useAnswer<readonly NamespaceInfo[]>('namespaces', {}, 5_000)
  const [opened, setOpened] = useOpened<NamespaceInfo>()
  const busyMs = ({ usage }: NamespaceInfo): number => usage.writeTimeMs + usage.readTimeMs
  const shown = data.toSorted((a, b) => busyMs(b) - busyMs(a)).slice(0, SHOWN_MAX)
  return (
    <>
      <Title text="Namespaces" />
      <Problem text={error} />
      <p class="quiet">
        Up to {SHOWN_MAX}, busiest first. Usage is summed over the nodes since each started.
      </p>
      <Listing label="Namespaces" columns={['Name', 'Owner', ...NUMBERS, { unseen: 'Manage' }]}>
        {shown.map((info) => (
          <tr key={info.name}>
            <td>{info.deletedMs === undefined ? info.name : `${info.name} (deleted)`}</td>
            <td>
              <Text text={info.owner ?? ''} />
            </td>
            {NUMBERS.map(({ number, of }) => (
              <td class="number" key={number}>
                {of(info)}
              </td>
            ))}
            <td>
              <button
                type="button"
                class="plain"
                disabled={'deletedMs' in info}
                onClick={() => setOpened(info)}
              >
                Manage
              </button>
            </td>
          </tr>
        ))}
      </Listing>
      {opened && <Manage {...opened} close={() => setOpened(undefined)} reload={reload} />}
    </>
  )
}

function Manage({
  name,
  limits,
  close,
  reload,
}: NamespaceInfo & Record<'close' | 'reload', () => void>): JSX.Element {
  const { connection, say } = useShared()
  const [problem, setProblem] = useProblem()
  const [isBusy, act] = useAction(setProblem)
  /**
   * The limits that the user has edited. Unedited limits are not sent, because they may merely be defaults, or be
   * limits that the caller is not allowed to change.
   */
  const [edits, setEdits] = useState<ReadonlyMap<LimitName, string>>(new Map())
  const [typed, setTyped] = useState('')
  const send = async (kind: 'limit' | 'delete'): Promise<void> => {
    const changes = kind === 'limit' ? [...edits].map(([one, text]) => [one, parseLimit(one, text)]) : []
    await connection.call(`namespace-${kind}`, { name, changes: Object.fromEntries(changes) })
    say(kind === 'limit' ? 'The limits were saved' : `${name} was deleted`)
    close()
    reload()
  }
  const shown = (one: LimitName): string => edits.get(one) ?? formatLimit(one, limits[one] ?? null)
  return (
    <Dialog title={`Namespace ${name}`} close={close}>
      <Form class="pairs" submit={() => act(() => send('limit'))}>
        {LIMIT_NAMES.map((one) => (
          <Field key={one} label={LIMITS[one].description}>
            <Input value={shown(one)} change={(text) => setEdits(new Map(edits).set(one, text))} />
          </Field>
        ))}
        <button type="submit" class="main" disabled={isBusy}>
          Save limits
        </button>
        <button type="button" onClick={close}>
          Cancel
        </button>
      </Form>
      <Problem text={problem} />
      <Form submit={() => act(() => send('delete'))}>
        <Field label="To delete its database, keys, topics, API keys and grants, type its name">
          <Input value={typed} change={setTyped} />
        </Field>
        <button type="submit" class="danger" disabled={isBusy || typed !== name}>
          Delete namespace
        </button>
      </Form>
    </Dialog>
  )
}
