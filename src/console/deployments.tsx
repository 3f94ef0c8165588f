/** The deployed app: its versions, schedules, secrets, certificate and log. Read-only, because changes need a deploy key. */
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { AppHealth, AppLogCursors, AppLogLine, AppLogPage, AppOverview } from '../api/index.ts'
import { Input, Listing, Problem, Scroll, Title, timeText } from './parts.tsx'
import { repeat, textOf, useAnswer, useShared } from './state.tsx'
import { Text } from './values.tsx'

const LINES_MAX = 2_000

export function Deployments(): JSX.Element {
  const { data, error } = useAnswer<{ readonly app?: AppOverview }>('app', {}, 3_000)
  const app = data?.app
  return (
    <>
      <Title text="Deployments">
        {app && (
          <a href={app.url} target="_blank" rel="noreferrer">
            {app.url}
          </a>
        )}
      </Title>
      <Problem text={error} />
      {data && !app && (
        <p class="notice">
          This namespace has no app. Start the nodes with <code>--app NAMESPACE=DOMAIN</code>, and run{' '}
          <code>debros deploy</code>.
        </p>
      )}
      {app && (
        <>
          {app.health && <Health {...app.health} />}
          <Details {...app} />
          <AppLog />
        </>
      )}
    </>
  )
}

function Health({ state, problems }: AppHealth): JSX.Element {
  return (
    <>
      <p role="status">
        The app is <strong class={state === 'healthy' ? undefined : 'bad'}>{state}</strong>.
      </p>
      {problems.map(({ nodes = [], text }) => (
        <p key={text} class="notice">
          On {nodes.join(', ')}, it {text}
        </p>
      ))}
    </>
  )
}

function Details({
  current,
  versions,
  schedules,
  secrets,
  certificateExpiresMs,
  isRestored,
}: AppOverview): JSX.Element {
  return (
    <div class="plots">
      <div>
        <h2>Versions</h2>
        {current === undefined ? (
          <p class="notice">
            Nothing is live. Run <code>debros deploy{isRestored && ' activate'}</code>.
          </p>
        ) : (
          <Listing label="Versions" columns={['Version', 'Deployed']}>
            {versions.toReversed().map(({ number, timeMs }) => (
              <tr key={number}>
                <td>
                  {number} {number === current && <span class="badge">live</span>}
                </td>
                <td>{timeText(timeMs)}</td>
              </tr>
            ))}
          </Listing>
        )}
      </div>
      <div>
        <h2>Schedules</h2>
        {schedules.length === 0 ? (
          <p>None</p>
        ) : (
          <Listing label="Schedules" columns={['Schedule', 'Last run', 'Result']}>
            {schedules.map(({ cron, timezone, last }) => (
              <tr key={cron + timezone}>
                <td>
                  {cron} {timezone}
                </td>
                <td>{last ? `${timeText(last.scheduledTime)} on ${last.node}` : 'never'}</td>
                <td class={last?.error && 'bad statement'}>
                  {last && <Text text={last.error ?? 'succeeded'} />}
                </td>
              </tr>
            ))}
          </Listing>
        )}
      </div>
      <div>
        <h2>Secrets</h2>
        <p class="mono">{secrets.join(', ') || 'None'}</p>
      </div>
      <div>
        <h2>TLS certificate</h2>
        <p>
          {certificateExpiresMs
            ? `Valid until ${new Date(certificateExpiresMs).toLocaleString()}`
            : 'No automatic certificate has been issued.'}
        </p>
      </div>
    </div>
  )
}

function AppLog(): JSX.Element {
  const { connection } = useShared()
  const [lines, setLines] = useState<readonly AppLogLine[]>([])
  const [search, setSearch] = useState('')
  const [problem, setProblem] = useState<string>()
  useEffect(() => {
    let cursors: AppLogCursors = {}
    return repeat(1_000, async (signal) => {
      try {
        const page = await connection.call<AppLogPage>('app-logs', { cursors }, { signal })
        cursors = page.cursors
        if (page.lines.length > 0) setLines((known) => [...known, ...page.lines].slice(-LINES_MAX))
        setProblem(undefined)
      } catch (error) {
        setProblem(textOf(error))
      }
    })
  }, [connection])
  const shown = lines.filter(({ text }) => text.toLowerCase().includes(search.toLowerCase()))
  return (
    <div class="tail">
      <h2>Live log</h2>
      <div class="tools">
        <Input
          type="search"
          class="grow"
          aria-label="Search the log"
          placeholder="Search the log"
          value={search}
          change={setSearch}
        />
      </div>
      <Problem text={problem} />
      <Scroll label="Live log">
        <ul class="log">
          {shown.length === 0 && <li>No output</li>}
          {shown.map(({ timeMs, node, text }, i) => (
            <li key={i}>
              <time>
                {timeText(timeMs)} {node}
              </time>
              <Text text={text} isBlock />
            </li>
          ))}
        </ul>
      </Scroll>
    </div>
  )
}
