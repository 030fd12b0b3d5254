/** Checks the planner and the doctor against an independent measure of balance, on random rings. */
import { beforeAll, describe, expect, test } from '@jest/globals'
import {
  countOwnership,
  findHighest,
  findIdealShares,
  measureImbalances,
} from '../../simulations/swarm/ring/checkers/imbalance.ts'
import { judgeBalance } from '../../simulations/swarm/ring/checkers/ring-balance.ts'
import { at } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import { isWorthRebalancing } from '../../src/cluster/changes/rules/auto-rebalance.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { getAllocationReplication, getTokenRing } from '../../src/cluster/plan/layout.ts'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { checkRingBalance } from '../../src/features/doctor/core/ring-balance.ts'
import { getFairShares, getImbalance } from '../../src/ring/imbalance.ts'
import { getPlacement, type Placement } from '../../src/ring/placement.ts'
import { sample } from '../harness/soak.ts'
import { createJoiningNode, hostIdFor, planOutcome, withKeyspace } from './fixture.ts'
import { completeChange, drawRing, listOwners } from './random-rings.ts'

const SEEDS = Array.from({ length: sample(1000, 50) }, (_, i) => i + 1)
const REBALANCE = { kind: 'rebalance', bar: 1050 } as const
const MAX_PASSES = 10

function place({ record }: EncodedRecord): Placement {
  return getPlacement(getTokenRing(record), getAllocationReplication(record, []))
}

function measure(ring: EncodedRecord): number {
  return findHighest(measureImbalances(place(ring)))
}

/** With fewer tokens, the order of the racks around the ring can put the fair shares out of reach. */
function hasEnoughTokens(ring: EncodedRecord): boolean {
  return listOwners(ring).every(({ tokens }) => tokens.length >= 8)
}

describe.each(SEEDS)('in the random ring of seed %i', (seed) => {
  const random = Random.from(seed)
  let drawn: EncodedRecord

  beforeAll(() => {
    drawn = drawRing(random)
  })

  test('autoRebalance evens out the shares', () => {
    let ring = drawn
    const placement = place(ring)
    const ideal = findIdealShares(placement)
    placement.ring.members.forEach(({ id }, i) => {
      expect(at(getFairShares(placement), i)).toBeCloseTo(ideal.get(id) ?? 0, 9)
    })
    expect(getImbalance(placement)).toBeCloseTo(measure(ring), 9)

    for (let pass = 0; pass < MAX_PASSES && isWorthRebalancing(ring.record); pass++)
      ring = completeChange(ring, REBALANCE)
    expect(judgeBalance(ring.record)).not.toBe('due')
    if (measure(ring) < 1.050001)
      expect(planOutcome(ring, REBALANCE).reason?.code).toBe('rebalance.within-target')
    if (hasEnoughTokens(ring)) expect(measure(ring)).toBeLessThanOrEqual(1.1)
  })

  test('a new weight takes effect in its own datacenter only', () => {
    const { hostId, dc, weight } = random.pick(listOwners(drawn))
    const newWeight = Math.round(weight * random.pick([0.5, 1.1, 1.5]))
    const change = { kind: 'reweight', hostId, weight: newWeight } as const
    const { kind, reason } = planOutcome(drawn, change)
    const after = completeChange(drawn, change)
    const isConcerned = (member: { dc: string }): boolean =>
      kind === 'done' && (member.dc === dc || place(drawn).replication.kind === 'simple')
    const listOthers = (ring: EncodedRecord) => listOwners(ring).filter((it) => !isConcerned(it))
    expect(listOthers(after)).toEqual(listOthers(drawn))
    if (reason?.code !== 'reweight.started') return
    const owned = countOwnership(place(after)).get(hostId) ?? 0
    const deviation = Math.abs(owned / (findIdealShares(place(after)).get(hostId) ?? 0) - 1)
    if (reason.isTargetMet) expect(deviation).toBeLessThan(0.1 + 1e-9)
    else expect(deviation).toBeGreaterThan(0.1 - 1e-9)
  })
})

test.each(SEEDS)("the doctor's steps even out the ring of seed %i", (seed) => {
  let ring = drawRing(Random.from(seed))
  ring = completeChange(ring, { kind: 'configure', name: 'autoRebalance', value: 'false' })
  for (let pass = 0; pass < MAX_PASSES; pass++) {
    const [finding] = checkRingBalance(ring.record, new Map())
    if (finding === undefined) break
    const before = measureImbalances(place(ring))
    expect(finding.steps).toMatchObject([{ argv: ['murmur', 'rebalance'] }])
    ring = completeChange(ring, REBALANCE)
    const after = measureImbalances(place(ring))
    expect([...before].some(([dc, ratio]) => (after.get(dc) ?? 1) < ratio)).toBe(true)
  }
  expect(checkRingBalance(ring.record, new Map())).toEqual([])
  if (hasEnoughTokens(ring)) expect(measure(ring)).toBeLessThanOrEqual(1.1)
})

test('the doctor reports an uneven ring that autoRebalance leaves alone for lack of disk space', () => {
  const nodes = [1, 2, 3, 4, 5, 6].map((number) => createJoiningNode(`n${number}`, 1))
  const leave = { kind: 'leave', hostId: hostIdFor('n2'), force: true } as const
  const { record } = completeChange(withKeyspace(createFirstRecord(nodes, 0), 1), leave)
  const listCodes = (streamingSpace: number): string[] => {
    const loads = record.members.map(
      ({ hostId }) => [hostId, { bytes: 1e9, streamingSpace }] as const,
    )
    return checkRingBalance(record, new Map(loads)).map(({ code }) => code)
  }
  expect([listCodes(1e12), listCodes(0)]).toEqual([[], ['policy.waits']])
})
