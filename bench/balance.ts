/**
 * Measures how even `autoRebalance` keeps a ring over its life, and how much data moves, with the
 * default settings and with those of docs/balance.md. The voters' planner makes every change, and an
 * independent checker measures the balance.
 *
 *   node bench/balance.ts
 */
import { createHash } from 'node:crypto'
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
import { getTokenRing } from '../src/cluster/plan/layout.ts'
import { setSha256Implementation } from '../src/cluster/record/digest.ts'
import { MAX_FEATURE_LEVEL } from '../src/cluster/record/features.ts'
import type { EncodedRecord } from '../src/cluster/record/record-codec.ts'
import type { RecordMember } from '../src/cluster/record/record.ts'
import { getPlacement, type Placement } from '../src/ring/placement.ts'
import { networkTopologyStrategy } from '../src/ring/replication.ts'
import { computeTransfers, totalTransferFraction } from '../src/ring/transfer.ts'
import { createJoiningNode } from '../test/cluster/fixture.ts'
import { completeChange } from '../test/cluster/random-rings.ts'
import { printRecord } from './publish/records.ts'
import { median } from './statistics.ts'

const SEEDS = [1, 2, 3, 4, 5]
const RACK_COUNTS = [1, 3]
/** The token counts from which a new node's is drawn: equal weights, or the weights 1, 2 and 4. */
const TOKEN_CHOICES = [[16], [16, 32, 64]]
const REPLICATION = networkTopologyStrategy({ dc1: 3 })
const SETTINGS = {
  default: {},
  tight: { rebalanceTarget: '1.01', rebalanceAbove: '1.02', rebalanceGain: '0.01' },
}

interface Life {
  readonly seed: number
  readonly racks: number
  readonly tokenChoices: readonly number[]
}

/** One change, with the automatic passes that follow it. */
interface Step {
  readonly imbalance: number
  readonly passes: number
  readonly moved: number
  /** The data that would move between two perfectly balanced rings. */
  readonly minimum: number
}

function place({ record }: EncodedRecord): Placement {
  return getPlacement(getTokenRing(record), REPLICATION)
}

function runLife({ seed, racks, tokenChoices }: Life, settings: Record<string, string>): Step[] {
  const random = Random.from(seed)
  const rackNames = Array.from({ length: racks }, (_, i) => `r${i}`)
  let nodeCount = 0
  const createNode = (rack: string, tokens = random.pick(tokenChoices)): JoiningNode =>
    createJoiningNode(`n${++nodeCount}@dc1/${rack}`, tokens, MAX_FEATURE_LEVEL)

  const founders = [0, 1, 2].map((i) => createNode(at(rackNames, i % racks), 16))
  let ring = createFirstRecord(founders, seed)
  ring = completeChange(ring, { kind: 'create', name: 'shop', replication: REPLICATION })
  for (const [name, value] of Object.entries(settings))
    ring = completeChange(ring, { kind: 'configure', name, value })

  const steps: Step[] = []
  const apply = (change: RingChange): number => {
    const before = place(ring)
    ring = completeChange(ring, change)
    return totalTransferFraction(computeTransfers(before, place(ring)))
  }
  const step = (change: RingChange): void => {
    const before = findIdealShares(place(ring))
    let moved = apply(change)
    let passes = 0
    for (; isWorthRebalancing(ring.record); passes++)
      moved += apply(getAutoRebalanceChange(ring.record))
    const after = findIdealShares(place(ring))
    const minimum = sum([...after].map(([id, share]) => Math.max(0, share - (before.get(id) ?? 0))))
    steps.push({
      imbalance: findHighest(measureImbalances(place(ring), after)),
      passes,
      moved,
      minimum,
    })
  }
  const listRack = (rack: string): RecordMember[] =>
    ring.record.members.filter((member) => member.rack === rack)
  const sortRacks = (): string[] =>
    rackNames.toSorted((a, b) => listRack(a).length - listRack(b).length)
  const join = (): void => step({ kind: 'join', who: createNode(at(sortRacks(), 0)) })

  while (ring.record.members.length < 30) join()
  for (let i = 0; i < 10; i++) {
    const { hostId, rack } = random.pick(ring.record.members)
    step({ kind: 'leave', hostId, force: false, to: createNode(rack) })
  }
  for (let i = 0; i < 10; i++) {
    step({ kind: 'remove', hostIds: [random.pick(ring.record.members).hostId], loseData: false })
    join()
  }
  while (ring.record.members.length > 6) {
    const { hostId } = random.pick(listRack(at(sortRacks(), racks - 1)))
    step({ kind: 'leave', hostId, force: false })
  }
  return steps
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

setSha256Implementation((bytes) => createHash('sha256').update(bytes).digest())
const lives = RACK_COUNTS.flatMap((racks) =>
  TOKEN_CHOICES.flatMap((tokenChoices) => SEEDS.map((seed) => ({ seed, racks, tokenChoices }))),
)
for (const settings of ['default', 'tight'] as const) {
  const steps = lives.flatMap((life) => runLife(life, SETTINGS[settings]))
  const imbalances = steps.map(({ imbalance }) => imbalance)
  printRecord('balance', {
    settings,
    changes: steps.length,
    medianImbalance: median(imbalances),
    worstImbalance: Math.max(...imbalances),
    movedRatio: sum(steps.map(({ moved }) => moved)) / sum(steps.map(({ minimum }) => minimum)),
    passes: sum(steps.map(({ passes }) => passes)),
  })
}
