/**
 * The preview of a change: whether it would be accepted, and how much data would be streamed
 * between nodes.
 */
import type { PreviewResponse } from '../../../../client/change-schemas.js'
import { formatOptionalBytes, formatShare } from '../format.js'
import { AgentMessage } from '../message.js'
import { Table } from '../table.js'

/** Only the largest transfers are listed; the rest are counted. */
const MAX_FLOWS_SHOWN = 10

export function Preview({
  preview: { verdict, why, next, steps, plan },
}: {
  readonly preview: PreviewResponse
}) {
  const flows = (plan?.copies ?? [])
    .flatMap(({ keyspace, flows: each }) => each.map((flow) => ({ keyspace, ...flow })))
    .sort((a, b) => b.share - a.share)
  const more = flows.length - MAX_FLOWS_SHOWN
  return (
    <>
      <p class={verdict === 'refused' ? 'grave' : ''}>
        {
          { done: '', waits: 'The change would be queued: ', void: 'Nothing to do: ', refused: '' }[
            verdict
          ]
        }
        <AgentMessage text={`${why}. ${next ?? ''}`} advice={{ steps }} />
      </p>
      {plan !== null && flows.length === 0 && <p>No data needs to be streamed.</p>}
      {flows.length > 0 && (
        <>
          <Table
            columns={[
              'Keyspace',
              'From',
              'To',
              ['Share of ring', 'number'],
              ['Estimated size', 'number'],
            ]}
          >
            {flows.slice(0, MAX_FLOWS_SHOWN).map(({ keyspace, from, to, share, bytes }) => (
              <tr key={`${keyspace} ${from} ${to}`}>
                <td>{keyspace}</td>
                <td>{from}</td>
                <td>{to}</td>
                <td class="number">{formatShare(share)}</td>
                <td class="number">{formatOptionalBytes(bytes ?? null)}</td>
              </tr>
            ))}
          </Table>
          {more > 0 && <p class="soft">and {more} smaller transfers</p>}
        </>
      )}
    </>
  )
}
