/**
 * Compares the tally of acknowledgements for each consistency level with a naive reference
 * implementation.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import {
  getAckRequirements,
  AckTally,
} from '../../../../src/features/kv/core/requests/consistency.ts'
import {
  CONSISTENCY_LEVELS,
  type ConsistencyLevel,
} from '../../../../src/base/settings/consistency-level.ts'
import type { Member } from '../../../../src/ring/member.ts'
import {
  networkTopologyStrategy,
  simpleStrategy,
  type Replication,
} from '../../../../src/ring/replication.ts'

function createMember(id: string, dc: string): Member {
  return { id, dc, rack: 'r' }
}

const localReplicas = ['a', 'b', 'c'].map((id) => createMember(id, 'dc1'))
const remoteReplicas = ['x', 'y'].map((id) => createMember(id, 'dc2'))
const twoDcReplication = networkTopologyStrategy({ dc1: 3, dc2: 2 })

function isLevelMet(
  level: ConsistencyLevel,
  acknowledged: readonly string[],
  replication: Replication = twoDcReplication,
): boolean {
  const tally = new AckTally(
    getAckRequirements(
      level,
      { members: [...localReplicas, ...remoteReplicas], replication },
      'dc1',
    ),
  )
  for (const id of acknowledged) tally.accept(id)
  return tally.isMet
}

describe('required acknowledgements with replicas a, b, c in dc1 and x, y in dc2', () => {
  test.each<{ level: ConsistencyLevel; acknowledged: string; isMet: boolean }>([
    { level: 'ONE', acknowledged: 'y', isMet: true },
    { level: 'TWO', acknowledged: 'y', isMet: false },
    { level: 'TWO', acknowledged: 'ay', isMet: true },
    { level: 'QUORUM', acknowledged: 'ab', isMet: false },
    { level: 'QUORUM', acknowledged: 'abx', isMet: true },
    { level: 'LOCAL_QUORUM', acknowledged: 'axy', isMet: false },
    { level: 'LOCAL_QUORUM', acknowledged: 'ac', isMet: true },
    { level: 'EACH_QUORUM', acknowledged: 'abcx', isMet: false },
    { level: 'EACH_QUORUM', acknowledged: 'abxy', isMet: true },
    { level: 'ALL', acknowledged: 'abcx', isMet: false },
    { level: 'ALL', acknowledged: 'abcxy', isMet: true },
  ])('$level with acks from $acknowledged is met: $isMet', ({ level, acknowledged, isMet }) => {
    expect(isLevelMet(level, acknowledged.split(''))).toBe(isMet)
  })

  test('SimpleStrategy ignores datacenters', () => {
    expect(isLevelMet('LOCAL_QUORUM', ['a', 'b'], simpleStrategy(5))).toBe(false)
    expect(isLevelMet('EACH_QUORUM', ['a', 'x', 'y'], simpleStrategy(5))).toBe(true)
  })

  test('LOCAL_ONE counts no remote replica, even with SimpleStrategy', () => {
    expect(isLevelMet('LOCAL_ONE', ['x', 'y'], simpleStrategy(5))).toBe(false)
    expect(isLevelMet('LOCAL_ONE', ['c'], simpleStrategy(5))).toBe(true)
  })
})

test('no consistency level can be met without replicas', () => {
  for (const level of CONSISTENCY_LEVELS) {
    const tally = new AckTally(
      getAckRequirements(level, { members: [], replication: twoDcReplication }, 'dc1'),
    )
    expect([level, tally.isMet, tally.isImpossible]).toEqual([level, false, true])
  }
})

const anyReplicas = fc
  .uniqueArray(fc.nat(30), { minLength: 1, maxLength: 7 })
  .chain((ids) =>
    fc.tuple(
      ...ids.map((id) => fc.constantFrom('dc1', 'dc2').map((dc) => createMember(String(id), dc))),
    ),
  )
const anyResponses = fc.array(fc.constantFrom('yes', 'no', 'silent'), {
  minLength: 7,
  maxLength: 7,
})

/** Reference implementation that follows the documented definition of each level. */
function isEnoughByDefinition(
  level: ConsistencyLevel,
  replicas: readonly Member[],
  acknowledged: readonly Member[],
): boolean {
  const dcs = [...new Set(replicas.map(({ dc }) => dc))]
  const hasMajority = (dc?: string): boolean => {
    const countInDc = (list: readonly Member[]): number =>
      list.filter((each) => dc === undefined || each.dc === dc).length
    return countInDc(acknowledged) * 2 > countInDc(replicas)
  }
  switch (level) {
    case 'ONE':
      return acknowledged.length >= 1
    case 'LOCAL_ONE':
      return acknowledged.some(({ dc }) => dc === 'dc1')
    case 'TWO':
      return acknowledged.length >= 2
    case 'ALL':
      return acknowledged.length === replicas.length
    case 'QUORUM':
      return hasMajority()
    case 'LOCAL_QUORUM':
      return hasMajority('dc1')
    case 'EACH_QUORUM':
      return dcs.every((dc) => hasMajority(dc))
  }
}

test('the tally agrees with the reference on whether a level is met or unreachable', async () => {
  await fc.assert(
    fc.property(
      fc.constantFrom(...CONSISTENCY_LEVELS),
      anyReplicas,
      anyResponses,
      (level, replicas, responses) => {
        const tally = new AckTally(
          getAckRequirements(level, { members: replicas, replication: twoDcReplication }, 'dc1'),
        )
        replicas.forEach(({ id }, i) => {
          if (responses[i] === 'yes') tally.accept(id)
          if (responses[i] === 'no') tally.reject(id)
        })
        const acknowledged = replicas.filter((_, i) => responses[i] === 'yes')
        const possible = replicas.filter((_, i) => responses[i] !== 'no')
        expect(tally.isMet).toBe(isEnoughByDefinition(level, replicas, acknowledged))
        expect(tally.isImpossible).toBe(!isEnoughByDefinition(level, replicas, possible))
        expect(tally.isMet).toBe(tally.shortfalls.length === 0)
      },
    ),
  )
})

test('any two quorums of the same replicas intersect', async () => {
  await fc.assert(
    fc.property(
      anyReplicas,
      anyResponses,
      anyResponses,
      (replicas, firstResponses, secondResponses) => {
        const selectAcknowledged = (responses: readonly string[]): Member[] =>
          replicas.filter((_, i) => responses[i] === 'yes')
        const one = selectAcknowledged(firstResponses)
        const two = selectAcknowledged(secondResponses)
        fc.pre(
          isEnoughByDefinition('QUORUM', replicas, one) &&
            isEnoughByDefinition('QUORUM', replicas, two),
        )
        expect(one.some((each) => two.includes(each))).toBe(true)
      },
    ),
  )
})
