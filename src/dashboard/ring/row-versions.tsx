/** Each replica's version of a row, with buttons to write and delete the row. */
import type { ReplicasAnswer } from '../../client/row-answers.js'
import { sayVersion, valueOf, writtenAt } from '../../cli/layout/replicas.js'
import { ChangeButton, useRole } from '../changes/operate.js'
import { deleteRow, writeRow, type DraftedRow } from '../changes/row-drafts.js'
import { grouped } from '../../base/grouped.js'
import { useAnswer } from '../live/use-answer.js'
import { Table } from '../table.js'
import { momentOf } from '../words.js'

interface RowVersionsProps {
  readonly row: DraftedRow
  /** The time of the last view. */
  readonly time: number
}

/** Renders nothing if the agents store no rows or the user may not read them. */
export function RowVersions({ row, time }: RowVersionsProps) {
  const isAdmitted = useRole('rows')
  // Refetched with each view, since other clients and repair may change the row.
  const { answer: found } = useAnswer(
    'GET /v1/kv/:keyspace/:key/replicas',
    isAdmitted ? { ...row } : undefined,
    time,
  )
  if (found === undefined) return null
  const newest = found.replicas.find((each) => each.newest)
  const versions = grouped(found.replicas, ({ why, stamp }) => why ?? stamp ?? '')
  const held = newest?.found === true ? valueOf(newest) : null
  const isSilent = found.replicas.every(({ why }) => why !== null)
  return (
    <div class="row">
      <Table columns={['Replicas', 'Version', 'Value']}>
        {[...versions].map(([key, replicas]) => (
          <Version key={key} replicas={replicas} time={time} />
        ))}
      </Table>
      <p class="buttons">
        <ChangeButton draft={writeRow(row, isSilent ? undefined : held)} />
        {held !== null && <ChangeButton draft={deleteRow(row, held)} />}
      </p>
    </div>
  )
}

interface VersionProps {
  /** The replicas that have this version. */
  readonly replicas: ReplicasAnswer['replicas']
  readonly time: number
}

function Version({ replicas, time }: VersionProps) {
  const [first] = replicas
  if (first === undefined) return null
  const written = writtenAt(first)
  return (
    <tr>
      <th scope="row">{replicas.map(({ name }) => name).join(', ')}</th>
      <td class={first.newest ? '' : 'warn'}>
        {sayVersion(first)}
        {written !== null && `, written ${momentOf(written, time)}`}
      </td>
      <td class="words">{valueOf(first)}</td>
    </tr>
  )
}
