/** Checks the setting `rebalanceTarget` on random rings, against an independent measure of balance. */
import { expect, test } from '@jest/globals'
import { findHighest, measureImbalances } from '../../simulations/swarm/ring/checkers/imbalance.ts'
import { judgeBalance } from '../../simulations/swarm/ring/checkers/ring-balance.ts'
import { at } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import {
  createAutoRebalanceRequest,
  isWorthRebalancing,
} from '../../src/cluster/changes/rules/auto-rebalance.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { getAllocationReplication, getTokenRing } from '../../src/cluster/plan/layout.ts'
import { predictRebalance } from '../../src/cluster/plan/rebalancing.ts'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { checkRingBalance } from '../../src/features/doctor/core/ring-balance.ts'
import { getPlacement } from '../../src/ring/placement.ts'
import { listReplicationFactors } from '../../src/ring/replication.ts'
import { sample } from '../harness/soak.ts'
import { createJoiningNode, hostIdFor, planOutcome, withKeyspace } from './fixture.ts'
import { completeChange, drawRing, listOwners } from './random-rings.ts'

type Settings = Readonly<Record<string, string>>

const SEEDS = Array.from({ length: sample(300, 12) }, (_, i) => i + 1)
const MANUAL_REBALANCE = { kind: 'rebalance', bar: 1050 } as const
/** The settings of docs/balance.md. */
const TIGHT = { rebalanceTarget: '1.01', rebalanceAbove: '1.02', rebalanceGain: '0.01' }
const TIGHTEST = { rebalanceTarget: '1.01', rebalanceAbove: '1.01', rebalanceGain: '0' }
const MAX_PASSES = 20

function configure(ring: EncodedRecord, settings: Settings): EncodedRecord {
  return Object.entries(settings).reduce(
    (before, [name, value]) => completeChange(before, { kind: 'configure', name, value }),
    ring,
  )
}

function measure({ record }: EncodedRecord): number {
  const placement = getPlacement(getTokenRing(record), getAllocationReplication(record, []))
  return findHighest(measureImbalances(placement))
}

/** Runs the automatic passes until the rule requests no more. */
function settle(start: EncodedRecord): EncodedRecord {
  let ring = start
  for (let pass = 0; isWorthRebalancing(ring.record); pass++) {
    expect(pass).toBeLessThan(MAX_PASSES)
    ring = completeChange(ring, createAutoRebalanceRequest(ring).change)
  }
  return ring
}

/** Six nodes, of which one has left. */
function createUnevenRing(): EncodedRecord {
  const nodes = [1, 2, 3, 4, 5, 6].map((number) => createJoiningNode(`n${number}`, 4))
  const leave = { kind: 'leave', hostId: hostIdFor('n2'), force: true } as const
  return completeChange(withKeyspace(createFirstRecord(nodes, 0), 1), leave)
}

test('with default settings, an automatic pass has the target of a manual one', () => {
  expect(createAutoRebalanceRequest(createUnevenRing()).change).toEqual(MANUAL_REBALANCE)
})

test.each(SEEDS)("with the manual's settings, the ring of seed %i settles within 2 %%", (seed) => {
  const ring = settle(configure(drawRing(Random.from(seed)), TIGHT))
  expect(judgeBalance(ring.record)).not.toBe('due')
  // With fewer tokens or more replicas, the order of the racks can put the fair shares out of reach.
  const factors = listReplicationFactors(getAllocationReplication(ring.record, []))
  if (
    listOwners(ring).every(({ tokens }) => tokens.length >= 16) &&
    factors.every(([, { all }]) => all <= 3)
  )
    expect(measure(ring)).toBeLessThan(1.0201)
})

// The passes of seed 197 end a rounding error above their target.
test.each([...new Set([...SEEDS, 197])])(
  'with the lowest valid settings, the ring of seed %i stops moving data',
  (seed) => {
    const ring = settle(configure(drawRing(Random.from(seed)), TIGHTEST))
    expect(judgeBalance(ring.record)).not.toBe('due')
  },
)

test.each(SEEDS)("the doctor's advice ends its finding at a low threshold, seed %i", (seed) => {
  let ring = configure(drawRing(Random.from(seed)), { ...TIGHT, autoRebalance: 'false' })
  for (let pass = 0; checkRingBalance(ring.record, new Map()).length > 0; pass++) {
    expect(pass).toBeLessThan(MAX_PASSES)
    expect(planOutcome(ring, MANUAL_REBALANCE).reason?.code).toBe('rebalance.started')
    ring = completeChange(ring, MANUAL_REBALANCE)
  }
})

test('the doctor reports a pass that lacks disk space, although only the lower target calls for it', () => {
  const { record } = configure(completeChange(createUnevenRing(), MANUAL_REBALANCE), TIGHT)
  const listCodes = (streamingSpace: number): string[] => {
    const loads = record.members.map(
      ({ hostId }) => [hostId, { bytes: 1e9, streamingSpace }] as const,
    )
    return checkRingBalance(record, new Map(loads)).map(({ code }) => code)
  }
  expect([listCodes(1e12), listCodes(0)]).toEqual([[], ['policy.waits']])
})

test('a ring within a high rebalanceTarget is neither rebalanced nor reported', () => {
  const uneven = createUnevenRing()
  const { record } = configure(uneven, { rebalanceTarget: '2' })
  expect([uneven.record, record].map(isWorthRebalancing)).toEqual([true, false])
  expect(checkRingBalance(record, new Map())).toEqual([])
})

test('rebalanceTarget changes neither a predicted rebalance nor a change of weight', () => {
  const ring = createUnevenRing()
  const reweight = {
    kind: 'reweight',
    hostId: hostIdFor('n1'),
    weight: at(listOwners(ring), 0).weight / 2,
  } as const
  const plan = (each: EncodedRecord) => [
    predictRebalance(each.record).claims(),
    listOwners(completeChange(each, reweight)),
  ]
  expect(plan(configure(ring, TIGHT))).toEqual(plan(ring))
})
