/**
 * Decides who gets a colour in the drawing of the ring. In a small cluster, every node does. In a
 * large one, the nodes that deserve attention do, and the others share one per rack or datacenter.
 */
import { at } from '../../base/assert.ts'
import { compareNatural } from '../../base/text/natural-order.ts'
import { getReplicaLiveness } from '../../base/store-status.ts'
import type { RingResponse } from '../../client/api/response-schemas.ts'
import type { Paint } from '../terminal/circle.ts'
import { NODE_COLOURS, type NodeColours } from './node-colours.ts'
import { getShownShare } from './ownership.ts'
import { abbreviateNames } from './short-names.ts'

type RingNode = RingResponse['nodes'][number]

/** A node, or a group of nodes, with its paint. */
export interface RingOwner extends Paint {
  readonly label: string
  readonly nodes: readonly RingNode[]
}

const MAX_OWNERS = NODE_COLOURS.length
/** Leaves at least three colours for single nodes. */
const MAX_GROUPS = 5
const MAX_LABEL_CHARS = 14
const LETTERS = 'ABCDEFGH'

/** @param colours from `assignColours`, so that a node has the same colour as on the dashboard */
export function listRingOwners(nodes: readonly RingNode[], colours: NodeColours): RingOwner[] {
  if (nodes.length > MAX_OWNERS) return groupLargeRing(nodes)
  const sorted = nodes.toSorted((a, b) => compareNatural(a.name, b.name))
  const endings = sorted.map(({ name }) => name.slice(-1))
  const areEndingsSymbols =
    new Set(endings).size === endings.length && /^\d+$/.test(endings.join(''))
  const labels = abbreviateNames(
    sorted.map(({ name }) => name),
    MAX_LABEL_CHARS,
  )
  const used = sorted.map(({ hostId }) => colours.get(hostId) ?? 0)
  // After a large cluster has shrunk, two of the remaining nodes may have one colour.
  const indexes = new Set(used).size === used.length ? used : used.map((_, i) => i)
  return sorted.map((node, i) => ({
    label: labels.get(node.name) ?? '',
    nodes: [node],
    colour: at(NODE_COLOURS, at(indexes, i)),
    symbol: areEndingsSymbols ? at(endings, i) : LETTERS.charAt(at(indexes, i)),
  }))
}

function groupLargeRing(nodes: readonly RingNode[]): RingOwner[] {
  const getGroup = chooseGrouping(nodes)
  const singleCount = MAX_OWNERS - new Set(nodes.map(getGroup)).size
  const ranked = rankByAttention(nodes)
  const labels = abbreviateNames(
    nodes.map(({ name }) => name),
    MAX_LABEL_CHARS,
  )
  const singles = ranked
    .slice(0, singleCount)
    .sort((a, b) => compareNatural(a.name, b.name))
    .map((node) => ({ label: labels.get(node.name) ?? '', nodes: [node] }))
  const groups = [...Map.groupBy(ranked.slice(singleCount), getGroup)]
    .sort(([a], [b]) => compareNatural(a, b))
    .map(([name, members]) => ({ label: `${members.length} ${name}`, nodes: members }))
  return [...groups, ...singles].map((owner, i) => ({
    ...owner,
    colour: at(NODE_COLOURS, i),
    symbol: LETTERS.charAt(i),
  }))
}

/** Returns the finest grouping with few enough groups. A group's name follows its size in a label. */
function chooseGrouping(nodes: readonly RingNode[]): (node: RingNode) => string {
  const areRacksUnique = [...Map.groupBy(nodes, ({ rack }) => rack).values()].every(
    (inRack) => new Set(inRack.map(({ dc }) => dc)).size === 1,
  )
  const byRack = ({ dc, rack }: RingNode) => `in ${areRacksUnique ? rack : `${dc}/${rack}`}`
  const byDatacenter = ({ dc }: RingNode) => `in ${dc}`
  const isUseful = (getGroup: (node: RingNode) => string): boolean => {
    const { size } = new Set(nodes.map(getGroup))
    return size > 1 && size <= MAX_GROUPS
  }
  return [byRack, byDatacenter].find(isUseful) ?? (() => 'others')
}

/** Changing nodes come first, then those that are not up, then the fullest and emptiest in turn. */
function rankByAttention(nodes: readonly RingNode[]): RingNode[] {
  const byShare = nodes.toSorted(
    (a, b) => (getShownShare(b) ?? 0) - (getShownShare(a) ?? 0) || compareNatural(a.name, b.name),
  )
  const fromBothEnds = byShare.map((_, i) =>
    at(byShare, i % 2 === 0 ? i / 2 : byShare.length - (i + 1) / 2),
  )
  const getRank = (node: RingNode): number =>
    node.state !== 'normal' ? 0 : getReplicaLiveness(node) !== 'up' ? 1 : 2
  return fromBothEnds.sort((a, b) => getRank(a) - getRank(b))
}
