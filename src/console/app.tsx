/** The frame of the page: login, navigation, and the state of the cluster. */

import type { ComponentChildren, JSX } from 'preact'
import { useCallback, useEffect, useMemo, useState } from 'preact/hooks'
import type { Ability, ActingUser, Health, Session } from '../server/console/index.ts'
import { Access } from './access.tsx'
import { ActAs, type Acting, ActingContext } from './acting.tsx'
import { Activity } from './activity.tsx'
import { Backups } from './backups.tsx'
import { Changes } from './changes.tsx'
import { CallFailed, Connection } from './connection.ts'
import { Deployments } from './deployments.tsx'
import { Keys } from './keys.tsx'
import { Login } from './login.tsx'
import { Namespaces } from './namespaces.tsx'
import { Overview } from './overview.tsx'
import { countText, Locked, Title } from './parts.tsx'
import { Requests } from './requests.tsx'
import { Rules } from './rules.tsx'
import { Sql } from './sql.tsx'
import { HealthContext, SharedContext, textOf, useAnswer, useHealth, useShared } from './state.tsx'
import { forgetTabState, readStored, writeStored } from './stored.ts'
import { Tables } from './tables.tsx'
import { Topics } from './topics.tsx'
import { Users } from './users.tsx'

interface ViewInit {
  readonly path: string
  readonly name: string
  readonly View: () => JSX.Element
  /** The ability that the view requires, and its description. */
  readonly needs?: readonly [Ability, string]
  /** Whether the view applies an impersonated user's rules. Other views are closed while acting. @default false */
  readonly canAct?: boolean
}

const READS = ['read', 'read this database'] as const
const ADMINISTERS = ['admin', 'administer this namespace'] as const

const GROUPS: Readonly<Record<string, readonly ViewInit[]>> = {
  App: [
    { path: 'tables', name: 'Tables', View: Tables, needs: READS, canAct: true },
    { path: 'sql', name: 'SQL', View: Sql, needs: READS, canAct: true },
    { path: 'rules', name: 'Row-level security', View: Rules, needs: READS, canAct: true },
    { path: 'users', name: 'Users', View: Users, needs: ADMINISTERS },
    { path: 'requests', name: 'Failed requests', View: Requests, needs: ADMINISTERS },
    { path: 'deployments', name: 'Deployments', View: Deployments, needs: ADMINISTERS },
    { path: 'keys', name: 'Keys', View: Keys, needs: ['read', 'read these keys'] },
    { path: 'topics', name: 'Topics', View: Topics, needs: ['subscribe', 'subscribe to topics'] },
    { path: 'changes', name: 'Changes', View: Changes, needs: READS },
    { path: 'access', name: 'Access', View: Access, needs: ADMINISTERS },
  ],
  Cluster: [
    { path: 'overview', name: 'Overview', View: Overview },
    { path: 'activity', name: 'Activity', View: Activity, needs: ['end', 'view cluster activity'] },
    { path: 'namespaces', name: 'Namespaces', View: Namespaces, needs: ['admin', 'administer namespaces'] },
    { path: 'backup', name: 'Backup', View: Backups },
  ],
}
const VIEWS = Object.values(GROUPS).flat()

export function App(): JSX.Element {
  const connection = useMemo(() => {
    const made = new Connection()
    const { credential, refresh, namespace = '' } = remembered()
    made.credential = credential
    made.refresh = refresh
    made.onRenewed = () => remember(made)
    made.namespace = namespace
    return made
  }, [])
  const [session, setSession] = useState<Session>()
  const [refusal, setRefusal] = useState<string>()
  const [message, setMessage] = useState<{ readonly text: string; readonly isBad: boolean }>()
  const say = useCallback((text: string, isBad = false) => {
    const said = { text, isBad }
    setMessage(said)
    // Not in an effect, whose cleanup runs a frame late: this timer could then dismiss the next message.
    if (!isBad) setTimeout(() => setMessage((shown) => (shown === said ? undefined : shown)), 6_000)
  }, [])

  const enter = useCallback(async () => {
    try {
      const found = await connection.call<Session>('session')
      void connection.learn(found)
      connection.namespace = found.namespace
      remember(connection)
      setRefusal(undefined)
      setSession(found)
    } catch (error) {
      setSession(undefined)
      if (error instanceof CallFailed && error.code === 'AUTH_REQUIRED') forget()
      setRefusal(textOf(error))
    }
  }, [connection])

  useEffect(() => {
    connection.failover.onMoved = async (member) => {
      const found = await connection.callAt<Session>(member, 'session').catch(() => undefined)
      if (found === undefined) return
      say(`The node is not responding. Continuing with ${member.id}.`)
      // The "copy as" commands must point at the current node.
      setSession((known) => known && { ...known, places: found.places })
    }
    void enter()
  }, [connection, enter, say])

  const leave = (): void => {
    const { refresh } = connection
    if (refresh !== undefined) connection.call('log-out', { refresh }).catch(() => {})
    connection.refresh = undefined
    connection.credential = undefined
    connection.namespace = ''
    forget()
    forgetTabState()
    setMessage(undefined)
    setSession(undefined)
    setRefusal('')
  }
  return (
    <>
      {session === undefined ? (
        refusal === undefined ? (
          <main class="login">
            <p>Connecting…</p>
          </main>
        ) : (
          <Login connection={connection} refusal={refusal} enter={enter} />
        )
      ) : (
        <SharedContext.Provider value={{ connection, session, say }}>
          {session.may.status === true ? (
            <WithHealth>
              <Frame enter={enter} leave={leave} />
            </WithHealth>
          ) : (
            <Frame enter={enter} leave={leave} />
          )}
        </SharedContext.Provider>
      )}
      <div class="toast" role="status" hidden={message === undefined} data-bad={message?.isBad}>
        {message && (
          <>
            <span>{message.text}</span>
            <button type="button" class="plain" aria-label="Close" onClick={() => setMessage(undefined)}>
              ×
            </button>
          </>
        )}
      </div>
    </>
  )
}

function placeInAddress(): string {
  return location.hash.slice(2).split('/')[0] ?? ''
}

function Frame({
  enter,
  leave,
}: {
  readonly enter: () => Promise<void>
  readonly leave: () => void
}): JSX.Element {
  const { connection, session } = useShared()
  const [place, setPlace] = useState(placeInAddress())
  useEffect(() => {
    const follow = (): void => setPlace(placeInAddress())
    addEventListener('hashchange', follow)
    return () => removeEventListener('hashchange', follow)
  }, [])
  const acting = useActingState()
  // A node that the page shows as up must be ready for a failover, without waiting for the periodic refresh.
  const up = useHealth()?.data?.members.flatMap(({ id, version }) => (version === undefined ? [] : id))
  useEffect(() => {
    connection.watchMembers()
    return () => connection.stopWatchingMembers()
  }, [connection, up?.join()])
  const home = session.kind === 'key' ? 'tables' : 'overview'
  const view = VIEWS.find(({ path }) => path === (place || home)) ?? VIEWS[0]
  if (view === undefined) throw new Error('no views')
  useEffect(() => {
    document.title = `${view.name} · debros`
    // Scroll the active link into view, because on a phone the navigation is wider than the screen.
    document.querySelector('nav [aria-current]')?.scrollIntoView({ block: 'nearest', inline: 'center' })
  }, [view])
  const choose = async (namespace: string): Promise<void> => {
    connection.namespace = namespace
    await enter()
  }
  const isOffered = ({ canAct = false }: ViewInit): boolean => canAct || acting.user === undefined
  const groups = Object.entries(GROUPS).filter(([, views]) => views.some(isOffered))
  return (
    <div class="frame">
      <button type="button" class="skip" onClick={() => document.getElementById('content')?.focus()}>
        Skip to content
      </button>
      <header class="top">
        <b class="brand">debros</b>
        <Pulse isDetailed={view.path === 'overview'} />
        <div class="who">
          {session.namespaces.length > 1 ? (
            <select
              aria-label="Namespace"
              value={session.namespace}
              onChange={({ currentTarget }) => void choose(currentTarget.value)}
            >
              {session.namespaces.map((name) => (
                <option key={name}>{name}</option>
              ))}
            </select>
          ) : (
            <span title="Namespace">{session.namespace}</span>
          )}
          {session.kind === 'anonymous' ? (
            <button type="button" class="plain" onClick={leave}>
              Log in
            </button>
          ) : (
            <button type="button" class="plain" onClick={leave} title={`${session.kind} ${session.name}`}>
              Log out
            </button>
          )}
        </div>
      </header>
      <nav aria-label="Console">
        {groups.map(([group, views]) => (
          <section key={group} aria-label={group}>
            <b>{group}</b>
            {views.filter(isOffered).map(({ path, name }) => (
              <a key={path} href={`#/${path}`} aria-current={path === view.path ? 'page' : undefined}>
                {name}
              </a>
            ))}
          </section>
        ))}
      </nav>
      <main id="content" tabIndex={-1} key={session.namespace}>
        <ActingContext.Provider value={acting}>
          {isOffered(view) ? <Permitted {...view} /> : <ClosedWhileActing {...view} />}
        </ActingContext.Provider>
      </main>
    </div>
  )
}

function Permitted({ View, needs }: ViewInit): JSX.Element {
  const { session } = useShared()
  const allowed = needs && session.may[needs[0]]
  return needs && typeof allowed === 'string' ? <Locked what={needs[1]} reason={allowed} /> : <View />
}

function ClosedWhileActing({ name }: ViewInit): JSX.Element {
  return (
    <>
      <Title text={name} />
      <ActAs />
      <Locked what="use this page while you act as a user" reason="It would run with your own rights" />
    </>
  )
}

/** The cluster status indicator. Always visible, because everything else depends on it. The overview has the details. */
function Pulse({ isDetailed }: { readonly isDetailed: boolean }): JSX.Element {
  const health = useHealth()
  if (health === undefined) return <span class="pulse" />
  const { data, error } = health
  const text = data && headlineOf(data)
  return (
    <a
      class="pulse"
      href="#/overview"
      data-state={error === undefined ? (data?.state ?? 'good') : 'down'}
      aria-label={isDetailed ? 'Cluster status' : undefined}
    >
      <i aria-hidden="true" />
      {!isDetailed && <span>{error ?? text ?? 'Loading…'}</span>}
    </a>
  )
}

/**
 * The impersonated user of the current namespace. Impersonation survives a reload, like the login. Otherwise, a
 * statement meant as a dry run would be applied for real after a reload.
 */
function useActingState(): Acting {
  const { connection, session } = useShared()
  const [users, setUsers] = useState(() => remembered().acting ?? [])
  const actAs = (user: ActingUser | undefined): void => {
    const others = users.filter(([namespace]) => namespace !== session.namespace)
    const next = user ? [...others, [session.namespace, user] as const] : others
    remember(connection, next)
    setUsers(next)
  }
  return { user: new Map(users).get(session.namespace), actAs }
}

function headlineOf({ members, state, summary, findings }: Health): string {
  const down = members.filter(({ version }) => version === undefined).length
  const outage = state === 'down' ? ', and writes are unavailable' : ''
  if (down > 0) return `${down} of ${members.length} nodes ${down === 1 ? 'is' : 'are'} down${outage}`
  if (state === 'down') return summary
  const up = members.length === 1 ? 'The node is up' : `All ${members.length} nodes are up`
  return findings.length === 0 ? up : `${up}, with ${countText(findings.length, 'warning')}`
}

function WithHealth({ children }: { readonly children: ComponentChildren }): JSX.Element {
  const health = useAnswer<Health>('health', {}, 3_000)
  return <HealthContext.Provider value={health}>{children}</HealthContext.Provider>
}

/**
 * The web storage key of the login, which survives a reload and ends with the tab. Only this page's scripts can read
 * it, because the Content-Security-Policy allows no other scripts.
 */
const LOGIN_KEY = 'debros'

type Remembered = Partial<Pick<Connection, 'credential' | 'refresh' | 'namespace'>> & {
  readonly acting?: readonly (readonly [namespace: string, ActingUser])[]
}

function remembered(): Remembered {
  return readStored('sessionStorage', LOGIN_KEY) ?? {}
}

function remember({ credential, refresh, namespace }: Connection, acting = remembered().acting): void {
  writeStored('sessionStorage', LOGIN_KEY, { credential, refresh, namespace, acting })
}

function forget(): void {
  writeStored('sessionStorage', LOGIN_KEY, undefined)
}
