/** The parts of a report that describe the cluster: its ring, members and settings. */
import { useMemo, useState } from 'preact/hooks'
import { formatCount } from '../../../../base/text/quantity.ts'
import { formatNameList } from '../../../../cli/layout/names.ts'
import { assignColours } from '../../../../cli/layout/node-colours.ts'
import type { RingArc } from '../../../../cli/layout/range-arcs.ts'
import type {
  ClusterReport,
  ReportedMember,
  ReportedRing,
} from '../../../common/cli/cluster-report.ts'
import { formatShare } from '../format.ts'
import { ShareBar, ShareBarLegend } from '../panels/share-bar.tsx'
import { getDrawnState } from '../ring/node-styles.ts'
import { RingLegend } from '../ring/ring-legend.tsx'
import { RingPicture } from '../ring/ring-picture.tsx'
import { Table } from '../table.tsx'
import { useWidth } from '../use-width.ts'

const MAX_RING_PX = 460
const FIRST_MEMBERS = 20

interface RingProps {
  readonly ring: ReportedRing
  readonly members: readonly ReportedMember[]
}

export function Ring({ ring, members }: RingProps) {
  const [containerRef, width] = useWidth()
  const [selected, setSelected] = useState<string | undefined>(undefined)
  const colours = useMemo(() => assignColours(new Map(), members, []), [members])
  const arcs = useMemo(() => toArcs(ring), [ring])
  return (
    <div ref={containerRef}>
      <RingPicture
        {...{ colours, arcs }}
        width={Math.min(width, MAX_RING_PX)}
        nodes={members}
        moving={[]}
        selectedHostId={selected}
        markedTurn={undefined}
        markedArc={undefined}
        onSelect={(hostId) => setSelected(hostId === selected ? undefined : hostId)}
        onPoint={() => undefined}
      />
      <p class="caption">
        {ring.epoch === null ? 'A provisional ring' : `Epoch ${ring.epoch}`}, with{' '}
        {formatCount(ring.rangeCount, 'range')}.
      </p>
      <RingLegend nodes={members} arcs={arcs} isMoving={false} />
    </div>
  )
}

/** The report has only primary replicas. The findings say which ranges lack replicas. */
function toArcs({ arcs, owners }: ReportedRing): RingArc[] {
  return arcs.map(([end, owner], i) => ({
    from: arcs.at(i - 1)?.[0] ?? 0,
    to: i === 0 ? end + 1 : end,
    replicas: [owners[owner] ?? ''],
    range: ['', ''],
    state: 'healthy',
  }))
}

interface MembersProps {
  readonly members: readonly ReportedMember[]
  readonly threshold: number | null | undefined
}

export function Members({ members, threshold }: MembersProps) {
  const [showsAll, setShowsAll] = useState(false)
  const isUsual = (member: ReportedMember): number => Number(getDrawnState(member) === 'normal')
  const sorted = members.toSorted((a, b) => isUsual(a) - isUsual(b))
  const fullShare = Math.max(
    ...members.map((it) => Math.max(it.ownership ?? 0, (it.fairShare ?? 0) * (threshold ?? 1))),
  )
  const versions = [...Map.groupBy(members, ({ version }) => version ?? 'an unknown version')]
  return (
    <>
      <p>
        {versions
          .map(([version, same]) => `${formatCount(same.length, 'member')} on ${version}`)
          .join(', ')}
        .
      </p>
      <Table columns={['Node', 'State', 'Version', ['Owns', 'owns']]}>
        {(showsAll ? sorted : sorted.slice(0, FIRST_MEMBERS)).map((member) => {
          const { hostId, name, dc, rack, address, version, ownership, fairShare } = member
          const state = getDrawnState(member)
          return (
            <tr key={hostId} class={state}>
              <th scope="row" class="name">
                {name}{' '}
                <span class="soft">
                  {dc}/{rack}, {address}
                </span>
              </th>
              <td>
                <span class="state">{state === 'normal' ? 'up' : state}</span>
              </td>
              <td>{version ?? 'unknown'}</td>
              <td>
                <span class="share">
                  <span>{formatShare(ownership)}</span>
                  {ownership !== null && fairShare !== null && fairShare > 0 && (
                    <ShareBar share={ownership} {...{ fairShare, threshold, fullShare }} />
                  )}
                </span>
              </td>
            </tr>
          )
        })}
      </Table>
      {members.length > FIRST_MEMBERS && (
        <p>
          <button type="button" onClick={() => setShowsAll(!showsAll)}>
            {showsAll ? 'List fewer' : `List all ${members.length}`}
          </button>
        </p>
      )}
      {members.some(({ fairShare }) => fairShare) && <ShareBarLegend threshold={threshold} />}
    </>
  )
}

export function Settings({ report }: { readonly report: ClusterReport }) {
  const { clusterSettings, gossipedSettings } = report
  const rows = [
    ...(clusterSettings?.changed ?? []).map((each) => [
      each.name,
      each.default === '' ? each.value : `${each.value} (default: ${each.default})`,
      'the cluster',
    ]),
    ...(clusterSettings?.withheld ?? []).map((name) => [name, '(withheld)', 'the cluster']),
    ...(gossipedSettings?.changed ?? []).map(({ name, value, nodes }) => [
      name,
      value,
      formatNameList(nodes),
    ]),
  ]
  const unread = [
    ...(clusterSettings === null ? ['the cluster-wide settings'] : []),
    ...(gossipedSettings === null ? ['the gossiped settings'] : []),
    ...(gossipedSettings?.unknown.length
      ? [`the settings of ${formatNameList(gossipedSettings.unknown)}`]
      : []),
  ]
  return (
    <>
      {unread.length > 0 && <p class="gaps">Not read: {unread.join('; ')}.</p>}
      {rows.length === 0 ? (
        <p>{unread.length > 0 ? 'None among those that were read.' : 'None.'}</p>
      ) : (
        <Table columns={['Setting', 'Value', 'Set for']}>
          {rows.map((cells, i) => (
            <tr key={i}>
              {cells.map((text, column) => (
                <td key={column} class="name">
                  {text}
                </td>
              ))}
            </tr>
          ))}
        </Table>
      )}
    </>
  )
}
