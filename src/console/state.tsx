/** State shared by the whole page: the connection, the login, and messages. */
import { createContext } from 'preact'
import { useCallback, useContext, useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { Ability, Cell, Health, Session, SqlAnswer } from '../server/console/index.ts'
import { CallFailed, type Connection, type Member } from './connection.ts'
import { withStrictNames } from './statements.ts'
import { readSchema, type Statement, type Table } from './table-sql.ts'

interface Shared {
  readonly connection: Connection
  readonly session: Session
  /** Shows a message, which screen readers also read out. */
  readonly say: (text: string, isBad?: boolean) => void
}

export const SharedContext = createContext<Shared | undefined>(undefined)

/** The cluster's health, fetched once for the whole page. Undefined if the user may not see it. */
export const HealthContext = createContext<Answer<Health> | undefined>(undefined)

export function useHealth(): Answer<Health> | undefined {
  return useContext(HealthContext)
}

export function useShared(): Shared {
  const shared = useContext(SharedContext)
  if (shared === undefined) throw new Error('outside the page')
  return shared
}

/** Returns the reason why the user is denied `ability`, or undefined if it is allowed. */
export function useReason(ability: Ability): string | undefined {
  const allowed = useShared().session.may[ability]
  return allowed === true ? undefined : allowed
}

export function textOf(error: unknown): string {
  const text = error instanceof Error ? error.message : String(error)
  return error instanceof CallFailed && error.outcome === 'unknown' ? `${text} (outcome unknown)` : text
}

/** Runs `work` now and, if `pauseMs` is given, again that long after each run. Returns a function that stops the loop. */
export function repeat(
  pauseMs: number | undefined,
  work: (signal: AbortSignal) => Promise<void>,
): () => void {
  const ended = new AbortController()
  const run = async (): Promise<void> => {
    if (ended.signal.aborted) return
    await work(ended.signal)
    if (pauseMs !== undefined) setTimeout(run, pauseMs)
  }
  void run()
  return () => ended.abort()
}

interface Answer<T> {
  readonly data: T | undefined
  readonly error: string | undefined
  readonly isLoading: boolean
  readonly reload: () => void
}

/**
 * Fetches a call's result, and refetches when `body` changes and every `everyMs`. Keeps the last result meanwhile. After
 * a failure, the error says how old that result is.
 */
export function useAnswer<T>(name: string, body: object = {}, everyMs?: number): Answer<T> {
  const { connection } = useShared()
  const [state, setState] = useState<Omit<Answer<T>, 'reload'>>({
    data: undefined,
    error: undefined,
    isLoading: true,
  })
  const [turn, setTurn] = useState(0)
  const updated = useRef<Date>(undefined)
  const asked = JSON.stringify(body)
  useEffect(() => {
    setState(({ data }) => ({ data, error: undefined, isLoading: true }))
    return repeat(everyMs, async (signal) => {
      try {
        const data = await connection.call<T>(name, JSON.parse(asked), { signal })
        if (signal.aborted) return
        updated.current = new Date()
        setState({ data, error: undefined, isLoading: false })
      } catch (error) {
        const age = updated.current ? `; last updated ${updated.current.toLocaleString()}` : ''
        if (!signal.aborted) setState(({ data }) => ({ data, error: textOf(error) + age, isLoading: false }))
      }
    })
  }, [connection, name, asked, everyMs, turn])
  return { ...state, reload: useCallback(() => setTurn((one) => one + 1), []) }
}

/** Reads with the logged-in caller's own rights, even while impersonating a user. */
export function useRows(statement: Statement): {
  readonly rows?: readonly (readonly Cell[])[]
  readonly problem?: string | undefined
} {
  const { data, error, isLoading } = useAnswer<SqlAnswer>('sql', {
    statements: [{ ...statement, sql: withStrictNames(statement.sql) }],
  })
  const result = isLoading || error ? undefined : data?.results[0]
  return result?.kind === 'rows' ? result : { problem: result?.kind === 'error' ? result.message : error }
}

export function useSchema(): {
  readonly tables: readonly Table[] | undefined
  readonly problem: string | undefined
  readonly reload: () => Promise<void>
} {
  const { connection } = useShared()
  const [tables, setTables] = useState<readonly Table[]>()
  const [problem, setProblem] = useState<string>()
  const reload = useCallback(
    () =>
      readSchema(connection).then(
        (found) => {
          setTables(found)
          setProblem(undefined)
        },
        (error) => setProblem(textOf(error)),
      ),
    [connection],
  )
  useEffect(() => void reload(), [reload])
  return { tables, problem, reload }
}

/** Returns a function that tells whether the component has been unmounted. */
export function useIsClosed(): () => boolean {
  const isClosed = useRef(false)
  useLayoutEffect(
    () => () => {
      isClosed.current = true
    },
    [],
  )
  return () => isClosed.current
}

/** What a dialog is open for. A slow write that ends by closing its dialog cannot close one that was opened later. */
export function useOpened<T>(): readonly [T | undefined, (subject: T | undefined) => void] {
  const [opened, setOpened] = useState<{ readonly subject: T }>()
  const closeOwn = (): void => setOpened((current) => (current === opened ? undefined : current))
  return [opened?.subject, (subject) => (subject === undefined ? closeOwn() : setOpened({ subject }))]
}

/** The error of a write. Once the component is gone, it becomes the page's status message. */
export function useProblem(): readonly [string | undefined, (problem: string | undefined) => void] {
  const { say } = useShared()
  const isClosed = useIsClosed()
  const [problem, setProblem] = useState<string>()
  return [problem, (text) => (text && isClosed() ? say(text, true) : setProblem(text))]
}

/** Runs one action at a time. Errors go to `report`, or by default are shown as the page's status message. */
export function useAction(
  report?: (problem: string) => void,
): readonly [isBusy: boolean, run: (work: () => Promise<void>) => void] {
  const { say } = useShared()
  const [isBusy, setBusy] = useState(false)
  const isRunning = useRef(false)
  const run = (work: () => Promise<void>): void => {
    if (isRunning.current) return
    isRunning.current = true
    setBusy(true)
    work()
      .catch((error: unknown) => (report ? report(textOf(error)) : say(textOf(error), true)))
      .finally(() => {
        isRunning.current = false
        setBusy(false)
      })
  }
  return [isBusy, run]
}

export interface OfNode<T> {
  readonly member: Member
  readonly answer: T
}

/** Calls every member separately, at regular intervals. */
export function useAllNodes<T>(
  name: string,
  everyMs: number,
): { readonly answers: readonly OfNode<T>[]; readonly silent: readonly Member[] } {
  const { connection } = useShared()
  const [found, setFound] = useState<{ answers: readonly OfNode<T>[]; silent: readonly Member[] }>({
    answers: [],
    silent: [],
  })
  useEffect(() => {
    return repeat(everyMs, async (signal) => {
      const members = connection.members.filter(({ id }) => id !== '')
      const given = await Promise.allSettled(
        members.map(async (member) => ({
          member,
          answer: await connection.callAt<T>(member, name, {}, signal),
        })),
      )
      if (signal.aborted) return
      setFound({
        answers: given.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : [])),
        silent: members.filter((_, i) => given[i]?.status === 'rejected'),
      })
    })
  }, [connection, name, everyMs])
  return found
}
