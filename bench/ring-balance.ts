/**
 * Grows a ring from 3 to 60 nodes and shrinks it again, one node at a time, on several rack layouts.
 * The voters' planner makes every change, and `autoRebalance` runs after each. Random tokens without
 * rebalancing go through the same steps, and a second ring grows by joins alone. An independent
 * checker measures the balance.
 *
 *   node bench/ring-balance.ts [--seeds N] [--json] [LAYOUT...]
 */
import { createHash } from 'node:crypto'
import { parseArgs } from 'node:util'
import {
  findHighest,
  findIdealShares,
  measureImbalances,
} from '../simulations/swarm/ring/checkers/imbalance.ts'
import { at } from '../src/base/assert.ts'
import { Random } from '../src/base/random.ts'
import type { JoiningNode, RingChange } from '../src/cluster/change-request.ts'
import {
  getAutoRebalanceChange,
  isWorthRebalancing,
} from '../src/cluster/changes/rules/auto-rebalance.ts'
import { createFirstRecord } from '../src/cluster/plan/first-record.ts'
import { getTokenRing, toRingMember } from '../src/cluster/plan/layout.ts'
import { createJoiningMember } from '../src/cluster/plan/membership.ts'
import { setSha256Implementation } from '../src/cluster/record/digest.ts'
import { MAX_FEATURE_LEVEL } from '../src/cluster/record/features.ts'
import { randomTokens } from '../src/ring/allocate.ts'
import { getPlacement, type Placement } from '../src/ring/placement.ts'
import { networkTopologyStrategy } from '../src/ring/replication.ts'
import { Ring } from '../src/ring/ring.ts'
import { computeTransfers, totalTransferFraction } from '../src/ring/transfer.ts'
import { createJoiningNode } from '../test/cluster/fixture.ts'
import { completeChange } from '../test/cluster/random-rings.ts'

const MAX_NODES = 60
/** Smaller rings are not measured. */
const MIN_MEASURED_NODES = 9
const REPLICAS = 3

/** Returns the location, as `DC/RACK`, and the token count of the node that joins as number `i`. */
type Layout = (i: number) => readonly [location: string, tokens: number]

const cycleRacks =
  (...racks: readonly number[]): Layout =>
  (i) => [`dc1/r${at(racks, i % racks.length)}`, 16]

const LAYOUTS: Readonly<Record<string, Layout>> = {
  '1 rack': cycleRacks(1),
  '2 racks': cycleRacks(1, 2),
  '3 racks': cycleRacks(1, 2, 3),
  '3 racks of sizes 3:2:1': cycleRacks(1, 2, 3, 1, 2, 1),
  '2 datacenters of 3 racks': (i) => [`dc${1 + (i % 2)}/r${(i >> 1) % 3}`, 16],
  'weights 0.5, 1 and 2': (i) => ['dc1/r1', at([16, 16, 16, 32, 8], i % 5)],
  '4 racks': cycleRacks(1, 2, 3, 4),
  '5 racks of sizes 3:3:2:1:1': cycleRacks(1, 2, 3, 4, 5, 1, 2, 3, 1, 2),
  '10 racks': cycleRacks(1, 2, 3, 4, 5, 6, 7, 8, 9, 10),
  'a rack per node': (i) => [`dc1/r${i}`, 16],
}

interface Step {
  readonly isJoin: boolean
  /** After the change and any rebalancing; 1 if the ring is too small to be measured. */
  readonly imbalance: number
  readonly randomImbalance: number
  readonly moved: number
  /** The data that would move between two perfectly balanced rings. */
  readonly minimum: number
}

/** Returns the smallest ring that holds all replicas, and the nodes that join it later. */
function createRing(layout: Layout, seed: number) {
  const nodes = Array.from({ length: MAX_NODES }, (_, i) => {
    const [location, tokens] = layout(i)
    return createJoiningNode(`n${i + 1}@${location}`, tokens, MAX_FEATURE_LEVEL)
  })
  const dcs = [...new Set(nodes.map(({ dc }) => dc))]
  const replication = networkTopologyStrategy(Object.fromEntries(dcs.map((dc) => [dc, REPLICAS])))
  const founders = nodes.slice(0, REPLICAS * dcs.length)
  const first = createFirstRecord(founders, seed)
  const initialRing = completeChange(first, { kind: 'create', name: 'shop', replication })
  return { initialRing, replication, founders, joiners: nodes.slice(founders.length) }
}

/** Yields the imbalance after each join of a ring that is never rebalanced. */
function* growByJoins(layout: Layout, seed: number): Generator<number> {
  const { initialRing, replication, joiners } = createRing(layout, seed)
  let ring = initialRing
  for (const who of joiners) {
    ring = completeChange(ring, { kind: 'join', who })
    if (ring.record.members.length < MIN_MEASURED_NODES) continue
    yield findHighest(measureImbalances(getPlacement(getTokenRing(ring.record), replication)))
  }
}

function* sweep(layout: Layout, seed: number): Generator<Step> {
  const { initialRing, replication, founders, joiners } = createRing(layout, seed)
  const addRandomly = (to: Ring, node: JoiningNode): Ring => {
    const tokens = randomTokens(to, node.tokens, `${seed} ${node.name}`)
    return to.with({ ...toRingMember(createJoiningMember(node)), tokens })
  }
  let randomRing = founders.reduce(addRandomly, Ring.of([]))
  let ring = initialRing

  const place = (): Placement => getPlacement(getTokenRing(ring.record), replication)
  const apply = (change: RingChange): number => {
    const before = place()
    ring = completeChange(ring, change)
    return totalTransferFraction(computeTransfers(before, place()))
  }
  const step = (change: RingChange): Step => {
    const before = findIdealShares(place())
    let moved = apply(change)
    while (isWorthRebalancing(ring.record)) moved += apply(getAutoRebalanceChange(ring.record))
    const after = findIdealShares(place())
    const measure = (placement: Placement): number =>
      after.size < MIN_MEASURED_NODES ? 1 : findHighest(measureImbalances(placement, after))
    return {
      isJoin: change.kind === 'join',
      imbalance: measure(place()),
      randomImbalance: measure(getPlacement(randomRing, replication)),
      moved,
      minimum: sum([...after].map(([id, share]) => Math.max(0, share - (before.get(id) ?? 0)))),
    }
  }

  for (const who of joiners) {
    randomRing = addRandomly(randomRing, who)
    yield step({ kind: 'join', who })
  }
  // The node that leaves is a random one of the same kind as the one that joined at this size.
  const random = Random.from(seed).fork('leave')
  const hasRackPerNode = new Set(joiners.map(({ rack }) => rack)).size === joiners.length
  for (const { dc, rack, tokens } of joiners.reverse()) {
    const alike = ring.record.members.filter(
      (it) => it.dc === dc && it.tokens.length === tokens && (hasRackPerNode || it.rack === rack),
    )
    const { hostId } = random.pick(alike)
    randomRing = randomRing.without(hostId)
    yield step({ kind: 'leave', hostId, force: true })
  }
}

function summarize(layout: string, steps: readonly Step[], joinsAlone: readonly number[]) {
  const joins = steps.filter(({ isJoin }) => isJoin)
  const leaves = steps.filter(({ isJoin }) => !isJoin)
  const round = (value: number): number => Number(value.toFixed(3))
  return {
    layout,
    joinsAlone: round(Math.max(...joinsAlone)),
    growing: round(Math.max(...joins.map(({ imbalance }) => imbalance))),
    shrinking: round(Math.max(...leaves.map(({ imbalance }) => imbalance))),
    moved: round(sum(leaves.map(({ moved }) => moved)) / sum(leaves.map(({ minimum }) => minimum))),
    random: round(Math.max(...steps.map(({ randomImbalance }) => randomImbalance))),
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

setSha256Implementation((bytes) => createHash('sha256').update(bytes).digest())
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { seeds: { type: 'string', default: '5' }, json: { type: 'boolean', default: false } },
})
const seeds = Array.from({ length: Number(values.seeds) }, (_, i) => i + 1)
const selected = Object.entries(LAYOUTS).filter(
  ([name]) => positionals.length === 0 || positionals.includes(name),
)
const layouts = selected.map(([name, layout]) =>
  summarize(
    name,
    seeds.flatMap((seed) => [...sweep(layout, seed)]),
    seeds.flatMap((seed) => [...growByJoins(layout, seed)]),
  ),
)
if (values.json) console.log(JSON.stringify({ layouts }))
else console.table(layouts)
