/**
 * The preview of a change: whether it would be accepted, what the nodes would own, and how much
 * data would be streamed between them.
 */
import { describeDeletion } from '../../../../cli/layout/keyspace-size.ts'
import { formatNameList } from '../../../../cli/layout/names.ts'
import { listOwnershipChanges } from '../../../../cli/layout/ownership.ts'
import {
  explainNoStreams,
  markGuess,
  sortBySize,
  summarizeStreams,
} from '../../../../cli/layout/planned-streams.ts'
import { formatWarnings } from '../../../../cli/layout/warnings.ts'
import type { PreviewResponse } from '../../../../client/api/change-schemas.ts'
import { formatOptionalBytes, formatShare } from '../format.ts'
import { AgentMessage } from '../message.tsx'
import { Table } from '../table.tsx'

/** Only the largest transfers and changes of ownership are listed; the rest are counted. */
const MAX_FLOWS_SHOWN = 10
const MAX_NODES_SHOWN = 10

export function Preview({
  preview: { verdict, why, next, steps, plan, warnings, deletes },
}: {
  readonly preview: PreviewResponse
}) {
  const { streams, totalBytes, isTotalGuessed, comparisons } = summarizeStreams(plan?.copies ?? [])
  const flows = sortBySize(streams)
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
      {deletes !== undefined && <p>{describeDeletion(deletes)}</p>}
      {formatWarnings(warnings).map((line) => (
        <p key={line} class="critical">
          {line}
        </p>
      ))}
      {plan !== null && <OwnershipChanges plan={plan} />}
      {plan !== null && flows.length === 0 && <p>{explainNoStreams(plan.copies)}</p>}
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
            {flows
              .slice(0, MAX_FLOWS_SHOWN)
              .map(({ keyspace, sources, to, share, bytes, isGuessed }) => (
                <tr key={`${keyspace} ${to}`}>
                  <td class="name">{keyspace}</td>
                  <td>{to}</td>
                  <td>{formatNameList(sources)}</td>
                  <td class="number">{formatShare(share)}</td>
                  <td class="number">{markGuess(formatOptionalBytes(bytes), isGuessed)}</td>
                </tr>
              ))}
          </Table>
          {more > 0 && <p class="soft">and {more} smaller transfers</p>}
          {flows.length > 1 && totalBytes !== null && (
            <p>In total, about {markGuess(formatOptionalBytes(totalBytes), isTotalGuessed)}.</p>
          )}
        </>
      )}
      {comparisons.map((sentence) => (
        <p key={sentence}>{sentence}</p>
      ))}
    </>
  )
}

function OwnershipChanges({ plan }: { readonly plan: NonNullable<PreviewResponse['plan']> }) {
  const { headings, rows, notes } = listOwnershipChanges(plan)
  if (rows.length === 0) return null
  const getChange = ({ shares: [before, after] }: (typeof rows)[number]): number =>
    Math.abs((after ?? 0) - (before ?? 0))
  const largest = rows.toSorted((a, b) => getChange(b) - getChange(a)).slice(0, MAX_NODES_SHOWN)
  const more = rows.length - largest.length
  return (
    <>
      <Table columns={['Node', ...headings.map((heading) => [heading, 'number'] as const)]}>
        {rows
          .filter((row) => largest.includes(row))
          .map(({ name, shares }, i) => (
            <tr key={i}>
              <td>{name}</td>
              {shares.map((share, column) => (
                <td key={column} class="number">
                  {formatShare(share)}
                </td>
              ))}
            </tr>
          ))}
      </Table>
      {more > 0 && <p class="soft">and {more} smaller changes</p>}
      <p class="soft">{notes.join(' ')}</p>
    </>
  )
}
