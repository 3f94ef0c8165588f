/** Point-in-time recovery. The time is entered in UTC, because a local hour repeats when daylight saving time ends. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { ArchiveStatus, FoundMoment, Restored } from '../api/index.ts'
import { Field, Form, Input, Problem } from './parts.tsx'
import { useAction, useAnswer, useProblem, useShared } from './state.tsx'

const utc = (ms: number): string => `${new Date(ms).toISOString().slice(0, 19).replace('T', ' ')} UTC`
const local = (ms: number): string => new Date(ms).toLocaleString([], { timeZoneName: 'shortOffset' })

export function PointInTime(): JSX.Element {
  const { connection, session } = useShared()
  const { data, error } = useAnswer<Pick<ArchiveStatus, 'spans'>>('archive', {}, 10_000)
  const [time, setTime] = useState('')
  const [point, setPoint] = useState<FoundMoment & { readonly time: string }>()
  const [agreed, setAgreed] = useState('')
  const [done, setDone] = useState<Restored>()
  const [problem, setProblem] = useProblem()
  const [isBusy, act] = useAction(setProblem)
  const atMs = Date.parse(`${time}Z`)
  const find = async (): Promise<void> => {
    for (const clear of [setProblem, setPoint]) clear(undefined)
    setAgreed('')
    setPoint({ ...(await connection.call<FoundMoment>('restore-point', { atMs }, { slow: true })), time })
  }
  const restore = async (): Promise<void> => {
    for (const clear of [setProblem, setDone]) clear(undefined)
    setDone(
      await connection.call<Restored>('restore-at', { index: point?.index }, { slow: true, once: true }),
    )
    setPoint(undefined)
  }
  const spans = data?.spans.map(({ from, to }) => `${utc(from.timeMs)} to ${utc(to.timeMs)}`)
  return (
    <>
      {spans && <p>Restore points on this node: {spans.join(', ') || 'none yet'}.</p>}
      <Form submit={() => act(find)}>
        <Field label="Time in UTC" hint={atMs ? `${local(atMs)} in your time zone` : ''}>
          <Input
            type="datetime-local"
            step={1}
            max="9999-01-01T00:00"
            required
            readOnly={isBusy}
            change={setTime}
          />
        </Field>
        <div class="tools">
          <button type="submit" disabled={isBusy}>
            Find restore point
          </button>
        </div>
      </Form>
      {point?.time === time && (
        <Form submit={() => act(restore)}>
          <p class="notice warning">
            The tables, keys and durable topics of <b>{session.namespace}</b> will return to the last write by
            that time: log entry {point.index}, of {utc(point.timeMs)} ({local(point.timeMs)}).{' '}
            <b>All later writes will be dropped.</b> Stop the namespace's applications first. An app's ended
            sessions, deleted accounts and old passwords will be revived, and holders of locks will lose them.
            {point.laterBefore && ' Clocks were set back around then: check the entry with "debros history".'}
          </p>
          <Field label={`To drop later writes, type the namespace: ${session.namespace}`}>
            <Input value={agreed} change={setAgreed} />
          </Field>
          <div class="tools">
            <button type="submit" class="danger" disabled={isBusy || agreed !== session.namespace}>
              {isBusy ? 'Restoring…' : 'Restore and drop later writes'}
            </button>
          </div>
        </Form>
      )}
      <Problem text={problem ?? error} />
      {done && (
        <p class="notice" role="status">
          Restored to {utc(done.timeMs)}. To undo this:{' '}
          <code>{`debros restore --at ${done.beforeIndex} --namespace ${session.namespace} --api <url>`}</code>
          , with the address of this cluster's HTTP API.
        </p>
      )}
    </>
  )
}
