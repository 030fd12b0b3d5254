/**
 * The keyspaces with their replication, size and repair status. Hidden if there are no keyspaces and the
 * cluster stores no data.
 */

import { formatKeyspaceSize } from '../../../../cli/layout/keyspace-size.ts'
import { listDataDatacenters } from '../../../../client/replication-factors.ts'
import {
  repairDraft,
  toReplicationFlag,
  createKeyspaceDraft,
  dropKeyspaceDraft,
  keyspaceDraft,
} from '../changes/draft.ts'
import { ChangeButton } from '../changes/operate.tsx'
import { storesData, type DashboardView } from '../live/view.ts'
import { formatCoarseAge } from '../format.ts'
import { Table } from '../table.tsx'

export function shouldShowKeyspaces(view: DashboardView): boolean {
  return view.cluster.keyspaces.length > 0 || storesData(view)
}

export function KeyspacesPanel({ view }: { readonly view: DashboardView }) {
  if (!shouldShowKeyspaces(view)) return null
  const { repair, cluster, status, time } = view
  const dcs = listDataDatacenters(status.nodes)
  const repairs = new Map(repair.keyspaces.map((each) => [each.keyspace, each]))
  return (
    <section aria-labelledby="keyspaces-title" class="card">
      <h2 id="keyspaces-title">Keyspaces</h2>
      {cluster.keyspaces.length === 0 && <p class="soft">No keyspaces yet.</p>}
      {cluster.keyspaces.length > 0 && (
        <Table
          columns={[
            'Keyspace',
            'Replication factor',
            'Size on all replicas',
            'Last full repair',
            '',
          ]}
        >
          {cluster.keyspaces.map(({ name, replication, ...size }) => (
            <tr key={name}>
              <th scope="row" class="name">
                {name}
              </th>
              <td class="wraps">{toReplicationFlag(replication).replaceAll(',', ', ')}</td>
              <td class="wraps">{formatKeyspaceSize(size) ?? 'unknown'}</td>
              <td class="wraps">{formatLastRepair(repairs.get(name), time)}</td>
              <td>
                <ChangeButton
                  draft={keyspaceDraft('alter', name, toReplicationFlag(replication), dcs)}
                >
                  Alter
                </ChangeButton>{' '}
                <ChangeButton draft={dropKeyspaceDraft(name)}>Drop</ChangeButton>
              </td>
            </tr>
          ))}
        </Table>
      )}
      {repair.behind.map(({ hostId, name, rows, more }) => (
        <p key={hostId}>
          <strong>{name}</strong>{' '}
          {rows === 0
            ? 'may have missed writes'
            : `is missing ${more ? 'more than ' : ''}${rows} rows`}
          {rows > 0 && '; hints for them are pending'}.
        </p>
      ))}
      <p class="buttons">
        {cluster.epoch !== null && <ChangeButton draft={createKeyspaceDraft(status.nodes)} />}
        {repair.keyspaces.length > 0 && <ChangeButton draft={repairDraft('')} />}
      </p>
    </section>
  )
}

type KeyspaceRepairStatus = DashboardView['repair']['keyspaces'][number]

function formatLastRepair(repairStatus: KeyspaceRepairStatus | undefined, now: number): string {
  if (repairStatus === undefined) return ''
  const { provedTo, waitsFor } = repairStatus
  const when = provedTo === null ? 'never' : formatCoarseAge(Date.parse(provedTo), now)
  return waitsFor.length === 0 ? when : `${when}, waiting for ${waitsFor.join(', ')}`
}
