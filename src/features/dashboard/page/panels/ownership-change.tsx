/** What the nodes owned before and after a change, as bars on one scale. */
import { compareNatural } from '../../../../base/natural-order.js'
import {
  hasGained,
  hasHandedOver,
  type ChangeSteps,
  type OwnershipChange,
} from '../../../common/cli/change-steps.js'
import { formatShare } from '../format.js'
import { Table } from '../table.js'
import { ShareBar, ShareBarLegend } from './share-bar.js'

/** Of a larger ring, only the nodes whose ownership has changed most are shown. */
const MAX_NODES_SHOWN = 8

export function OwnershipChangeBars({ change }: { readonly change: ChangeSteps }) {
  const { before, result } = change
  if (before === undefined || result === undefined) return null
  const getSize = (node: OwnershipChange): number => Math.abs(node.after - (node.before ?? 0))
  const owners = result.nodes.filter((node) => (node.before ?? 0) + node.after > 0)
  const shown = owners
    .toSorted((a, b) => getSize(b) - getSize(a))
    .slice(0, MAX_NODES_SHOWN)
    .sort((a, b) => compareNatural(a.name, b.name))
  if (!shown.some((node) => hasGained(node) || hasHandedOver(node))) return null
  const threshold = before.rebalanceThreshold
  const getExtent = (share = 0, fairShare = 0): number =>
    Math.max(share, fairShare * Math.min(threshold ?? 1, 2))
  const fullShare = Math.max(
    ...shown.map((node) => getExtent(node.before, node.fairBefore)),
    ...shown.map((node) => getExtent(node.after, node.fairAfter)),
  )
  const cell = (share = 0, fairShare = 0) => (
    <td>
      <div class="share">
        <span>{formatShare(share)}</span>
        {fairShare > 0 && <ShareBar {...{ share, fairShare, threshold, fullShare }} />}
      </div>
    </td>
  )
  const more = owners.length - shown.length
  return (
    <div class="ownership-change">
      <Table columns={['Node', 'Owned before', 'Owns after']}>
        {shown.map((node, i) => (
          <tr key={i}>
            <th scope="row">{node.name}</th>
            {cell(node.before, node.fairBefore)}
            {cell(node.after, node.fairAfter)}
          </tr>
        ))}
      </Table>
      {more > 0 && (
        <div class="soft">and {more} more, whose ownership changed no more than this</div>
      )}
      <ShareBarLegend threshold={threshold} />
    </div>
  )
}
