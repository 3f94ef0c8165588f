/** The namespace's recent denied, failed and slow requests, from all nodes. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { RecentRequests } from '../api/index.ts'
import { type Denial, denialOf } from '../sql/portable/index.ts'
import { DenyingRules } from './acting.tsx'
import { Dialog, Input, msText, Problem, Title, timeText } from './parts.tsx'
import { useAnswer } from './state.tsx'
import { Text } from './values.tsx'

export function Requests(): JSX.Element {
  const { data, error } = useAnswer<RecentRequests>('requests', {}, 3_000)
  const [shownKind, setShownKind] = useState('all')
  const [search, setSearch] = useState('')
  const [denial, setDenial] = useState<Denial>()
  const requests = data?.requests
    .filter(({ kind }) => shownKind === 'all' || kind === shownKind)
    .filter(({ caller, operation, sql, reason }) =>
      `${caller} ${operation} ${sql} ${reason}`.toLowerCase().includes(search.toLowerCase()),
    )
    // Strangers can cause any number of rejected credentials, which must not bury the rest.
    .sort((a, b) => Number(a.kind === 'credential') - Number(b.kind === 'credential'))
  return (
    <>
      <Title text="Failed requests" />
      <div class="tools">
        {['all', 'denied', 'failed', 'slow', 'credential'].map((kind) => (
          <button
            type="button"
            key={kind}
            aria-pressed={kind === shownKind}
            onClick={() => setShownKind(kind)}
          >
            {kind}
          </button>
        ))}
        <Input
          type="search"
          class="grow"
          aria-label="Search"
          placeholder="Caller, statement or reason"
          value={search}
          change={setSearch}
        />
      </div>
      <Problem text={error} />
      {data?.missing.map((id) => (
        <p key={id} class="notice warning">
          {id} did not respond, so its requests are missing.
        </p>
      ))}
      {requests?.length === 0 && <p class="notice">No recent request matches.</p>}
      <ul class="log requests" aria-label="Requests">
        {requests?.map(({ kind, timeMs, tookMs, count, node, caller, operation, sql, reason }) => (
          <li key={[kind, node, caller, operation, sql, reason].join()}>
            <span class="badge" data-kind={kind}>
              {kind}
            </span>
            <div class="grow">
              <b>
                <Text text={reason || `Took ${msText(tookMs)}`} />
              </b>
              {kind === 'denied' && denialOf(reason) && (
                <button type="button" class="plain" onClick={() => setDenial(denialOf(reason))}>
                  Show the rule
                </button>
              )}
              <div>
                <Text text={sql} isBlock />
              </div>
              <small>
                <Text text={caller} /> · <Text text={operation} /> · {node} · {timeText(timeMs)}
                {count > 1 && ` · ${count.toLocaleString()} times`}
              </small>
            </div>
          </li>
        ))}
      </ul>
      <p class="quiet">
        Values are left out. Each node keeps its latest requests in memory, until it restarts. After a
        rejected credential, the request may have succeeded with another.
      </p>
      {denial && (
        <Dialog title="The current rule" close={() => setDenial(undefined)}>
          <DenyingRules {...denial} />
          <div class="tools">
            <button type="button" onClick={() => setDenial(undefined)}>
              Close
            </button>
            <a href="#/rules">Edit rules</a>
          </div>
        </Dialog>
      )}
    </>
  )
}
