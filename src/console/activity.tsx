/** The running statements of each node, slow ones, and connected clients. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { NodeActivity } from '../server/console/index.ts'
import { ConfirmButton } from './confirm.tsx'
import { CopyAs, CopyMenu } from './copy-as.tsx'
import { Listing, msText, Problem, Title, timeText } from './parts.tsx'
import { type OfNode, useAllNodes, useShared } from './state.tsx'
import { Text } from './values.tsx'

/** The minimum duration for a write to be listed as running. Shorter writes would be over before the page showed them. */
const LONG_WRITE_MS = 50

export function Activity(): JSX.Element {
  const { answers, silent } = useAllNodes<NodeActivity>('activity', 2_000)
  const running = answers.flatMap((node) => {
    const { running: reads, applying } = node.answer
    const writes = applying !== undefined && applying.ranForMs >= LONG_WRITE_MS ? [applying] : []
    return [...writes, ...reads].map((one) => ({ ...one, node }))
  })
  const slow = answers.flatMap((node) => node.answer.slow.map((one) => ({ ...one, node })))
  const connections = answers.flatMap((node) => node.answer.connections.map((one) => ({ ...one, node })))
  return (
    <>
      <Title text="Activity">
        <CopyAs what={{ kind: 'activity' }} />
      </Title>
      {answers.length + silent.length === 0 && <p role="status">Loading…</p>}
      {silent.map(({ id }) => (
        <Problem key={id} text={`${id} is not responding.`} />
      ))}
      <h2>Running statements</h2>
      <p class="quiet">
        {answers.length > 0 && running.length === 0 && 'Nothing slow is running. '}
        Only reads can be terminated. A write reaches the log of all nodes within milliseconds, and every node
        must apply it identically. A write that takes too long fails with “execute timeout” and changes
        nothing.
      </p>
      {running.length > 0 && (
        <Listing
          label="Running statements"
          columns={['Node', 'Namespace', { number: 'Elapsed' }, 'Statement', { unseen: 'Terminate' }]}
        >
          {running.map(({ node, namespace, ranForMs, sql, ...one }) => (
            <tr key={`${node.member.id} ${'id' in one ? one.id : 'write'}`}>
              <td>{node.member.id}</td>
              <td>{namespace}</td>
              <td class="number">{msText(ranForMs)}</td>
              <td class="statement">
                <Text text={sql} />
              </td>
              <td>
                {'id' in one ? (
                  <End what="statement" id={one.id} node={node} />
                ) : (
                  <Text text={`Log entry ${one.index}${one.caller ? ` by ${one.caller}` : ''}`} />
                )}
              </td>
            </tr>
          ))}
        </Listing>
      )}
      <h2>Slow statements</h2>
      {answers.length > 0 && slow.length === 0 && (
        <p class="quiet">No recent statement took longer than 100 ms.</p>
      )}
      {slow.length > 0 && (
        <Listing
          label="Slow statements"
          columns={['Node', 'Namespace', 'Finished', { number: 'Duration' }, 'Statement']}
        >
          {slow
            .sort((a, b) => b.timeMs - a.timeMs)
            .map(({ node, namespace, timeMs, tookMs, sql }, i) => (
              <tr key={i}>
                <td>{node.member.id}</td>
                <td>{namespace}</td>
                <td>{timeText(timeMs)}</td>
                <td class="number">{msText(tookMs)}</td>
                <td class="statement">
                  <Text text={sql} />
                </td>
              </tr>
            ))}
        </Listing>
      )}
      {answers.length > 0 && <Connections connections={connections} />}
    </>
  )
}

const FEW = 20

function Connections({
  connections,
}: {
  readonly connections: readonly (NodeActivity['connections'][number] & { readonly node: OfNode<unknown> })[]
}): JSX.Element {
  const [isAll, setAll] = useState(false)
  const sorted = [...connections].sort((a, b) => b.openForMs - a.openForMs)
  return (
    <>
      <h2>Connections to the HTTP API</h2>
      <Listing
        label="Connections"
        columns={['Node', 'From', { number: 'Open for' }, 'Request', { unseen: 'Terminate' }]}
      >
        {sorted.slice(0, isAll ? 1_000 : FEW).map(({ id, node, remoteAddress, openForMs, route = '' }) => (
          <tr key={`${node.member.id} ${id}`}>
            <td>{node.member.id}</td>
            <td>{remoteAddress.replace('::ffff:', '')}</td>
            <td class="number">{msText(openForMs)}</td>
            <td>{route}</td>
            <td>
              <End what="connection" id={id} node={node} />
            </td>
          </tr>
        ))}
      </Listing>
      {!isAll && sorted.length > FEW && (
        <button type="button" onClick={() => setAll(true)}>
          Show all {sorted.length}
        </button>
      )}
    </>
  )
}

/** A control that terminates a statement or a connection on a node, or shows the equivalent command. */
function End({
  what,
  id,
  node: { member },
}: {
  readonly what: 'statement' | 'connection'
  readonly id: number
  readonly node: OfNode<unknown>
}): JSX.Element {
  const { connection, say } = useShared()
  const kind = `end-${what}` as const
  const end = async (): Promise<void> => {
    await connection.callAt(member, kind, { id })
    say(`The ${what} was terminated`)
  }
  return (
    <span class="actions">
      <ConfirmButton
        class="plain danger"
        question={{ title: `Terminate this ${what} on ${member.id}?`, label: 'Confirm terminate', run: end }}
      >
        Terminate
      </ConfirmButton>
      <CopyMenu about={`end ${what} ${id} on ${member.id}`} what={{ kind, id }} url={member.url} />
    </span>
  )
}
