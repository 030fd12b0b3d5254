/**
 * The preview of a change: whether it would be accepted, and how much data would be streamed
 * between nodes.
 */
import type { PreviewAnswer } from '../../client/change-answers.js'
import { loadOf, shareOf } from '../words.js'
import { Said } from '../said.js'
import { Table } from '../table.js'

/** Only the largest transfers are listed; the rest are counted. */
const SHOWN = 10

export function Preview({
  preview: { verdict, why, next, plan },
}: {
  readonly preview: PreviewAnswer
}) {
  const flows = (plan?.copies ?? [])
    .flatMap(({ keyspace, flows: each }) => each.map((flow) => ({ keyspace, ...flow })))
    .sort((a, b) => b.share - a.share)
  const more = flows.length - SHOWN
  return (
    <>
      <p class={verdict === 'refused' ? 'grave' : ''}>
        {
          { done: '', waits: 'The change would be queued: ', void: 'Nothing to do: ', refused: '' }[
            verdict
          ]
        }
        <Said text={`${why}. ${next ?? ''}`} />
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
            {flows.slice(0, SHOWN).map(({ keyspace, from, to, share, bytes }) => (
              <tr key={`${keyspace} ${from} ${to}`}>
                <td>{keyspace}</td>
                <td>{from}</td>
                <td>{to}</td>
                <td class="number">{shareOf(share)}</td>
                <td class="number">{loadOf(bytes ?? null)}</td>
              </tr>
            ))}
          </Table>
          {more > 0 && <p class="soft">and {more} smaller transfers</p>}
        </>
      )}
    </>
  )
}
