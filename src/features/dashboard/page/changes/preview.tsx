/**
 * The preview of a change: whether it would be accepted, and how much data would be streamed
 * between nodes.
 */
import { formatNameList } from '../../../../cli/layout/names.js'
import { summarizeStreams } from '../../../../cli/layout/planned-streams.js'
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
  const { streams, totalBytes, comparisons } = summarizeStreams(plan?.copies ?? [])
  const flows = [...streams].sort((a, b) => b.share - a.share)
  const more = flows.length - MAX_FLOWS_SHOWN
  return (
    <>
      <p class={verdict === 'refused' ? 'critical' : ''}>
        {
          {
            done: 'Plan: ',
            waits: 'The change would be queued: ',
            void: 'Nothing to do: ',
            refused: '',
          }[verdict]
        }
        <AgentMessage text={`${why}. ${next ?? ''}`} advice={{ steps }} />
      </p>
      {plan !== null && flows.length === 0 && <p>No range gets a new replica.</p>}
      {flows.length > 0 && (
        <>
          <Table
            columns={[
              'Keyspace',
              'To',
              'From',
              ['Share of ring', 'number'],
              ['Estimated size', 'number'],
            ]}
          >
            {flows.slice(0, MAX_FLOWS_SHOWN).map(({ keyspace, sources, to, share, bytes }) => (
              <tr key={`${keyspace} ${to}`}>
                <td>{keyspace}</td>
                <td>{to}</td>
                <td>{formatNameList(sources)}</td>
                <td class="number">{formatShare(share)}</td>
                <td class="number">{formatOptionalBytes(bytes)}</td>
              </tr>
            ))}
          </Table>
          {more > 0 && <p class="soft">and {more} smaller transfers</p>}
          {flows.length > 1 && totalBytes !== null && (
            <p>In total, about {formatOptionalBytes(totalBytes)}.</p>
          )}
        </>
      )}
      {comparisons.map((sentence) => (
        <p key={sentence}>{sentence}</p>
      ))}
    </>
  )
}
