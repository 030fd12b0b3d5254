/** Says in words what the ring diagram shows. */
import { formatCount } from '../../../../base/text/quantity.ts'
import { formatNameList } from '../../../../cli/layout/names.ts'
import type { RangesResponse } from '../../../../client/api/response-schemas.ts'
import { formatShare } from '../format.ts'
import type { DrawnNode } from './node-layout.ts'
import type { MovingArc, RingArc } from '../../../../cli/layout/range-arcs.ts'

interface RingContents {
  readonly ranges: RangesResponse
  readonly nodes: readonly DrawnNode[]
  readonly moving: readonly MovingArc[]
  readonly selectedHostId: string | undefined
  /** The range under the pointer. */
  readonly pointedArc: RingArc | undefined
}

/** Describes the range under the pointer, or else the selected node, or else the whole ring. */
export function formatRingCaption(contents: RingContents): string {
  const { ranges, nodes, moving, selectedHostId, pointedArc } = contents
  const getName = (id: string): string =>
    nodes.find(({ hostId }) => hostId === id)?.name ?? id.slice(0, 8)
  if (pointedArc !== undefined)
    return `(${pointedArc.range.join(', ')}]: ${pointedArc.replicas.map(getName).join(', ')}`
  const subject =
    selectedHostId === undefined
      ? describeRanges(ranges)
      : `${getName(selectedHostId)} ${describeReplicas(ranges, selectedHostId)}`
  if (moving.length === 0) return subject
  const share = formatShare(moving.reduce((sum, { from, to }) => sum + to - from, 0))
  const targets = formatNameList([...new Set(moving.map(({ target }) => getName(target)))])
  return `${subject} Replicas of ${share} of the ring are moving to ${targets}.`
}

function describeRanges({
  keyspace,
  ranges,
  replication,
  replicationFrom,
}: RangesResponse): string {
  const count = formatCount(ranges.length, 'token range')
  return replicationFrom === 'record'
    ? `${keyspace}: ${count}, ${replication}.`
    : `${count}. Without a keyspace, ${replication} is assumed.`
}

function describeReplicas({ ranges }: RangesResponse, hostId: string): string {
  const replicated = ranges.filter(({ replicas }) => replicas.includes(hostId))
  if (replicated.length === 0) return 'is a replica of no range.'
  const primary = replicated.filter(({ replicas }) => replicas[0] === hostId).length
  const others = replicated.length - primary
  return `is the primary replica of ${formatCount(primary, 'range')} (full height), and a replica of ${others} more (half height).`
}
