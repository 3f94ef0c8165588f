/** The rights in the namespace: API keys, wallets, and the audit trail. */

import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
// Import rights.ts directly, because the other modules in api/access do not run in a browser.
import { RIGHT_TABLE, RIGHTS } from '../api/access/rights.ts'
import type { Access as Answer } from '../server/console/index.ts'
import { ConfirmButton } from './confirm.tsx'
import { CopyAs, CopyMenu, copyText } from './copy-as.tsx'
import { Dialog, Field, Form, Input, Listing, Problem, Title, timeText } from './parts.tsx'
import { useAction, useAnswer, useIsClosed, useOpened, useProblem, useShared } from './state.tsx'
import { Text } from './values.tsx'

const DAY = 86_400_000
const LIFETIMES: Readonly<Record<string, number>> = {
  '1 hour': DAY / 24,
  '1 day': DAY,
  '30 days': 30 * DAY,
  '1 year': 365 * DAY,
}

export function Access(): JSX.Element {
  const { connection, session, say } = useShared()
  const { data, error, reload } = useAnswer<Answer>('access', {}, 10_000)
  const [opened, setOpened] = useOpened<'key' | 'wallet'>()
  const revoke = async (id: string): Promise<void> => {
    await connection.call('key-revoke', { id })
    say('The API key was revoked, including on open connections')
    reload()
  }
  const close = (isChanged: boolean): void => {
    setOpened(undefined)
    if (isChanged) reload()
  }
  return (
    <>
      <Title text={`Access to ${session.namespace}`}>
        <CopyAs what={{ kind: 'access' }} />
        <button type="button" onClick={() => setOpened('key')}>
          Issue key
        </button>
        <button type="button" onClick={() => setOpened('wallet')}>
          Grant rights to a wallet
        </button>
      </Title>
      <Problem text={error} />
      {data === undefined && error === undefined && <p role="status">Loading…</p>}
      <h2>API keys</h2>
      {data?.keys.length === 0 && <p class="quiet">None.</p>}
      {data && data.keys.length > 0 && (
        <Listing
          label="API keys"
          columns={['Name', 'ID', 'Rights', 'Limited to', 'Last used', 'Expires', { unseen: 'Revoke' }]}
        >
          {data.keys.map((key) => {
            const isOver = key.revokedMs !== undefined || (key.expiresMs ?? Infinity) <= Date.now()
            return (
              <tr key={key.id} class={isOver ? 'over' : undefined}>
                <td>
                  <Text text={key.name || '–'} />
                </td>
                <td>{key.id}</td>
                <td>{key.rights.join(', ')}</td>
                <td>
                  <Text text={key.patterns.join(', ') || 'everything'} />
                </td>
                <td>{key.lastUsedMs === undefined ? 'never' : timeText(key.lastUsedMs)}</td>
                <td>{endOf(key)}</td>
                <td>
                  {!isOver && (
                    <span class="actions">
                      <ConfirmButton
                        class="plain danger"
                        question={{
                          title: `Revoke the API key ${key.name || key.id}?`,
                          label: 'Confirm revoke',
                          run: () => revoke(key.id),
                        }}
                      >
                        Revoke
                      </ConfirmButton>
                      <CopyMenu about={`revoke ${key.id}`} what={{ kind: 'revoke', id: key.id }} />
                    </span>
                  )}
                </td>
              </tr>
            )
          })}
        </Listing>
      )}
      <h2>Wallets</h2>
      {data?.wallets.length === 0 ? (
        <p class="quiet">No wallet has a grant in this namespace.</p>
      ) : (
        <ul class="plainly">
          {data?.wallets.map(({ wallet, rights }) => (
            <li key={wallet}>
              <code>{wallet === '*' ? 'every wallet' : wallet}</code> {rights.join(', ') || 'no rights'}
            </li>
          ))}
        </ul>
      )}
      <h2>Login providers</h2>
      {data?.providers.length === 0 && <p class="quiet">None. Add them with node.login_providers.</p>}
      {data?.providers[0] && (
        <Listing
          label="Login providers"
          columns={['Name', 'Issuer', 'Audience', 'Default rights', 'Problem']}
        >
          {data.providers.map(({ name, issuer, apps, rights, isUnreachable }) => (
            <tr key={name}>
              <td>{name}</td>
              <td>{issuer}</td>
              <td>{apps.join(', ')}</td>
              <td>{rights.join(', ') || 'none'}</td>
              {isUnreachable ? <td class="bad">cannot fetch its signing keys</td> : <td>none</td>}
            </tr>
          ))}
        </Listing>
      )}
      <h2>Audit trail</h2>
      {data?.deeds.length === 0 && <p class="quiet">No audit records yet.</p>}
      <ol class="log" aria-label="Audit trail">
        {data?.deeds.map(({ timeMs, who, what, about }, i) => (
          <li key={i}>
            <time>{timeText(timeMs)}</time>
            <span>
              <b>{what}</b> <Text text={about} /> <span class="quiet">by {who}</span>
            </span>
          </li>
        ))}
      </ol>
      {opened === 'key' && <KeyDialog close={close} />}
      {opened === 'wallet' && <WalletDialog close={close} />}
    </>
  )
}

function endOf({ revokedMs, expiresMs }: Answer['keys'][number]): string {
  if (revokedMs !== undefined) return `revoked ${timeText(revokedMs)}`
  return expiresMs === undefined ? 'never' : timeText(expiresMs)
}

function RightsField({
  rights,
  change,
}: {
  readonly rights: readonly string[]
  readonly change: (rights: readonly string[]) => void
}): JSX.Element {
  return (
    <fieldset class="field">
      <legend>Rights</legend>
      <div>
        {RIGHTS.map((right) => (
          <label class="choice" key={right} title={RIGHT_TABLE[right].allows}>
            <input
              type="checkbox"
              checked={rights.includes(right)}
              onChange={({ currentTarget }) =>
                change(currentTarget.checked ? [...rights, right] : rights.filter((one) => one !== right))
              }
            />
            {right}
          </label>
        ))}
      </div>
    </fieldset>
  )
}

function KeyDialog({ close }: { readonly close: (isChanged: boolean) => void }): JSX.Element {
  const { connection, say } = useShared()
  const [name, setName] = useState('')
  const [rights, setRights] = useState<readonly string[]>(['read'])
  const [lifetime, setLifetime] = useState('')
  const [topics, setTopics] = useState('')
  const [keys, setKeys] = useState('')
  const isClosed = useIsClosed()
  const [issued, setIssued] = useState<string>()
  const [problem, setProblem] = useProblem()
  const [isBusy, act] = useAction(setProblem)
  const list = (text: string): string[] => text.split(/[\s,]+/).filter((one) => one !== '')
  const lifetimeMs = LIFETIMES[lifetime]
  const wanted = { name, rights, patterns: { topics: list(topics), keys: list(keys) }, lifetimeMs }
  const issue = (): void =>
    act(async () => {
      const key = await connection.call<{ text: string }>('key-issue', wanted)
      if (!isClosed()) return setIssued(key.text)
      say('The key was issued after its dialog closed, and cannot be shown. Revoke it.', true)
      close(true)
    })
  if (issued !== undefined) {
    return (
      <Dialog title="New API key" close={() => close(true)}>
        <p>Copy the key now. It will not be shown again.</p>
        <p>
          <code class="secret">{issued}</code>
        </p>
        <div class="tools">
          <button type="button" class="main" onClick={() => void copyText(issued).then(() => say('Copied'))}>
            Copy
          </button>
          <button type="button" onClick={() => close(true)}>
            Close
          </button>
        </div>
      </Dialog>
    )
  }
  return (
    <Dialog title="Issue key" close={() => close(false)}>
      <Problem text={problem} />
      <Form submit={issue}>
        <Field label="Name">
          <Input value={name} change={setName} />
        </Field>
        <RightsField rights={rights} change={setRights} />
        <Field label="Valid for">
          <select value={lifetime} onChange={({ currentTarget }) => setLifetime(currentTarget.value)}>
            <option value="">until revoked</option>
            {Object.keys(LIFETIMES).map((one) => (
              <option key={one}>{one}</option>
            ))}
          </select>
        </Field>
        <Field
          label="Only these topics"
          hint="Names, or prefixes such as room/*. If any limit is set, everything not listed is denied."
        >
          <Input value={topics} change={setTopics} />
        </Field>
        <Field label="Only these keys">
          <Input value={keys} change={setKeys} />
        </Field>
        <div class="tools">
          <button type="submit" class="main" disabled={isBusy || rights.length === 0}>
            Issue
          </button>
          <button type="button" onClick={() => close(false)}>
            Cancel
          </button>
          <CopyAs what={{ kind: 'issue', key: wanted }} />
        </div>
      </Form>
    </Dialog>
  )
}

function WalletDialog({ close }: { readonly close: (isChanged: boolean) => void }): JSX.Element {
  const { connection } = useShared()
  const [wallet, setWallet] = useState('')
  const [rights, setRights] = useState<readonly string[]>(['read'])
  const [problem, setProblem] = useProblem()
  const [isBusy, act] = useAction(setProblem)
  const grant = (): void =>
    act(async () => {
      await connection.call('grant', { wallet: wallet.trim(), rights })
      close(true)
    })
  return (
    <Dialog title="Grant rights to a wallet" close={() => close(false)}>
      <Problem text={problem} />
      <Form submit={grant}>
        <Field label="Address" hint="Ethereum or Solana, or * for every wallet. Replaces the previous grant.">
          <Input class="mono" required value={wallet} change={setWallet} />
        </Field>
        <RightsField rights={rights} change={setRights} />
        <div class="tools">
          <button type="submit" class="main" disabled={isBusy}>
            {rights.length === 0 ? 'Remove all rights' : 'Grant'}
          </button>
          <button type="button" onClick={() => close(false)}>
            Cancel
          </button>
          <CopyAs what={{ kind: 'grant', wallet: wallet.trim(), rights }} />
        </div>
      </Form>
    </Dialog>
  )
}
