/**
 * Checks the invariants of `lock-voter-invariants.ts` on random changes, during which members go down
 * and return. It uses none of the planner's predicates to judge a record.
 */
import { expect, test } from '@jest/globals'
import { assertDefined, at } from '../../src/base/assert.js'
import { Random } from '../../src/base/random.js'
import type { RingChange } from '../../src/cluster/change-request.js'
import { awaitsLockCandidate, cannotCompleteWithout } from '../../src/cluster/plan/barriers.js'
import { createFirstRecord } from '../../src/cluster/plan/first-record.js'
import { indexAcks, withDownMembers } from '../../src/cluster/plan/plan.js'
import { listMoveParts } from '../../src/cluster/record/batch.js'
import { FEATURE_LEVELS } from '../../src/cluster/record/features.js'
import { encodeRecord } from '../../src/cluster/record/record-codec.js'
import { findRingMember, getRingVoters, type RingRecord } from '../../src/cluster/record/record.js'
import type { HostId } from '../../src/gossip/identity.js'
import {
  createAllAcks,
  createJoiningNode,
  finishMoves,
  hostIdFor,
  planChanges,
  withKeyspace,
} from './fixture.js'

const LEVEL = FEATURE_LEVELS.liveLockMajority
const SEEDS = 300
const STEPS = 14

type Down = ReadonlySet<HostId>

function isMajority(group: readonly HostId[], counts: (hostId: HostId) => boolean): boolean {
  return 2 * group.filter(counts).length > group.length
}

/** Returns the names of the invariants that the step from `parent` to `record` breaks. */
function findViolations(parent: RingRecord, record: RingRecord, down: Down): string[] {
  const old = assertDefined(parent.locks ?? undefined, 'lock voters')
  const next = assertDefined(record.locks ?? undefined, 'lock voters')
  const getState = (hostId: HostId) => findRingMember(record, hostId)?.state
  const isUp = (hostId: HostId): boolean => getState(hostId) !== undefined && !down.has(hostId)
  const isRemoved = (hostId: HostId): boolean =>
    getState(hostId) === undefined ||
    record.moves.some(({ kind, nodes }) => kind === 'remove' && nodes.includes(hostId))
  const isReset = next.resets > old.resets
  const isHandover = !isReset && next.since !== old.since
  const hasEndedHandover = old.before.length === 0 || isMajority(old.voters, (id) => !down.has(id))
  const left = record.banned.filter(({ as, epoch }) => as === 'left' && epoch === record.epoch)
  const isNamed = old.voters.length === 1 && listMoveParts(record).some(({ by }) => by !== '')
  const wasJoining = (hostId: HostId): boolean =>
    findRingMember(parent, hostId)?.state === 'joining'
  const invariants = {
    count: [1, 3, 5].includes(new Set(next.voters).size),
    handover: isHandover
      ? next.before.join() === old.voters.join() && hasEndedHandover
      : isReset || next.voters.join() === old.voters.join(),
    reset:
      !isReset ||
      [old.voters, old.before].some(
        (it) => it.length > 0 && !isMajority(it, (id) => !isRemoved(id)),
      ),
    decommission: left.every(({ hostId }) => ![...next.voters, ...next.before].includes(hostId)),
    joiners: !isHandover || isNamed || !isMajority(next.voters, (id) => getState(id) === 'joining'),
    'live majority': !isHandover || isMajority(next.voters, isUp) || !isMajority(old.voters, isUp),
    'live successor': listMoveParts(parent).every(({ id, kind, by, stage }) => {
      if (kind !== 'leave' || !down.has(by) || !wasJoining(by)) return true
      const now = listMoveParts(record).find((part) => part.id === id)?.stage
      return getState(by) !== 'normal' && (now !== 'read-new' || stage === 'read-new')
    }),
  }
  return Object.entries(invariants).flatMap(([name, holds]) => (holds ? [] : name))
}

/** Draws a ring, and decommissions with named successors, with joins, or alone. */
function drawChanges(random: Random, level: number) {
  const size = random.pick([1, 2, 3, 3, 3, 4, 5, 6])
  const datacenters = random.pick([1, 1, 2])
  const createNode = (number: number, i: number) =>
    createJoiningNode(`n${number}@dc${1 + (i % datacenters)}/r`, 2, level)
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

/** Returns the broken invariants, and how many nodes the movements have waited for. */
function run(seed: number, level: number) {
  const random = Random.from(seed)
  const drawn = drawChanges(random, level)
  let { ring } = drawn
  const violations: string[] = []
  let awaited = 0
  for (let step = 0; step < STEPS; step++) {
    const { record } = ring
    const down = drawDown(random, record)
    const isDown = (hostId: HostId): boolean => down.has(hostId)
    const all = createAllAcks(ring)
    // A node may have streamed before it went down. It cannot have fetched the registers.
    const streamed = all.streamed.filter(([id, host]) => !id.startsWith('locks') || !isDown(host))
    const acks = withDownMembers({ ...all, streamed }, record, isDown)
    const parts = listMoveParts(record)
    const cancels = parts.length > 0 && random.int(8) === 0
    const cancel = cancels ? [{ kind: 'cancel', move: random.pick(parts).id } as const] : []
    const plan = planChanges(ring, step === 0 ? drawn.changes : cancel, acks)
    for (const { id, reason, missing } of plan.blocked) {
      const move = record.moves.find((each) => each.id === id)
      if (move === undefined || reason?.code !== 'wait.nodes-down' || plan.kind === 'next') continue
      awaited += missing.length
      const endsWithout = (gone: Down): boolean =>
        cannotCompleteWithout(record, move, gone, indexAcks(acks)) ||
        awaitsLockCandidate(record, move, gone, isDown)
      if (!missing.every((hostId) => isDown(hostId) && endsWithout(new Set([hostId]))))
        violations.push('removal')
    }
    if (plan.kind === 'nothing') continue
    violations.push(...findViolations(record, plan.record, down))
    ring = assertDefined(encodeRecord(plan.record), 'a record that fits')
  }
  // This throws unless every wait ends once all members are up.
  finishMoves(ring)
  return { violations, awaited }
}

function runSeeds(level: number) {
  return Array.from({ length: SEEDS }, (_, seed) => ({ seed, ...run(seed, level) }))
}

test('the lock voters keep their invariants, and removing an awaited node ends a movement', () => {
  const results = runSeeds(LEVEL)
  expect(results.filter(({ violations }) => violations.length > 0)).toEqual([])
  expect(results.filter(({ awaited }) => awaited > 0).length).toBeGreaterThan(SEEDS / 20)
})

test('feature level 11 breaks only the invariants that level 12 adds', () => {
  const broken = new Set(runSeeds(LEVEL - 1).flatMap(({ violations }) => violations))
  expect([...broken].sort()).toEqual(['live majority', 'live successor'])
})

test('a batch that waits for a lock voter names only that node', () => {
  const members = ['n1', 'n2', 'n3'].map((name) => createJoiningNode(name, 2, LEVEL))
  let ring = withKeyspace(createFirstRecord(members, 0))
  const batch = [2, 3].flatMap((i): RingChange[] => [
    { kind: 'leave', hostId: at(members, i - 1).hostId, force: false },
    { kind: 'join', who: createJoiningNode(`n${i + 10}`, 2, LEVEL) },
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
