/** Each replica's version of a row, with buttons to write and delete the row. */
import { useMemo } from 'preact/hooks'
import type { ReplicasResponse } from '../../../../client/api/row-schemas.ts'
import {
  describeReplicaVersion,
  formatReplicaValue,
  getWriteTime,
} from '../../../common/cli/replicas-layout.ts'
import { ChangeButton, useRole } from '../changes/operate.tsx'
import { deleteRowDraft, writeRowDraft, type RowRef } from '../changes/row-drafts.ts'
import { getAgentTime } from '../live/api.ts'
import { useApi } from '../live/use-api.ts'
import { Table } from '../table.tsx'
import { formatTimeOfDay } from '../format.ts'

interface RowVersionsProps {
  readonly row: RowRef
  /** The time of the last view. */
  readonly time: number
}

/** Renders nothing if the agents store no rows or the user may not read them. */
export function RowVersions({ row, time }: RowVersionsProps) {
  const canReadRows = useRole('rows')
  // Refetched with each view, since other clients and repair may change the row.
  const { data: found } = useApi(
    'GET /v1/kv/:keyspace/:key/replicas',
    canReadRows ? { ...row } : undefined,
    time,
  )
  const readAt = formatTimeOfDay(useMemo(getAgentTime, [found]), time)
  if (found === undefined) return null
  const newest = found.replicas.find((each) => each.newest)
  const versions = Map.groupBy(found.replicas, ({ why, stamp }) => why ?? stamp ?? '')
  const currentValue = newest?.found === true ? formatReplicaValue(newest) : null
  const noReplicaResponded = found.replicas.every(({ why }) => why !== null)
  return (
    <div class="row">
      <Table columns={['Replicas', 'Version', 'Value']}>
        {[...versions].map(([key, replicas]) => (
          <VersionRow key={key} replicas={replicas} time={time} />
        ))}
      </Table>
      <p class="buttons">
        <ChangeButton
          draft={writeRowDraft(row, noReplicaResponded ? undefined : currentValue, readAt)}
        />
        {currentValue !== null && (
          <ChangeButton draft={deleteRowDraft(row, currentValue, readAt)} />
        )}
      </p>
    </div>
  )
}

interface VersionProps {
  /** The replicas that have this version. */
  readonly replicas: ReplicasResponse['replicas']
  readonly time: number
}

function VersionRow({ replicas, time }: VersionProps) {
  const [first] = replicas
  if (first === undefined) return null
  const written = getWriteTime(first)
  return (
    <tr>
      <th scope="row">{replicas.map(({ name }) => name).join(', ')}</th>
      <td class={first.newest ? '' : 'warn'}>
        {describeReplicaVersion(first)}
        {written !== null && `, written ${formatTimeOfDay(written, time)}`}
      </td>
      <td class="free-text">{formatReplicaValue(first)}</td>
    </tr>
  )
}
