/**
 * Checks the invariants of `lock-voter-invariants.ts` on random changes, during which members go down
 * and return, are repaired or removed, and report stale disks.
 */
import { expect, test } from '@jest/globals'
import { assertDefined, at } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import {
  createChangeRequest,
  NO_AUTHOR,
  type ChangeRequest,
  type RingChange,
} from '../../src/cluster/change-request.ts'
import { cannotCompleteWithout } from '../../src/cluster/plan/barriers.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { findBrokenLockInvariants } from '../../src/cluster/plan/lock-voter-invariants.ts'
import {
  getLockHandoverId,
  getStaleLockVoterAckId,
} from '../../src/cluster/plan/lock-voter-reports.ts'
import { LOCK_VOTERS_STAMP } from '../../src/cluster/plan/lock-voters.ts'
import { computePlan, indexAcks, withDownMembers } from '../../src/cluster/plan/plan.ts'
import { listMoveParts } from '../../src/cluster/record/batch.ts'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { readReasons } from '../../src/cluster/record/record-reasons.ts'
import { findRingMember, getRingVoters, type RingRecord } from '../../src/cluster/record/record.ts'
import type { HostId } from '../../src/gossip/identity.ts'
import {
  createAllAcks,
  createJoiningNode,
  finishMoves,
  hostIdFor,
  planChanges,
  withKeyspace,
} from './fixture.ts'

const SEEDS = 300
const STEPS = 14

type Down = ReadonlySet<HostId>

function isMajority(group: readonly HostId[], counts: (hostId: HostId) => boolean): boolean {
  return 2 * group.filter(counts).length > group.length
}

/** Whether an exchange has advanced although its named successor is down. */
function advancesWithoutSuccessor(parent: RingRecord, record: RingRecord, down: Down): boolean {
  return listMoveParts(parent).some(({ id, kind, by, stage }) => {
    if (kind !== 'leave' || !down.has(by)) return false
    const now = listMoveParts(record).find((part) => part.id === id)?.stage
    const hasJoined = findRingMember(record, by)?.state === 'normal'
    return hasJoined || (now === 'read-new' && stage !== 'read-new')
  })
}

/** Draws a ring, and decommissions with named successors, with joins, or alone. */
function drawChanges(random: Random) {
  const size = random.pick([1, 2, 3, 3, 3, 4, 4, 5, 5, 6, 7])
  const datacenters = random.pick([1, 1, 2])
  const createNode = (number: number, i: number) =>
    createJoiningNode(`n${number}@dc${1 + (i % datacenters)}/r`, 2)
  const members = Array.from({ length: size }, (_, i) => createNode(i + 1, i))
  const procedure = random.pick(['successor', 'batch', 'batch', 'shrink'])
  const leavers = random.sample([...members.entries()], 1 + random.int(size))
  const changes = leavers.flatMap(([i, { hostId }]): RingChange[] => {
    const leave = { kind: 'leave', hostId, force: procedure === 'shrink' } as const
    const who = createNode(20 + i, i)
    if (procedure === 'successor') return [{ ...leave, to: who }]
    return procedure === 'batch' ? [leave, { kind: 'join', who }] : [leave]
  })
  return { ring: withKeyspace(createFirstRecord(members, 0), random.pick([1, 3])), changes }
}

/** Draws members that are down, which leave the ring voters their quorum. */
function drawDown(random: Random, record: RingRecord): Down {
  const down = new Set(record.members.flatMap(({ hostId }) => (random.int(4) === 0 ? hostId : [])))
  const voters = getRingVoters(record).map(({ hostId }) => hostId)
  return isMajority(voters, (hostId) => !down.has(hostId)) ? down : drawDown(random, record)
}

/** Draws what is requested beside the first changes. Only members that are down are removed. */
function drawRequests(random: Random, record: RingRecord, down: Down): ChangeRequest[] {
  const parts = listMoveParts(record)
  const dead = record.members.filter(({ hostId }) => down.has(hostId)).map(({ hostId }) => hostId)
  const deadVoters = dead.filter((hostId) => record.locks?.voters.includes(hostId))
  const changes: RingChange[] = []
  if (parts.length > 0 && random.int(8) === 0)
    changes.push({ kind: 'cancel', move: random.pick(parts).id })
  if (deadVoters.length > 0 && random.int(2) === 0)
    changes.push({ kind: 'replaceVoters', hostIds: deadVoters })
  if (dead.length > 0 && random.int(12) === 0)
    changes.push({ kind: 'remove', hostIds: dead, loseData: true })
  if (random.int(12) === 0) changes.push({ kind: 'raiseFloor', time: record.epoch })
  // The timestamp marks a `replaceVoters` request as one for the lock voters.
  return changes.map((it) => createChangeRequest(NO_AUTHOR, record.epoch, LOCK_VOTERS_STAMP, it))
}

/** Draws acknowledgements, among them those of slow lock voters and reports of stale disks. */
function drawAcks(random: Random, ring: EncodedRecord, down: Down) {
  const { record } = ring
  const all = createAllAcks(ring)
  // A node may have streamed before it went down. It cannot have fetched the registers.
  const streamed = all.streamed.filter(
    ([id, hostId]) => id !== getLockHandoverId(record) || !down.has(hostId),
  )
  const staleId = assertDefined(getStaleLockVoterAckId(record), 'lock voters')
  const hasStaleDisks = random.int(16) === 0
  const stale = record.members.filter(() => hasStaleDisks && random.int(2) === 0)
  const reports = stale.map(({ hostId }) => [staleId, hostId] as const)
  const acks = { ...all, streamed: [...streamed, ...reports] }
  return withDownMembers(acks, record, (hostId) => down.has(hostId))
}

/** Returns the broken invariants, and the kinds of step and wait that the run has reached. */
function run(seed: number) {
  const random = Random.from(seed)
  const drawn = drawChanges(random)
  let { ring } = drawn
  const violations: string[] = []
  const reached = new Set<string>()
  for (let step = 0; step < STEPS; step++) {
    const { record } = ring
    const down = drawDown(random, record)
    const isDown = (hostId: HostId): boolean => down.has(hostId)
    const acks = drawAcks(random, ring, down)
    const plan =
      step === 0
        ? planChanges(ring, drawn.changes, acks)
        : computePlan(ring, { ...acks, requests: drawRequests(random, record, down) })
    for (const { id, reason, missing } of plan.blocked) {
      if (reason !== undefined) reached.add(reason.code)
      const move = record.moves.find((each) => each.id === id)
      if (move === undefined || reason?.code !== 'wait.nodes-down' || plan.kind === 'next') continue
      const endsWithout = (gone: Down): boolean =>
        cannotCompleteWithout(record, move, gone, indexAcks(acks), isDown)
      if (!missing.every((hostId) => isDown(hostId) && endsWithout(new Set([hostId]))))
        violations.push('removal')
    }
    if (plan.kind === 'nothing') continue
    violations.push(
      ...findBrokenLockInvariants(record, plan.record, { ...indexAcks(acks), isDown }),
    )
    if (advancesWithoutSuccessor(record, plan.record, down)) violations.push('live successor')
    for (const { request, decision } of plan.decided)
      if (decision.kind === 'done') reached.add(request.change.kind)
    for (const { reason } of readReasons(plan.record))
      if (reason?.code === 'lock-voters.reset') reached.add(`reset: ${reason.cause}`)
    ring = assertDefined(encodeRecord(plan.record), 'a record that fits')
  }
  // This throws unless every wait ends once all members are up.
  finishMoves(ring)
  return { violations, reached }
}

test('the lock voters keep their invariants, and removing an awaited node ends a movement', () => {
  const results = Array.from({ length: SEEDS }, (_, seed) => ({ seed, ...run(seed) }))
  expect(results.filter(({ violations }) => violations.length > 0)).toEqual([])
  const situations = [
    ...['replaceVoters', 'remove', 'raiseFloor', 'reset: removed', 'reset: stale-disks'],
    ...['wait.nodes-down', 'wait.no-voter-candidates'],
  ]
  const isRare = (name: string): boolean =>
    results.filter(({ reached }) => reached.has(name)).length < SEEDS / 100
  expect(situations.filter(isRare)).toEqual([])
})

test('a batch that waits for a lock voter names only that node', () => {
  const members = ['n1', 'n2', 'n3'].map((name) => createJoiningNode(name, 2))
  let ring = withKeyspace(createFirstRecord(members, 0))
  const batch = [2, 3].flatMap((i): RingChange[] => [
    { kind: 'leave', hostId: at(members, i - 1).hostId, force: false },
    { kind: 'join', who: createJoiningNode(`n${i + 10}`, 2) },
  ])
  const plan = (changes: readonly RingChange[]) =>
    planChanges(
      ring,
      changes,
      withDownMembers(createAllAcks(ring), ring.record, (id) => id === hostIdFor('n1')),
    )
  for (const changes of [batch, []]) {
    const next = plan(changes)
    if (next.kind === 'next') ring = assertDefined(encodeRecord(next.record), 'a record')
  }
  expect(plan([])).toMatchObject({
    kind: 'nothing',
    blocked: [{ reason: { code: 'wait.nodes-down', nodes: ['n1'] } }],
  })
})
