/**
 * Checks on random rings that no step of a movement costs the ring voters their live majority, and
 * that the removal of any voter for which a movement waits rolls it back.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import type { RingChange } from '../../src/cluster/change-request.ts'
import { cannotCompleteWithout } from '../../src/cluster/plan/barriers.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { NO_ACKS, withDownMembers } from '../../src/cluster/plan/plan.ts'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { getRingVoters, type RingRecord } from '../../src/cluster/record/record.ts'
import type { HostId } from '../../src/gossip/identity.ts'
import { createAllAcks, createJoiningNode, planChanges, withKeyspace } from './fixture.ts'

const SEEDS = 600
const STEPS = 5

function hasMajority(record: RingRecord, down: readonly HostId[]): boolean {
  const voters = getRingVoters(record)
  return 2 * voters.filter(({ hostId }) => !down.includes(hostId)).length > voters.length
}

/** With one token and one replica, joins and leaves that start in turn often run side by side. */
function drawMovingRing(random: Random): EncodedRecord {
  const datacenters = random.pick([1, 1, 2, 3])
  const createNode = (number: number) =>
    createJoiningNode(`n${number}@dc${1 + (number % datacenters)}/r`, 1)
  const members = Array.from({ length: 3 + random.int(6) }, (_, i) => createNode(i + 1))
  let ring = withKeyspace(createFirstRecord(members, 0), 1)
  for (const [i, { hostId }] of random.sample(members, 3).entries()) {
    const change = random.pick<RingChange>([
      { kind: 'leave', hostId, force: true },
      { kind: 'join', who: createNode(20 + i) },
    ])
    const plan = planChanges(ring, [change])
    if (plan.kind === 'next') ring = assertDefined(encodeRecord(plan.record), 'a record')
  }
  return ring
}

test('no step of a movement costs the voters their live majority, and a removal ends each wait', () => {
  const reached = new Set<string>()
  for (let seed = 1; seed <= SEEDS; seed++) {
    const random = Random.from(seed)
    let ring = drawMovingRing(random)
    for (let step = 0; step < STEPS; step++) {
      const { record } = ring
      const down = record.members.flatMap(({ hostId }) => (random.int(3) === 0 ? hostId : []))
      if (!hasMajority(record, down)) continue
      const isDown = (hostId: HostId): boolean => down.includes(hostId)
      // The nodes died after they had acknowledged everything.
      const plan = planChanges(ring, [], withDownMembers(createAllAcks(ring), record, isDown))
      const waits = plan.blocked.filter(({ reason }) => reason?.code === 'wait.voter-quorum')
      for (const { id, missing } of waits) {
        const move = assertDefined(
          record.moves.find((each) => each.id === id),
          'a movement',
        )
        reached.add(`a ${move.kind} waits`)
        if (plan.kind === 'next') continue
        const isEndedBy = (hostId: HostId): boolean =>
          cannotCompleteWithout(record, move, new Set([hostId]), NO_ACKS, isDown)
        expect({ seed, ends: missing.length > 0 && missing.every(isEndedBy) }).toEqual({
          seed,
          ends: true,
        })
      }
      if (plan.kind === 'nothing') continue
      expect({ seed, hasMajority: hasMajority(plan.record, down) }).toEqual({
        seed,
        hasMajority: true,
      })
      const completed = record.moves.length - plan.record.moves.length
      if (completed > 0 && waits.length > 0) reached.add('one completes, and another waits')
      const [had, has] = [record, plan.record].map(({ committee }) => committee.length > 0)
      if (had !== has) reached.add(has ? 'a committee begins' : 'a committee ends')
      ring = assertDefined(encodeRecord(plan.record), 'a record')
    }
  }
  expect([...reached].sort()).toEqual([
    'a committee begins',
    'a committee ends',
    'a join waits',
    'a leave waits',
    'one completes, and another waits',
  ])
})
