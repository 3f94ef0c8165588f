/** The state of the cluster, its members, and the next step if something is wrong. */
import type { JSX } from 'preact'
import type { MemberHealth } from '../server/console/index.ts'
import { CopyAs } from './copy-as.tsx'
import { Listing, Locked, msText, Problem, Title } from './parts.tsx'
import { RecentMetrics } from './recent-metrics.tsx'
import { useHealth, useReason } from './state.tsx'
import { Text } from './values.tsx'

export function Overview(): JSX.Element {
  const reason = useReason('status')
  return (
    <>
      <Title text="Overview">
        <CopyAs what={{ kind: 'health' }} />
      </Title>
      {reason === undefined ? (
        <>
          <Members />
          <RecentMetrics />
        </>
      ) : (
        <Locked what="view the cluster status" reason={reason} />
      )}
    </>
  )
}

function Members(): JSX.Element {
  const { data, error } = useHealth() ?? {}
  return (
    <>
      <Problem text={error} />
      {data === undefined && error === undefined && <p class="summary quiet">Loading…</p>}
      {data && (
        <div class={error && 'stale'}>
          <p class="summary" data-state={data.state}>
            {error === undefined ? data.summary : 'The state of the cluster is unknown. Last known:'}
          </p>
          {data.findings.length > 0 && (
            <ul class="findings">
              {data.findings.map(({ problem, next }) => (
                <li key={problem}>
                  <b>{problem}.</b> Next: {next}.
                </li>
              ))}
            </ul>
          )}
          {data.backups.map((note) => (
            <p key={note} class="quiet">
              <Text text={`${note}.`} />
            </p>
          ))}
          <Listing
            label="Nodes"
            columns={[
              'Node',
              'Role',
              'Address',
              { number: 'Lag' },
              { number: 'Disk' },
              { number: 'Response' },
              'Version',
            ]}
          >
            {data.members.map((member) => (
              <MemberRow key={member.id} {...member} />
            ))}
          </Listing>
          {data.features && <p class="quiet">{data.features}</p>}
        </div>
      )}
    </>
  )
}

function MemberRow(member: MemberHealth): JSX.Element {
  const { id, address, leader, voter, version, error, behind = 0, diskMs = 0, answerMs = 0 } = member
  const role = leader ? 'leader' : voter ? 'follower' : 'non-voter'
  return (
    <tr data-silent={version === undefined}>
      <th scope="row">{id}</th>
      <td>{version === undefined ? 'not responding' : role}</td>
      <td>{address}</td>
      {version === undefined ? (
        <td colSpan={4}>{error}</td>
      ) : (
        <>
          <td class="number">{behind.toLocaleString()}</td>
          <td class="number">{msText(diskMs)}</td>
          <td class="number">{msText(answerMs)}</td>
          <td>{version}</td>
        </>
      )}
    </tr>
  )
}
