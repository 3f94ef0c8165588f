/**
 * The base of all hooks. Each set of arguments gets a store of its own, so no render can see a value that belongs to
 * earlier arguments. Work starts only when React subscribes, and thus never on a server or in a discarded render.
 */
import { useMemo, useSyncExternalStore } from 'react'
import { Backoff, hasErrorCode, toError } from '../../base/index.ts'
import { mayWorkLater } from '../services/network-feed.ts'

const BACKOFF = { delayMs: 250, delayMaxMs: 5_000 }

interface Task<Value> {
  readonly initial: Value
  run(emit: (value: Value) => void, signal: AbortSignal): Promise<void>
  failed(error: Error): Value
}

/**
 * Runs a task and returns its latest value. Restarts the task when `owner` (compared by identity) or `input` (compared
 * by content) changes.
 */
export function useTask<Value>(owner: unknown, input: unknown, task: Task<Value>): Value {
  const key = JSON.stringify(input, (_, value) =>
    typeof value === 'bigint' || typeof value === 'number' ? { [typeof value]: `${value}` } : value,
  )
  const { subscribe, current, initial } = useMemo(() => storeOf(task), [owner, key])
  return useSyncExternalStore(subscribe, current, initial)
}

function storeOf<Value>(task: Task<Value>) {
  let value = task.initial
  const subscribe = (notify: () => void): (() => void) => {
    const stop = new AbortController()
    let timer: ReturnType<typeof setTimeout> | undefined
    const emit = (next: Value): void => {
      if (stop.signal.aborted) return
      value = next
      notify()
    }
    const backoff = new Backoff(BACKOFF)
    const attempt = async (): Promise<void> => {
      try {
        if (!stop.signal.aborted) await task.run(emit, stop.signal)
      } catch (error) {
        const isNewUser = hasErrorCode(error, 'FEED_CALLER_CHANGED')
        emit(isNewUser ? task.initial : task.failed(toError(error)))
        // A failed query is retried too, because it may succeed after a schema migration.
        const mayRecover = isNewUser || mayWorkLater(error) || hasErrorCode(error, 'FEED_QUERY_FAILED')
        if (mayRecover && !stop.signal.aborted) timer = setTimeout(attempt, isNewUser ? 0 : backoff.next())
      }
    }
    queueMicrotask(attempt) // deferred until StrictMode's throwaway subscription has ended
    return () => {
      stop.abort()
      clearTimeout(timer)
      value = task.initial // React may resubscribe, and the old value refers to closed resources
    }
  }
  return { subscribe, current: () => value, initial: () => task.initial }
}
