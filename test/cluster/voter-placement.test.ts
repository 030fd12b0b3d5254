/** Checks the placement of voters for every small topology, and as the planner applies it. */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import { encodeRecord } from '../../src/cluster/record/record-codec.ts'
import * as fc from 'fast-check'
import { previewChange } from '../../src/cluster/changes/preview/preview.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { EMPTY_PLANNER_INPUTS, withDownMembers } from '../../src/cluster/plan/plan.ts'
import { placeVoters } from '../../src/cluster/plan/voter-placement.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { getRingVoters, majority, type RecordMember } from '../../src/cluster/record/record.ts'
import {
  applyChanges,
  createAllAcks,
  createJoiningNode,
  hostIdFor,
  planChanges,
  planOutcome,
} from './fixture.ts'
import { createJoiningMember } from '../../src/cluster/plan/membership.ts'

/** Returns node specs such as `n4@dc2/rack1`, with `sizes[i]` nodes in datacenter i + 1. */
function listNodeSpecs(sizes: readonly number[], racks = 1): string[] {
  return sizes
    .flatMap((size, dc) =>
      Array.from({ length: size }, (_, i) => `dc${dc + 1}/rack${(i % racks) + 1}`),
    )
    .map((location, i) => `n${i + 1}@${location}`)
}

function createMembers(sizes: readonly number[], racks: number): RecordMember[] {
  return listNodeSpecs(sizes, racks).map((spec) => ({
    ...createJoiningMember(createJoiningNode(spec)),
    weight: 1000,
    state: 'normal',
    tokens: [],
  }))
}

/** Returns the number of voters in each datacenter that has any, largest first. */
function countByDatacenter(members: readonly RecordMember[], voters: readonly string[]): number[] {
  const dcs = members.filter(({ hostId }) => voters.includes(hostId)).map(({ dc }) => dc)
  return [...new Set(dcs)]
    .map((dc) => dcs.filter((each) => each === dc).length)
    .sort((a, b) => b - a)
}

function survivesAnyDatacenter([largest = 0, ...others]: readonly number[]): boolean {
  const remaining = others.reduce((sum, count) => sum + count, 0)
  return remaining >= majority(largest + remaining)
}

describe('placeVoters', () => {
  const placements = fc
    .record({
      sizes: fc.array(fc.integer({ min: 1, max: 7 }), { minLength: 1, maxLength: 4 }),
      racks: fc.integer({ min: 1, max: 3 }),
    })
    .chain(({ sizes, racks }) => {
      const candidates = createMembers(sizes, racks)
      const hostIds = candidates.map(({ hostId }) => hostId)
      return fc.record({
        candidates: fc.constant(candidates),
        incumbents: fc.subarray(hostIds, { maxLength: Math.min(5, hostIds.length) }),
        down: fc.subarray(hostIds, { maxLength: hostIds.length - 1 }),
        maxVoters: fc.constantFrom(5, 9),
        seed: fc.nat().map((value) => value.toString(16)),
      })
    })

  test('with three or more datacenters that are up, the loss of any one leaves a majority', async () => {
    await fc.assert(
      fc.property(placements, (request) => {
        fc.pre(new Set(request.candidates.map(({ dc }) => dc)).size >= 3)
        const voters = placeVoters({ ...request, isDown: () => false })
        expect(survivesAnyDatacenter(countByDatacenter(request.candidates, voters))).toBe(true)
      }),
    )
  })

  test('a new set of voters has a live majority, and adds no member that is down', async () => {
    await fc.assert(
      fc.property(placements, ({ down, ...request }) => {
        const voters = placeVoters({ ...request, isDown: (hostId) => down.includes(hostId) })
        fc.pre(voters !== request.incumbents)
        const live = voters.filter((hostId) => !down.includes(hostId))
        expect(live.length).toBeGreaterThanOrEqual(majority(voters.length))
        expect([...live, ...request.incumbents]).toEqual(expect.arrayContaining([...voters]))
      }),
    )
  })

  test('voters that were placed with all members up stay, whichever members go down', async () => {
    await fc.assert(
      fc.property(placements, ({ down, ...request }) => {
        const incumbents = placeVoters({ ...request, isDown: () => false })
        const isDown = (hostId: string): boolean => down.includes(hostId)
        expect(placeVoters({ ...request, incumbents, isDown, seed: 'f00d' })).toBe(incumbents)
      }),
    )
  })

  test('voters within a datacenter are spread over its racks', () => {
    const candidates = createMembers([9, 9], 3)
    const voters = placeVoters({
      candidates,
      incumbents: [],
      maxVoters: 5,
      isDown: () => false,
      seed: '',
    })
    const racks = candidates
      .filter(({ hostId }) => voters.includes(hostId))
      .map(({ dc, rack }) => dc + rack)
    expect(new Set(racks).size).toBe(5)
  })
})

describe('the planner', () => {
  const createNode = (spec: string) => createJoiningNode(spec, 1)

  /** Commits records until nothing is left to do, while the members in `down` are down. */
  function planToCompletion(ring: EncodedRecord, down: readonly string[] = []): EncodedRecord {
    const acks = withDownMembers(createAllAcks(ring), ring.record, (hostId) =>
      down.includes(hostId),
    )
    if (planChanges(ring, [], acks).kind === 'nothing') return ring
    return planToCompletion(applyChanges(ring, [], acks), down)
  }

  function join(ring: EncodedRecord, spec: string, down: readonly string[] = []): EncodedRecord {
    const inputs = withDownMembers(EMPTY_PLANNER_INPUTS, ring.record, (hostId) =>
      down.includes(hostId),
    )
    return planToCompletion(
      applyChanges(ring, [{ kind: 'join', who: createNode(spec) }], inputs),
      down,
    )
  }

  function countVoters({ record }: EncodedRecord) {
    const ringVoters = getRingVoters(record).map(({ hostId }) => hostId)
    return {
      ring: countByDatacenter(record.members, ringVoters),
      locks: countByDatacenter(record.members, record.locks?.voters ?? []),
    }
  }

  test.each([
    { sizes: [3, 2, 2], ring: [3, 2, 2], locks: [2, 2, 1] },
    { sizes: [3, 3, 1], ring: [3, 3, 1], locks: [2, 2, 1] },
    { sizes: [4, 3, 1], ring: [3, 3, 1], locks: [2, 2, 1] },
    { sizes: [5, 1, 1], ring: [1, 1, 1], locks: [1, 1, 1] },
    { sizes: [6, 3], ring: [6, 3], locks: [3, 2] },
    { sizes: [51, 3, 3], ring: [3, 3, 3], locks: [2, 2, 1] },
  ])(
    'moves the voters as datacenters of $sizes members are added in turn',
    ({ sizes, ...voters }) => {
      const specs = listNodeSpecs(sizes)
      const bootstrapped = createFirstRecord(specs.slice(0, sizes[0]).map(createNode), 0)
      const grown = specs.slice(sizes[0]).reduce((ring, spec) => join(ring, spec), bootstrapped)
      expect(countVoters(grown)).toEqual(voters)
      expect(countVoters(createFirstRecord(specs.map(createNode), 0))).toEqual(voters)
    },
  )

  test.each([
    { large: 3, small: 2 },
    { large: 4, small: 3 },
    { large: 12, small: 3 },
    { large: 60, small: 5 },
  ])('$large members in one rack outvote $small in several racks', ({ large, small }) => {
    // The names change the record's digest, which breaks ties.
    for (let offset = 1; offset <= 10; offset++) {
      const nodes = Array.from({ length: large + small }, (_, i) =>
        createJoiningNode(`n${offset + i}@${i < large ? 'main/r' : `standby/r${i}`}`, 1),
      )
      const { record } = createFirstRecord(nodes, 0)
      const lockVoters = nodes.filter(({ hostId }) => record.locks?.voters.includes(hostId))
      for (const voters of [getRingVoters(record), lockVoters])
        expect(voters.filter(({ dc }) => dc === 'main').length).toBeGreaterThan(voters.length / 2)
    }
  })

  test('a dead voter without a successor is dropped from a large committee', () => {
    const ring = createFirstRecord(listNodeSpecs([56, 2, 2]).map(createNode), 0)
    const change = { kind: 'replaceVoters', hostIds: [hostIdFor('n57')] } as const
    expect(planOutcome(ring, change).kind).toBe('done')
  })

  test('chooses a committee from the members that are up, and moves it when the rest return', () => {
    const specs = listNodeSpecs([26, 24], 6)
    const secondDatacenter = specs.slice(26).map((spec) => createNode(spec).hostId)
    const bootstrapped = createFirstRecord(specs.map(createNode), 0)
    const grown = join(bootstrapped, 'n51@dc1/rack1', secondDatacenter)
    expect(countVoters(grown).ring).toEqual([9])
    expect(countVoters(planToCompletion(grown)).ring).toEqual([5, 4])
  })

  test('lets all members vote again once the third datacenter has left', () => {
    const bootstrapped = createFirstRecord(listNodeSpecs([4, 1, 1]).map(createNode), 0)
    const leave = { kind: 'leave', hostId: hostIdFor('n6'), force: false } as const
    const shrunk = planToCompletion(applyChanges(bootstrapped, [leave]))
    expect([countVoters(bootstrapped).ring, countVoters(shrunk).ring]).toEqual([
      [1, 1, 1],
      [4, 1],
    ])
  })

  test('the first change of a stored level 4 ring makes no member that is down a new voter', () => {
    const nodes = listNodeSpecs([5, 1, 1]).map((spec) => createJoiningNode(spec, 1, 4))
    const stored = { ...createFirstRecord(nodes, 0).record, committee: [] }
    const ready = assertDefined(encodeRecord(stored), 'a record')
    const report = {
      kind: 'understand',
      hostId: hostIdFor('n7'),
      features: MAX_FEATURE_LEVEL,
    } as const
    for (const { hostId: downInFirstDatacenter } of nodes.slice(0, 5)) {
      const down = [downInFirstDatacenter, hostIdFor('n6')]
      const result = previewChange(ready, report, hostIdFor('n7'), (id) => down.includes(id))
      if (result.kind !== 'done') throw new Error(`the change is not done: ${result.why}`)
      expect(result.record.committee.filter((hostId) => down.includes(hostId))).toEqual([])
    }
  })

  test('members of a lost datacenter can be removed one at a time if the committee has a quorum', () => {
    const founded = createFirstRecord(listNodeSpecs([5, 1, 1]).map(createNode), 0)
    const lost = ['n1', 'n2', 'n3', 'n4', 'n5'].map(hostIdFor)
    const outcomes = lost.map((hostId) => {
      const removal = { kind: 'remove', hostIds: [hostId], loseData: false } as const
      return previewChange(founded, removal, hostIdFor('n7'), (id) => lost.includes(id)).kind
    })
    expect(outcomes).toEqual(lost.map(() => 'done'))
  })

  test('a member may leave while the committee has shrunk to one voter', () => {
    const founded = createFirstRecord(listNodeSpecs([5, 1, 1]).map(createNode), 0)
    const record = { ...founded.record, committee: [hostIdFor('n7')] }
    const leave = { kind: 'leave', hostId: hostIdFor('n6'), force: false } as const
    expect(planOutcome({ ...founded, record }, leave).kind).toBe('done')
  })
})
