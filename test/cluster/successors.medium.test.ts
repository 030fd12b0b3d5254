/** Tests the planner's rules for named successors, and that an exchange weakens nothing. */
import { describe, expect, test } from '@jest/globals'
import { countOwnership, findIdealShares } from '../../simulations/swarm/ring/checkers/imbalance.ts'
import { assertDefined, at } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import type { RingChange } from '../../src/cluster/change-request.ts'
import { getAffectedReplicas } from '../../src/cluster/plan/affected-ranges.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { getTokenRing } from '../../src/cluster/plan/layout.ts'
import { EMPTY_PLANNER_INPUTS, withDownMembers } from '../../src/cluster/plan/plan.ts'
import { listMoveParts } from '../../src/cluster/record/batch.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { findRingMember, listNodeNames } from '../../src/cluster/record/record.ts'
import { getPlacement } from '../../src/ring/placement.ts'
import {
  applyChanges,
  createAllAcks,
  createJoiningNode,
  finishMoves,
  hostIdFor,
  listMemberStates,
  planChanges,
  planOutcome,
  withKeyspace,
} from './fixture.ts'

const THREE = ['n1', 'n2', 'n3']
const EIGHT = [...THREE, 'n4', 'n5', 'n6', 'n7', 'n8']

function createRing(specs: readonly string[], { tokens = 4, hasKeyspace = true } = {}) {
  const first = createFirstRecord(
    specs.map((spec) => createJoiningNode(spec, tokens)),
    0,
  )
  return hasKeyspace ? withKeyspace(first) : first
}

const leave = (name: string) => ({ kind: 'leave', hostId: hostIdFor(name), force: false }) as const
const join = (spec: string, tokens = 4) =>
  ({ kind: 'join', who: createJoiningNode(spec, tokens) }) as const
const pair = (name: string, spec: string, tokens = 4) => ({
  ...leave(name),
  to: join(spec, tokens).who,
})
const advance = (ring: EncodedRecord) => applyChanges(ring, [], createAllAcks(ring))
const findMember = ({ record }: EncodedRecord, name: string) =>
  findRingMember(record, hostIdFor(name))

function listLockVoters({ record }: EncodedRecord): string[] {
  return listNodeNames(record, record.locks?.voters ?? [])
}

function countJoiningVoters(ring: EncodedRecord): number {
  return listLockVoters(ring).filter((name) => findMember(ring, name)?.state === 'joining').length
}

/** What no step of an exchange may change. */
function describeLocks({ record }: EncodedRecord) {
  const { voters, before, resets } = assertDefined(record.locks ?? undefined, 'lock voters')
  const dcs = voters.map((hostId) => findRingMember(record, hostId)?.dc)
  const majorityIn = dcs.find((dc) => 2 * dcs.filter((each) => each === dc).length > dcs.length)
  const departed = [...voters, ...before].filter((hostId) => !findRingMember(record, hostId))
  return { count: voters.length, majorityIn, resets, departed }
}

/** Draws the members of up to three datacenters, and a successor in its rack for some or all. */
function drawExchange(random: Random) {
  const sizes = random.pick([
    [3],
    [4],
    [5],
    [7],
    [3, 3],
    [4, 3],
    [4, 4],
    [6, 5],
    [3, 1, 1],
    [3, 2, 2],
  ])
  const locations = sizes.flatMap((size, dc) => {
    const racks = random.pick([1, 3])
    return Array.from({ length: size }, (_, i) => `dc${dc + 1}/r${i % racks}`)
  })
  const hosts = locations.map((location, i) => ({ old: `n${i + 1}`, next: `n${99 - i}`, location }))
  return {
    specs: hosts.map(({ old, location }) => `${old}@${location}`),
    exchanged: random.sample(hosts, 1 + random.int(hosts.length)),
  }
}

describe('an exchange keeps the number of lock voters and the datacenter of their majority', () => {
  test('with named successors, which never split from their members', () => {
    for (let seed = 0; seed < 100; seed++) {
      const random = Random.from(seed)
      const { specs, exchanged } = drawExchange(random)
      const before = createRing(specs, { hasKeyspace: seed % 3 > 0 })
      const cancelled = new Set<string>()
      let ring = before
      let waiting = exchanged
      while (waiting.length + ring.record.moves.length > 0) {
        const parts = listMoveParts(ring.record)
        if (parts.length === 0)
          ring = applyChanges(
            ring,
            waiting.map((it) => pair(it.old, `${it.next}@${it.location}`)),
          )
        else if (random.int(4) > 0) ring = advance(ring)
        else {
          const { id, by } = random.pick(parts)
          ring = applyChanges(ring, [{ kind: 'cancel', move: id }])
          // Without data, the movement may complete in the same record.
          if (ring.record.settled.at(-1)?.outcome === 'done') cancelled.add(by)
        }
        const current = ring
        waiting = waiting.filter(({ next }) => !findMember(current, next))
        expect({ seed, ...describeLocks(ring) }).toEqual({ seed, ...describeLocks(before) })
        expect(2 * countJoiningVoters(ring)).toBeLessThan(describeLocks(ring).count)
        expect(ring.record.epoch).toBeLessThan(200)
      }
      for (const { old, next } of exchanged) {
        const [stays, goes] = cancelled.has(hostIdFor(next)) ? [old, next] : [next, old]
        expect(findMember(ring, stays)?.tokens).toEqual(findMember(before, old)?.tokens)
        expect(findMember(ring, goes)).toBeUndefined()
      }
    }
  })

  test('with joins and decommissions that wait together, if most lock voters stay', () => {
    for (let seed = 0; seed < 100; seed++) {
      const random = Random.from(seed)
      const { specs, exchanged } = drawExchange(random)
      const before = createRing(specs)
      const changes = exchanged
        .slice(0, specs.length - 1)
        .flatMap((it) => [leave(it.old), join(`${it.next}@${it.location}`)])
      let ring = applyChanges(before, changes)
      const cancel = { kind: 'cancel', move: ring.record.moves[0]?.id ?? '' } as const
      const voters = listLockVoters(before)
      const mostStay =
        2 * exchanged.filter(({ old }) => voters.includes(old)).length < voters.length
      const expected = mostStay ? describeLocks(before) : { resets: 0, departed: [] }
      for (let step = 0; step < 9; step++) {
        expect({ seed, ...describeLocks(ring) }).toMatchObject({ seed, ...expected })
        expect(2 * countJoiningVoters(ring)).toBeLessThan(describeLocks(ring).count)
        if (ring.record.moves.length > 0)
          ring = step === seed % 4 ? applyChanges(ring, [cancel]) : advance(ring)
      }
      expect(ring.record.moves).toEqual([])
    }
  })
})

describe('if joining nodes are down at the end of an exchange', () => {
  /** Every member has applied the record, but no lock state is transferred. */
  function createAcks(
    ring: EncodedRecord,
    down: readonly string[],
    streamed = EMPTY_PLANNER_INPUTS.streamed,
  ) {
    const acks = { ...createAllAcks(ring), streamed }
    return withDownMembers(acks, ring.record, (hostId) => down.map(hostIdFor).includes(hostId))
  }

  function cancelInHandover(changes: readonly RingChange[], members = THREE): EncodedRecord {
    const reading = advance(applyChanges(createRing(members), changes))
    return applyChanges(reading, [{ kind: 'cancel', move: at(reading.record.moves, 0).id }])
  }

  test('the old node keeps its lock vote until the node that joins in its place is back', () => {
    // A named successor that is down would hold up the exchange before this stage.
    const started = applyChanges(createRing(THREE), [leave('n3'), join('n4')])
    const reading = applyChanges(
      started,
      [],
      createAcks(started, ['n4'], createAllAcks(started).streamed),
    )
    expect(listLockVoters(reading)).toEqual(THREE)
    expect(planChanges(reading, [], createAcks(reading, ['n4']))).toMatchObject({
      kind: 'nothing',
      blocked: [{ missing: [hostIdFor('n4')] }],
    })
    expect(listLockVoters(finishMoves(reading))).toEqual(['n1', 'n2', 'n4'])
  })

  test('they stay a minority of the lock voters, in whichever order they return', () => {
    for (let seed = 0; seed < 60; seed++) {
      const random = Random.from(seed)
      const members = EIGHT.slice(0, 3 + (seed % 3))
      const leavers = random.sample(members, 2 + random.int(members.length - 2))
      const joiners = leavers.map((_, i) => `n${10 + seed + i}`)
      let ring = applyChanges(createRing(members), [
        ...leavers.map(leave),
        ...joiners.map((name) => join(name)),
      ])
      for (let step = 0; step < 12 && ring.record.moves.length > 0; step++) {
        const down = joiners.filter(() => random.int(3) === 0)
        const acks = createAcks(ring, down, createAllAcks(ring).streamed)
        if (planChanges(ring, [], acks).kind !== 'nothing') ring = applyChanges(ring, [], acks)
        const areMinority = 2 * countJoiningVoters(ring) < listLockVoters(ring).length
        expect({ seed, areMinority }).toEqual({ seed, areMinority: true })
      }
      expect(describeLocks(finishMoves(ring))).toMatchObject({ resets: 0, departed: [] })
    }
  })

  test('a rollback does not wait for a handover that has no quorum', () => {
    const back = cancelInHandover([pair('n3', 'n4')])
    const { record } = applyChanges(back, [], createAcks(back, ['n2', 'n4']))
    expect(record).toMatchObject({ moves: [], locks: { resets: 0 } })
  })

  test('a rollback resets the locks only once their dead sole voter is to be removed', () => {
    const back = cancelInHandover([pair('n1', 'n4')], ['n1'])
    const acks = createAcks(back, ['n4'])
    expect(planChanges(back, [], acks).kind).toBe('nothing')
    const removal = { kind: 'remove', hostIds: [hostIdFor('n4')], loseData: false } as const
    expect(applyChanges(back, [removal], acks).record).toMatchObject({
      moves: [],
      locks: { resets: 1 },
    })
  })
})

test.each([250, 500, 900, 1000, 2000])(
  'the successor of a node of weight %i/1000 gets its own fair share',
  (weight) => {
    const reweight = { kind: 'reweight', hostId: hostIdFor('n8'), weight } as const
    const before = finishMoves(applyChanges(createRing(EIGHT, { tokens: 16 }), [reweight]))
    for (const tokens of [8, 16, 32])
      for (const changes of [[pair('n8', 'n9', tokens)], [leave('n8'), join('n9', tokens)]]) {
        const started = applyChanges(before, changes)
        const { record } = finishMoves(started)
        const placement = getPlacement(getTokenRing(record), at(record.keyspaces, 0).replication)
        const [owned = 0, fair = 0] = [countOwnership, findIdealShares].map((find) =>
          find(placement).get(hostIdFor('n9')),
        )
        expect(Math.abs(owned / fair - 1)).toBeLessThan(0.1)
        if (tokens / 16 < weight / 1000) continue
        const { targets } = getAffectedReplicas(started.record, at(started.record.moves, 0))
        expect(targets).toEqual([hostIdFor('n9')])
      }
  },
)

test.each([
  ['exchange.wrong-datacenter', pair('n3', 'n4@dc2/c')],
  ['exchange.tie-breaker', pair('n3', 'n4@c', 0)],
  ['node.already-member', pair('n3', 'n2@b')],
  ['node.not-member', pair('n7', 'n4@c')],
  ['leave.too-few-racks', pair('n3', 'n4@a')],
  [
    'level.node-too-old',
    { ...leave('n3'), to: createJoiningNode('n4@c', 4, MAX_FEATURE_LEVEL - 1) },
  ],
])('a decommission with a successor is refused for %s', (code, change) => {
  expect(planOutcome(createRing(['n1@a', 'n2@b', 'n3@c']), change)).toMatchObject({
    kind: 'refused',
    reason: { code },
  })
})

test('a successor may be in a new rack, or with force in that of another member', () => {
  for (const change of [pair('n3', 'n4@d'), { ...pair('n3', 'n4@a'), force: true }]) {
    const { record } = finishMoves(applyChanges(createRing(['n1@a', 'n2@b', 'n3@c']), [change]))
    expect(listMemberStates(record)).toEqual(['n1', 'n2', 'n4'])
  }
})

test('two pairs share a movement unless they share a node or cross racks', () => {
  const countParts = (second: RingChange): number =>
    listMoveParts(applyChanges(createRing(EIGHT), [pair('n1', 'n11'), second]).record).length
  const others = [
    pair('n2', 'n12'),
    pair('n2', 'n11'),
    pair('n1', 'n12'),
    pair('n2', 'n12@b'),
    join('n12'),
  ]
  expect(others.map(countParts)).toEqual([2, 1, 1, 1, 1])
})

test('the removal of a dead node passes an exchange that waits', () => {
  const removal = { kind: 'remove', hostIds: [hostIdFor('n8')], loseData: false } as const
  expect(applyChanges(createRing(EIGHT), [pair('n1', 'n11'), removal]).record.moves).toMatchObject([
    { kind: 'remove' },
  ])
})

test('the last of all members that are exchanged in one batch waits for the joins', () => {
  const plan = planChanges(createRing(THREE), [
    ...['n4', 'n5', 'n6'].map((it) => join(it)),
    ...THREE.map(leave),
  ])
  expect(plan.blocked).toMatchObject([{ reason: { code: 'wait.running-join', node: 'n3' } }])
})

test('a decommission does not wait for a join that cannot make it possible', () => {
  const joining = applyChanges(createRing(['n1@a', 'n2@b', 'n3@c']), [join('n4@a')])
  expect(['n1', 'n3'].map((name) => planOutcome(joining, leave(name)).kind)).toEqual([
    'waits',
    'refused',
  ])
})
