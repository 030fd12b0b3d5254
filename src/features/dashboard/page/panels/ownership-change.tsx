/** What the nodes owned before and after a change, as bars on one scale. */
import { elideSharedAffixes } from '../../../../cli/layout/short-names.ts'
import type { ChangeSteps } from '../../../common/cli/change-steps.ts'
import { formatShare } from '../format.ts'
import { Table } from '../table.tsx'
import { selectChangedOwners } from './changed-owners.ts'
import { ShareBar, ShareBarLegend } from './share-bar.tsx'

export function OwnershipChangePanel({ change }: { readonly change: ChangeSteps | undefined }) {
  const { before, result } = change ?? {}
  const owners = result && selectChangedOwners(result.nodes)
  if (before === undefined || result === undefined || owners === undefined) return null
  const { shown, more } = owners
  const shortNames = elideSharedAffixes(result.nodes.map(({ name }) => name))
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
  return (
    <section aria-labelledby="ownership-change-title" class="card ownership-change">
      <h2 id="ownership-change-title">Before and after the latest change</h2>
      <Table columns={['Node', 'Owned before', 'Owns after']}>
        {shown.map((node, i) => (
          <tr key={i}>
            <th scope="row" title={node.name}>
              {shortNames.get(node.name)}
            </th>
            {cell(node.before, node.fairBefore)}
            {cell(node.after, node.fairAfter)}
          </tr>
        ))}
      </Table>
      {more > 0 && (
        <div class="soft">and {more} more, whose ownership changed no more than this</div>
      )}
      <ShareBarLegend threshold={threshold} />
    </section>
  )
}
