/**
 * Warnings about placements that are valid but risky. Each is one sentence with the relevant
 * numbers.
 */
import { weightOf } from './member.js'
import { groupsOf, type RackShare } from './ownership.js'
import { placeOf, type Placement } from './placement.js'
import { factorsOf } from './replication.js'

export interface Warning {
  readonly kind:
    | 'rf-unreachable'
    | 'few-racks'
    | 'small-rack'
    | 'hot-node'
    | 'no-copies'
    | 'same-name'
  /** The datacenter, rack or node concerned. */
  readonly about: string
  readonly says: string
}

/** A node is hot if it owns more than this multiple of its rack's mean. */
const HOT = 1.1

/**
 * @param isRebalanced whether the placement results from a rebalance, in which case another is not
 *   recommended
 */
export function warningsOf(placement: Placement, isRebalanced = false): Warning[] {
  const groups = groupsOf(placement)
  return [
    ...unreachable(placement),
    ...rackWarnings(placement, groups),
    ...groups.flatMap((group) => hotNode(group, placement, isRebalanced)),
    ...withoutCopies(placement),
  ]
}

/**
 * A plan identifies nodes only by name, so it cannot distinguish a new node from a removed one with
 * the same name.
 */
export function sameName(name: string): Warning {
  const taken = `${name} is removed and added again, so the plan assumes that it keeps its data`
  const says = `${taken}: give the new node another name to count all the data that it streams`
  return { kind: 'same-name', about: name, says }
}

function unreachable({ quotas, replication }: Placement): Warning[] {
  return factorsOf(replication).flatMap(([dc, { all }]): Warning[] => {
    const nodes = quotas.find((quota) => quota.dc === dc)?.replicas ?? 0
    if (nodes >= all) return []
    const where = dc === '' ? 'the ring' : dc
    const higher = `is higher than its ${count(nodes, 'node')}`
    const says = `Your replication factor ${all} for ${where} ${higher}: some replicas cannot be placed`
    return [{ kind: 'rf-unreachable', about: dc, says }]
  })
}

function rackWarnings({ quotas, replication }: Placement, groups: readonly RackShare[]): Warning[] {
  if (replication.kind === 'simple') return []
  return quotas.flatMap(({ dc, replicas }) => {
    const racks = groups.filter((group) => group.dc === dc)
    if (racks.length < 2) return []
    const few: Warning[] = racks.length < replicas ? [fewRacks(dc, racks.length, replicas)] : []
    return [...few, ...smallRacks(racks)]
  })
}

function fewRacks(dc: string, racks: number, copies: number): Warning {
  const risk = 'one rack may hold two replicas of a range, so losing that rack may lose quorum'
  const says = `${dc} has ${racks} racks for replication factor ${copies}: ${risk}`
  return { kind: 'few-racks', about: dc, says }
}

/**
 * Warns about racks whose nodes own more than those of another rack. Usually such a rack has fewer
 * nodes but stores the same number of replicas.
 */
function smallRacks(racks: readonly RackShare[]): Warning[] {
  const { mean: least, rack: lightest } = racks.reduce((a, b) => (b.mean < a.mean ? b : a))
  return racks
    .filter(({ mean }) => mean > least * HOT)
    .map(({ dc, rack, nodes, mean }) => {
      const times = (mean / least).toFixed(2)
      const more = `each owns ${times} times as much as a node in rack ${lightest}`
      const says = `rack ${rack} of ${dc} has ${count(nodes, 'node')}: ${more}`
      return { kind: 'small-rack' as const, about: `${dc}/${rack}`, says }
    })
}

/**
 * The lowest imbalance that any tokens could achieve in a rack. A node cannot own more than all
 * data, so if its weight calls for more, the other nodes own the difference.
 */
function bestRatio({ dc, rack, mean }: RackShare, { ring, replication }: Placement): number {
  const weights = ring.members
    .filter((member) => {
      const place = placeOf(member, replication)
      return place.dc === dc && place.rack === rack
    })
    .map(weightOf)
    .sort((a, b) => b - a)
  let weight = weights.reduce((sum, each) => sum + each, 0)
  let data = mean * weight
  for (const heavy of weights.slice(0, -1)) {
    if (heavy * data <= weight) break
    weight -= heavy
    data -= 1
  }
  return data / weight / mean
}

function hotNode(group: RackShare, placement: Placement, isRebalanced: boolean): Warning[] {
  const { ratio, fullest } = group
  if (ratio <= HOT || ratio <= HOT * bestRatio(group, placement)) return []
  const end = isRebalanced ? ', even after the rebalance' : ': rebalance the ring'
  const says = `${fullest.id} owns ${ratio.toFixed(2)} times its rack's mean${end}`
  return [{ kind: 'hot-node', about: fullest.id, says }]
}

function withoutCopies({ ring, replication, quotas }: Placement): Warning[] {
  const dcs = new Set(ring.members.map((member) => placeOf(member, replication).dc))
  const empty = [...dcs].filter((dc) => quotas.every((quota) => quota.dc !== dc)).sort()
  return empty.map((dc) => ({
    kind: 'no-copies',
    about: dc,
    says: `nodes in ${dc || 'the ring'} store no data: the replication factor there is 0`,
  }))
}

function count(number: number, word: string): string {
  return `${number} ${word}${number === 1 ? '' : 's'}`
}
